//! Asks each member for what it answers without a quorum: now and then, and as soon as it has
//! started.
//!
//! A member that is cut off may be behind. But it may not be behind its own earlier answers, nor
//! behind what any member had answered when it started.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_backup::{Backup, BackupError};
use quorate_history::{
    EtcdOp, EtcdResponse, EtcdResult, KeyValue, Range, RangeResponse, Revision, Version,
};
use quorate_proto::etcdserverpb::{RangeRequest, SnapshotRequest, StatusRequest};
use quorate_server::client::{KvClient, MaintenanceClient};
use tokio::time::{sleep, timeout};
use tonic::{Response, Status};

use crate::client::{Client, Connection, Token, connect, millis};
use crate::cluster::{Cluster, MEMBERS, Start, name};
use crate::journal::now;
use crate::violation::violated;
use crate::workload;

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug)]
enum Probe {
    Status,
    Backup,
    /// Calls without a token, and with one from before the start.
    Intruder,
}

/// A member, and what it owes to a call that begins now.
struct Target<'a> {
    cluster: &'a Cluster,
    member: usize,
    start: Start,
    min_revision: u64,
}

/// Ends once each member has answered each probe after the faults.
pub(crate) async fn probe_all(cluster: &Cluster) {
    let probes = [Probe::Status, Probe::Backup, Probe::Intruder];
    let of_member = |member| probes.map(|probe| repeat(cluster, member, probe));
    join_all((0..MEMBERS).flat_map(of_member)).await;
}

async fn repeat(cluster: &Cluster, member: usize, probe: Probe) {
    let mut starts = cluster.members[member].last_start.subscribe();
    let mut is_finishing = cluster.is_finishing.subscribe();
    let mut client = Client::of_member(cluster, member);
    loop {
        let pause = match probe {
            _ if cluster.is_finishing() => millis(10..200),
            Probe::Status => millis(200..1_500),
            Probe::Backup | Probe::Intruder => millis(2_000..12_000),
        };
        tokio::select! {
            biased;
            // The old connection may not know yet that it is dead.
            _ = starts.changed() => client = Client::of_member(cluster, member),
            _ = is_finishing.changed() => {}
            () = sleep(pause) => {}
        }
        let Some(start) = starts.borrow_and_update().clone() else { continue };
        let min_revision = start.revision.max(cluster.journal.revision_of(start.member_id));
        let target = Target { cluster, member, start, min_revision };
        let is_last = cluster.is_finishing();
        let answer = match probe {
            Probe::Status => client.call(PROBE_TIMEOUT, async |to| target.status(to).await).await,
            Probe::Backup => client.call(PROBE_TIMEOUT, async |to| target.backup(to).await).await,
            Probe::Intruder => {
                target.intrude().await;
                Ok(())
            }
        };
        if is_last && answer.is_ok() {
            return;
        }
    }
}

impl Target<'_> {
    async fn status(&self, to: Connection) -> Result<Response<()>, Status> {
        let status = MaintenanceClient::new(to).status(StatusRequest {}).await?.into_inner();
        self.check_revision("StatusMonotonic", status.header.map_or(0, |it| it.revision) as u64);
        if status.leader != 0 {
            self.cluster.leader_id.set(status.leader);
        }
        Ok(Response::new(()))
    }

    /// The checker judges a backup's keys, as a serializable read at its revision.
    async fn backup(&self, to: Connection) -> Result<Response<()>, Status> {
        let invoked = now();
        let mut parts = MaintenanceClient::new(to).snapshot(SnapshotRequest {}).await?.into_inner();
        let mut bytes = Vec::new();
        let mut revision = 0;
        while let Some(part) = parts.message().await? {
            revision = part.header.map_or(0, |header| header.revision) as u64;
            bytes.extend_from_slice(&part.blob);
        }
        self.check_revision("BackupComplete", revision);
        let kvs = keys_in(&bytes).unwrap_or_else(|error| {
            violated("BackupComplete", format!("a backup of {}: {error}", name(self.member)))
        });
        let range = Range { serializable: true, keys_only: true, ..workload::all_keys() };
        let response = EtcdResponse::Range(RangeResponse { kvs: Some(kvs), ..Default::default() });
        let revision = Some(Revision(revision));
        let result = EtcdResult { revision, member: None, term: None, response };
        self.cluster.journal.add(invoked, EtcdOp::Range(range), result);
        Ok(Response::new(()))
    }

    fn check_revision(&self, check: &str, revision: u64) {
        let Target { cluster, member, start, min_revision } = self;
        if revision < *min_revision {
            let member = name(*member);
            violated(check, format!("{member} gives revision {revision}, after {min_revision}"));
        }
        cluster.journal.note_revision(start.member_id, revision);
    }

    async fn intrude(&self) {
        if self.start.needs_login {
            let old_token = self.start.token.clone().map(|token| ("NoOldToken", Some(token)));
            let intruders = [("NeedsLogin", None)].into_iter().chain(old_token);
            let all = join_all(intruders.map(|(check, token)| self.expect_refusals(check, token)));
            // A member that has not caught up lets them wait.
            let _ = timeout(PROBE_TIMEOUT, all).await;
        }
    }

    async fn expect_refusals(&self, check: &str, token: Option<String>) {
        let to = connect(self.member, Token(token.clone()));
        let expect_refusal = |is_answered: bool, call: &str| {
            if is_answered {
                let member = name(self.member);
                violated(
                    check,
                    format!("{member} gives {call} to a client with the token {token:?}"),
                );
            }
        };
        let backup = async {
            let answer = MaintenanceClient::new(to.clone()).snapshot(SnapshotRequest {}).await;
            expect_refusal(answer.is_ok(), "a backup");
        };
        let status = async {
            let answer = MaintenanceClient::new(to.clone()).status(StatusRequest {}).await;
            expect_refusal(answer.is_ok(), "its status");
        };
        let read = async {
            let range = RangeRequest { key: "k0".into(), serializable: true, ..Default::default() };
            expect_refusal(KvClient::new(to.clone()).range(range).await.is_ok(), "a key");
        };
        tokio::join!(backup, status, read);
    }
}

/// The workload's keys in a backup.
fn keys_in(bytes: &[u8]) -> Result<Vec<KeyValue>, BackupError> {
    let mut file = tempfile::tempfile().expect("the host has a folder for temporary files");
    file.write_all(bytes).expect("the host has room for a backup");
    let backup = Backup::open(file)?;
    if !backup.has_checksum() {
        return Err(BackupError::Checksum);
    }
    let mut keys = BTreeMap::new();
    backup.each_change(|change| {
        keys.insert(change.kv.key.clone(), (!change.is_deletion).then_some(change.kv));
        Ok::<_, BackupError>(())
    })?;
    let live = keys.into_values().flatten().filter(|kv| kv.key[..] >= workload::all_keys().key[..]);
    Ok(Vec::from_iter(live.map(|kv| KeyValue {
        key: kv.key.to_vec().into(),
        create: Some(Revision(kv.create_revision.0 as u64)),
        modified: Some(Revision(kv.mod_revision.0 as u64)),
        version: Some(Version(kv.version as u64)),
        ..KeyValue::default()
    })))
}
