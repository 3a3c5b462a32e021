//! Runs the members one input at a time, and shows each step to the checks.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{EntryKind, MembersRequest, Request, membership};
use quorate_oracle::etcd_model::Members;
use quorate_raft::{LogIndex, NodeId};
use quorate_raft_drills::group_rules::changed;

use super::decision::Leader;
use super::facts::{Facts, MembershipDrillStep};
use super::followers::Followers;
use super::peers::{Peers, about_members};
use super::read_lease::ReadLease;
use super::requests::Requests;
use crate::harness::{Cluster, Judged, Record, State, id_of};

pub(super) struct JudgedCluster<'a> {
    pub(super) drill: &'a mut Drill,
    pub(super) cluster: Cluster,
    pub(super) ids: Vec<NodeId>,
    is_strict: bool,
    processes: Vec<Process>,
    requests: Requests,
    history: BTreeMap<LogIndex, Arc<Members>>,
}

/// What the checks remember of a member since its start.
#[derive(Default)]
struct Process {
    state: State,
    reading: u64,
    elapsed: u64,
    followers: Followers,
    lease: ReadLease,
    peers: Peers,
}

impl<'a> JudgedCluster<'a> {
    pub(super) fn new(drill: &'a mut Drill, cluster: Cluster) -> Self {
        JudgedCluster {
            ids: (0..cluster.nodes.len()).map(id_of).collect(),
            processes: cluster.nodes.iter().map(|_| Process::default()).collect(),
            cluster,
            is_strict: !drill.one_in(6),
            drill,
            requests: Requests::default(),
            history: BTreeMap::from([(LogIndex::ZERO, Arc::default())]),
        }
    }

    pub(super) fn start(&mut self, node: usize) -> Checked {
        self.cluster.restart(node);
        if !self.is_strict {
            self.cluster.with_member(node, |member, _| member.set_strict_reconfiguration(false));
        }
        self.processes[node] = Process::default();
        self.requests.waiting.retain(|_, (id, _)| *id != id_of(node));
        self.judge()
    }

    /// Delivers messages and completes batches. Returns early if nothing is left.
    pub(super) fn take_steps(&mut self, count: u32) -> Checked {
        for _ in 0..count {
            if !self.cluster.step() {
                break;
            }
            self.judge()?;
        }
        Ok(())
    }

    /// A peer's word that a member is removed answers just the clients that asked it for that.
    pub(super) fn tell_of_removal(&mut self, node: usize) -> Checked {
        let own = (id_of(node), Request::Members(MembersRequest::Remove(id_of(node))));
        let waiting = &mut self.requests.waiting;
        let due = Vec::from_iter(waiting.iter().filter(|it| *it.1 == own).map(|it| (*it.0, true)));
        waiting.retain(|_, it| *it != own);
        self.cluster.replies.clear();
        self.cluster.with_member(node, |member, _| member.note_removal());
        self.cluster.records.clear();
        let replies = self.cluster.replies.iter().map(|(token, reply)| (*token, reply.is_ok()));
        same("answers-to-own-removal", replies.collect(), due)
    }

    /// Gives the model the entries that this member is the first to commit.
    fn follow_commit(&mut self, node: usize) {
        let member = self.cluster.member(node);
        let view = member.view();
        // The founders of an old cluster begin with a snapshot.
        self.history.entry(view.snapshot.index).or_insert_with(|| {
            Arc::new(Members::default().reconfigured(view.snapshot.configuration.clone(), &[]))
        });
        while let Some((last, model)) =
            self.history.last_key_value().filter(|it| *it.0 < view.commit)
        {
            let index = last.next();
            let entry = member.entry(index).expect("a snapshot comes after the commit");
            let mut model = Arc::clone(model);
            if entry.kind == EntryKind::Change {
                let change = membership::decode(&entry.payload).expect("a member has encoded it");
                let group =
                    changed(&model.configuration, &change).expect("a leader has checked it");
                let urls = match self.requests.accepted.get(&(entry.term, index)) {
                    Some((_, Request::Members(MembersRequest::Add { peer_urls, .. }))) => {
                        &peer_urls[..]
                    }
                    _ => &[],
                };
                model = Arc::new(model.reconfigured(group, urls));
            } else if let Some(request) = about_members(entry) {
                // A refused entry changes nothing.
                let _ = model.execute(&request);
            }
            self.history.insert(index, model);
        }
    }
}

impl Judged for JudgedCluster<'_> {
    fn cluster(&mut self) -> &mut Cluster {
        &mut self.cluster
    }

    fn check_step(&mut self, record: &Record) -> Checked {
        let node = record.node;
        self.drill.set_time(record.at);
        self.drill.observe(record.outputs.len());
        self.follow_commit(node);
        let Process { state, reading, elapsed, followers, lease, peers } =
            &mut self.processes[node];
        let now = self.cluster.now;
        match now.checked_sub(std::mem::replace(reading, now)) {
            Some(passed) => *elapsed += passed,
            None => lease.forget_rounds(),
        }
        let facts = Facts { elapsed: *elapsed, history: &self.history };
        let step = &MembershipDrillStep::new(&self.cluster, record, state, facts);
        if step.before.term != step.after.term {
            *followers = Followers::default();
            *lease = ReadLease::default();
        }
        let leader = Leader { step, followers, is_strict: self.is_strict };
        self.requests.check(&leader, self.drill)?;
        followers.follow(step);
        lease.check(step, followers, self.drill)?;
        peers.check(step, &self.ids, self.drill)?;
        match self.cluster.nodes[node].halted {
            Some(_) => self.start(node),
            None => Ok(()),
        }
    }
}
