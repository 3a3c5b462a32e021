//! One step of one member, as checks see it.

use quorate_member::{
    Activity, Config, Error, Input, Member, Output, PeerMessage, RequestToken, Response,
};
use quorate_raft::{Configuration, Log, LogIndex, NodeId, Term};

use super::{Cluster, Record};

pub(crate) struct DrillStep<'a, Facts> {
    pub(crate) record: &'a Record,
    pub(crate) now: u64,
    /// `None` for a start.
    pub(crate) input: Option<&'a Input>,
    pub(crate) before: State,
    pub(crate) after: &'a State,
    pub(crate) member: &'a Member,
    pub(crate) config: &'a Config,
    /// What only this drill knows.
    pub(crate) facts: Facts,
}

impl<'a, Facts> DrillStep<'a, Facts> {
    /// The step that the cluster has just taken. It brings the member's `state` up to date.
    pub(crate) fn new(
        cluster: &'a Cluster,
        record: &'a Record,
        state: &'a mut State,
        facts: Facts,
    ) -> Self {
        let member = cluster.member(record.node);
        DrillStep {
            record,
            now: record.at,
            input: record.input.as_ref(),
            before: std::mem::replace(state, State::of(member)),
            after: state,
            member,
            config: &cluster.nodes[record.node].config,
            facts,
        }
    }

    /// The entries by which the step has made the log grow.
    pub(crate) fn appended(&self) -> impl Iterator<Item = LogIndex> {
        entries_after(self.before.last, self.member.view().log)
    }

    pub(crate) fn received(&self) -> Option<&PeerMessage> {
        if let Input::Peer(message) = self.input? { Some(message) } else { None }
    }

    pub(crate) fn replies(
        &self,
    ) -> impl Iterator<Item = (&RequestToken, &Result<Response, Error>)> + Clone {
        self.record.outputs.iter().filter_map(|output| match output {
            Output::Reply { token, result } => Some((token, result)),
            _ => None,
        })
    }

    pub(crate) fn reply(&self, asked: RequestToken) -> Option<Result<&Response, Error>> {
        let (_, result) = self.replies().find(|(token, _)| **token == asked)?;
        Some(result.as_ref().map_err(|error| *error))
    }
}

/// A member between two steps. The state of Raft comes from its view, which the drill of Raft judges.
#[derive(Clone, Default)]
pub(crate) struct State {
    pub(crate) term: Term,
    pub(crate) vote: Option<NodeId>,
    pub(crate) leader: Option<NodeId>,
    pub(crate) leads: bool,
    pub(crate) group: Configuration,
    pub(crate) group_index: LogIndex,
    pub(crate) last: LogIndex,
    pub(crate) commit: LogIndex,
    pub(crate) has_committed_in_term: bool,
    pub(crate) applied: LogIndex,
    pub(crate) transfer: Option<NodeId>,
    /// Messages wait until the term and the vote are on the disk.
    pub(crate) is_vote_durable: bool,
    pub(crate) is_caught_up: bool,
    pub(crate) is_in_long_write: bool,
    pub(crate) has_watch_behind: bool,
    pub(crate) knows_damage: bool,
    pub(crate) unwritten_bytes: u64,
    pub(crate) waiting: usize,
    pub(crate) renewals_under_way: usize,
    pub(crate) activity: Activity,
}

impl State {
    fn of(member: &Member) -> State {
        let view = member.view();
        State {
            term: view.term,
            vote: view.vote,
            leader: view.leader,
            leads: view.leader == Some(view.id),
            group: view.configuration.clone(),
            group_index: view.membership.current_index(),
            last: view.log.last_index(),
            commit: view.commit,
            has_committed_in_term: view.log.term(view.commit) == Some(view.term),
            applied: member.applied(),
            transfer: view.transfer,
            is_vote_durable: (view.durable.term, view.durable.vote) == (view.term, view.vote),
            is_caught_up: member.is_caught_up(),
            is_in_long_write: member.store().is_in_long_write(),
            has_watch_behind: member.watches().behind_count() > 0,
            knows_damage: member.damage().next().is_some(),
            unwritten_bytes: member.unwritten_bytes(),
            waiting: member.waiting(),
            renewals_under_way: member.renewals_under_way(),
            activity: member.activity(),
        }
    }
}

/// A snapshot takes the end of a log beyond any number of indexes that a loop could visit.
fn entries_after(index: LogIndex, log: &Log) -> impl Iterator<Item = LogIndex> + use<> {
    (index.max(log.base()).0 + 1..=log.last_index().0).map(LogIndex)
}

#[cfg(test)]
mod tests {
    use quorate_raft::{EntryMeta, Term};

    use super::*;

    #[test]
    fn a_new_member_that_installs_an_old_clusters_snapshot_has_appended_only_what_follows_it() {
        let snapshot = LogIndex(1 << 52);
        let mut log = Log::after(snapshot, Term(7));
        assert_eq!(entries_after(LogIndex::ZERO, &log).next(), None);
        log.append(EntryMeta { term: Term(7), size: 0 });
        assert!(entries_after(LogIndex::ZERO, &log).eq([snapshot.next()]));
    }
}
