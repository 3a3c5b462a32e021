//! A snapshot of a member's state, for status requests and metrics.

use quorate_auth::AuthRevision;
use quorate_member::{Activity, Alarm, Health, KnownMember, Member, Version};
use quorate_mvcc::Revision;
use quorate_raft::{LogIndex, NodeId, Role, Term};

/// etcdctl and etcd's alerts divide by the size, so an empty store must not report 0.
pub(crate) const MIN_DB_SIZE: u64 = 4096;

/// A member's Raft state, and the state of its store.
#[derive(Clone, Debug)]
pub(crate) struct MemberStatus {
    pub(crate) member: NodeId,
    /// The latest durable term.
    pub(crate) term: Term,
    /// `None` until the member has caught up since its start.
    pub(crate) revision: Option<Revision>,
    pub(crate) leader: Option<NodeId>,
    pub(crate) commit: LogIndex,
    pub(crate) applied: LogIndex,
    pub(crate) is_learner: bool,
    pub(crate) role: Role,
    /// See [`Member::is_disk_stalled`].
    pub(crate) is_disk_stalled: bool,
    /// Whether authentication is enabled.
    pub(crate) has_auth: bool,
    /// The number of writes that wait to be committed.
    pub(crate) proposals: usize,
    /// etcd's `dbSize`: the size of the store as its quota counts it, but at least a page.
    pub(crate) db_size: u64,
    pub(crate) alarms: Vec<Alarm>,
    /// The members of the cluster, by the configuration that is applied.
    pub(crate) members: Vec<KnownMember>,
    /// The member that an uncommitted configuration change adds.
    pub(crate) joining: Option<KnownMember>,
    /// If this member leads, the voter that can take over soonest.
    pub(crate) successor: Option<NodeId>,
    pub(crate) statistics: Statistics,
}

/// The part of a member's state that only metrics show.
#[derive(Clone, Debug)]
pub(crate) struct Statistics {
    pub(crate) cluster_version: Option<Version>,
    pub(crate) auth_revision: AuthRevision,
    pub(crate) compact_revision: Revision,
    /// The size of the store as its quota counts it.
    pub(crate) taken_bytes: u64,
    pub(crate) file_bytes: u64,
    pub(crate) keys: u64,
    pub(crate) leases: usize,
    pub(crate) watch_streams: usize,
    pub(crate) watches: usize,
    pub(crate) slow_watches: usize,
    pub(crate) is_receiving_snapshot: bool,
    /// The number of damaged locations in the store that are not repaired yet.
    pub(crate) damage: usize,
    pub(crate) health: Health,
    pub(crate) activity: Activity,
}

impl MemberStatus {
    pub(crate) fn of(member: &Member) -> MemberStatus {
        let view = member.view();
        MemberStatus {
            member: view.id,
            term: view.durable.term,
            revision: member.revision(),
            leader: view.leader,
            commit: view.commit,
            applied: member.applied(),
            is_learner: !view.configuration.is_voter(view.id),
            role: view.role,
            is_disk_stalled: member.is_disk_stalled(),
            has_auth: member.cluster_state().auth().is_enabled(),
            proposals: member.proposals(),
            db_size: member.taken_bytes().max(MIN_DB_SIZE),
            alarms: member.cluster_state().alarms().list(None).collect(),
            members: member.members(),
            joining: member.joining(),
            successor: member.successor(),
            statistics: Statistics::of(member),
        }
    }
}

impl Statistics {
    fn of(member: &Member) -> Statistics {
        let (store, watches) = (member.store(), member.watches());
        Statistics {
            cluster_version: member.cluster_version(),
            auth_revision: member.cluster_state().auth().revision(),
            compact_revision: store.compact_revision(),
            taken_bytes: member.taken_bytes(),
            file_bytes: store.file_bytes(),
            keys: store.key_count(),
            leases: store.leases().len(),
            watch_streams: watches.stream_count(),
            watches: watches.len(),
            slow_watches: watches.behind_count(),
            is_receiving_snapshot: member.is_receiving_snapshot(),
            damage: member.damage().count(),
            health: member.health(),
            activity: member.activity(),
        }
    }
}
