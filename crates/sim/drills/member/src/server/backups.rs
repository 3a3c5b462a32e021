//! A backup is read in steps while the cluster goes on. A cluster that is founded from it then
//! answers as the model did when the backup began.

use quorate_drill_kit::verdict::{at_most, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{BackupStart, Member, RecoveryError, Request, ResponseBody, write_out};
use quorate_mvcc::{Change, LeaseGrantRequest, RangeRequest, Revision};
use quorate_oracle::etcd_model::{Model, every_key};
use quorate_raft::LogIndex;

use crate::harness::{Cluster, await_agreement, id_of};

/// A restored store writes its records once it has so many bytes of them.
const FLUSH_BYTES: u32 = 64;
/// Twice the drill's longest key and value, with the rest of their record.
const MAX_RECORD_BYTES: u64 = 160;

pub(super) struct Backup {
    pub(super) node: usize,
    start: BackupStart,
    changes: Vec<Change>,
    pub(super) is_complete: bool,
}

impl Backup {
    pub(super) fn new(node: usize, start: BackupStart) -> Backup {
        Backup { node, start, changes: Vec::new(), is_complete: false }
    }

    pub(super) fn check_start(&self, cluster: &Cluster, model: &Model) -> Checked {
        let member = cluster.member(self.node);
        let at = model.last_index();
        same("entry-of-backup", self.start.applied, (at.0, member.view().term.0))?;
        let voters = Vec::from_iter((0..cluster.nodes.len()).map(|node| id_of(node).0));
        same("voters-of-backup", &self.start.voters, &voters)?;
        let leases = Vec::from_iter(model.leases(at).map(|(id, lease)| (id, *lease)));
        same("leases-of-backup", &self.start.leases, &leases)?;
        same("users-of-backup", &self.start.auth, member.cluster_state().auth())
    }

    pub(super) fn read(&mut self, cluster: &mut Cluster, budget: usize) -> Checked {
        let history = &mut self.start.history;
        let part = cluster
            .with_member(self.node, |member, disk| member.read_history(history, budget, disk));
        let Ok(Some(part)) = part else {
            return same("backup-is-readable", part.map(|it| it.is_some()), Ok(true));
        };
        self.changes.extend(part.changes);
        self.is_complete = part.is_last;
        Ok(())
    }

    pub(super) fn check_restored(&self, model: &Model, drill: &mut Drill) -> Checked {
        drill.note(|| "a new cluster is founded from the backup".to_owned());
        drill.mark("server-drill:restored");
        let size = drill.pick(&[1, 2]);
        let mut cluster = Cluster::stopped(size, &|config| config.store.flush_bytes = FLUSH_BYTES);
        (0..size).try_for_each(|node| self.restore(&mut cluster, node))?;
        cluster.start_all();
        await_agreement(&mut cluster)?;
        let member = cluster.member(size - 1);
        same("restored-users", member.cluster_state().auth(), &self.start.auth)?;
        let at = LogIndex(self.start.applied.0);
        let leases = member.store().leases().after(None).map(|(id, lease)| (id, lease.ttl));
        let expected = model.leases(at).map(|(id, lease)| (id, lease.ttl));
        same("restored-leases", Vec::from_iter(leases), expected.collect())?;
        for revision in 1..=model.state(at).revision.0 + 1 {
            let all = RangeRequest { revision: Some(Revision(revision)), ..every_key() };
            let found = member.store().reader(&cluster.nodes[size - 1].disk).range(&all);
            let expected = model.answer(at, &Request::Range(all));
            same("restored-keys", found.ok().map(ResponseBody::Range), expected.ok())?;
        }
        Ok(())
    }

    /// Prepares a founder's disk as the server does, and then cuts its power.
    fn restore(&self, cluster: &mut Cluster, node: usize) -> Checked {
        let compacted = self.start.history.compacted();
        let leases =
            Vec::from_iter(self.start.leases.iter().map(|(id, lease)| {
                (LeaseGrantRequest { id: *id, ttl: lease.ttl }, lease.remaining)
            }));
        let config = cluster.nodes[node].config.clone();
        let disk = &mut cluster.nodes[node].disk;
        let mut max_unwritten = 0;
        let founded = Member::found_from(config, disk, self.start.auth.clone(), |store, disk| {
            for change in &self.changes {
                store.import(change.clone(), compacted).expect("a store had this history");
                write_out(store, disk)?;
                max_unwritten = store.unwritten_bytes().max(max_unwritten);
            }
            store.finish_import(compacted, &leases).expect("a store had these leases");
            Ok::<_, RecoveryError>(())
        });
        cluster.crash(node);
        same("restore", founded.map_err(|error| error.to_string()), Ok(()))?;
        // The store writes only whole revisions.
        let revisions =
            self.changes.chunk_by(|one, next| one.kv.mod_revision == next.kv.mod_revision);
        let max_records = revisions.map(<[Change]>::len).max().unwrap_or(0) as u64;
        at_most(
            "unwritten-bytes-of-restore",
            max_unwritten,
            u64::from(FLUSH_BYTES) + max_records * MAX_RECORD_BYTES,
        )
    }
}
