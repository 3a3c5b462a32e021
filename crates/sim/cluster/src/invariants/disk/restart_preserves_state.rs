//! ComesBack: a restart would not change the state of a member that is at rest.
//!
//! A difference between a member's memory and its disk shows only at a restart. So the check starts
//! a second member from a copy of the disk, and compares vote, log, applied state and files. A
//! start removes obsolete files; a member at rest must have none.

use std::collections::BTreeSet;

use quorate_engine::{FileKind, NodeId};
use quorate_member::{ClusterState, Config, Member};
use quorate_mvcc::{SegmentUse, Store};
use quorate_raft::{LogIndex, NodeId as RaftId, ProtocolView, Term};
use quorate_vfs::MemDisk;

use super::scrubber_finds_rot::{self, IsolatedMember};
use super::sole_member_repairs::{self, Original};
use crate::invariants::shadow_logs::StoreState;
use crate::invariants::{Breach, Checked, Context, ensure};
use crate::nodes::{MemberNode, member_settings, to_time};

pub(crate) const NAME: &str = "ComesBack";
pub(crate) const STATEMENT: &str =
    "a restart would neither change the state of a member at rest nor remove any of its files";

/// Whether a state is the one that the members had after an entry.
type IsAgreed<'a> = &'a dyn Fn(LogIndex, &StoreState, &ClusterState) -> bool;

/// Starts a copy of each member whose disk is sound. One of the copies also has to find rot.
pub(crate) fn check_all(run: &Context<'_>, is_agreed: IsAgreed<'_>) -> Checked {
    let sound = run.shadow.members_where(|replica| replica.damage.is_none());
    let searching = run.step.index % sound.nodes().count().max(1) as u64;
    (0..).zip(sound.nodes()).try_for_each(|(position, member)| {
        let rot_seed = (position == searching).then_some(run.step.index);
        check(run, NodeId(member as u32), is_agreed, rot_seed)
    })
}

/// With a `rot_seed`, the copy's disk is damaged afterwards.
fn check(
    run: &Context<'_>,
    node: NodeId,
    is_agreed: IsAgreed<'_>,
    rot_seed: Option<u64>,
) -> Checked {
    let Some(MemberNode { member: running, disk: queues, .. }) = run.cluster.member(node) else {
        return Ok(());
    };
    let (schedule, sound) = (run.schedule, run.cluster.disk(node));
    // The run does not wait for the disk of a removed member, which may be writing a new term.
    if run.shadow.members[node.index()].is_writing() || queues.store_batch.is_some() {
        return Ok(());
    }
    let mut disk = sound.clone();
    let before = files(&disk);
    let config = member_settings::config(schedule, node, false, 1 << 32);
    let config = Config { scrub_bytes: scrubber_finds_rot::WHOLE_FILE_BYTES, ..config };
    let now = to_time(run.cluster.local_time(node));
    let started = Member::start(config.clone(), &mut disk, now);
    let (mut again, _) = started.map_err(|error| {
        Breach::new(
            NAME,
            "refuses-to-start",
            &[&node, &error.to_string()],
            format!("{node} is at rest and would not start again: {error}"),
        )
    })?;
    let mut batches = Vec::new();
    scrubber_finds_rot::carry_out(&mut again, &mut disk, &mut batches);
    let before = DurableState { files: before, ..DurableState::of(&running.view()) };
    let after = DurableState { files: files(&disk), ..DurableState::of(&again.view()) };
    // A single voter elects itself at once.
    compare(node, &before, &after, running.view().configuration.voters == [running.view().id])?;
    check_space(node, running.store(), again.store())?;
    let store = StoreState::of(again.store());
    ensure(
        is_agreed(again.applied(), &store, again.cluster_state()),
        NAME,
        "state",
        &[&node, &again.applied()],
        || format!("{node} holds another state at {} after a restart", again.applied()),
    )?;
    let Some(rot_seed) = rot_seed else { return Ok(()) };
    let steps = scrubber_finds_rot::steps(&disk);
    let alone = IsolatedMember { member: &mut again, disk: &mut disk, now };
    scrubber_finds_rot::check(node, alone, batches, steps, rot_seed)?;
    if schedule.cluster.member_nodes() > 1 {
        return Ok(());
    }
    let (config, exceptions) = (&config, &run.shadow.exceptions);
    let original = Original { node, member: running, disk: sound, config, now, exceptions };
    sole_member_repairs::check(original, rot_seed)
}

/// The running store counts no more live bytes than a restarted one, or it would leak space. Merged
/// segments are skipped: a merge keeps tombstones for a while that a start counts as dead.
fn check_space(node: NodeId, now: &Store, then: &Store) -> Checked {
    // The run waits for the sweeps of the group's members, but a removed one may still be at work.
    if now.is_at_work() {
        return Ok(());
    }
    let then = then.segments();
    for segment in now.segments().iter().filter(|segment| !segment.is_merged) {
        // The copy may not know that the last entries are committed, and so lack their data.
        let is_same =
            |again: &&SegmentUse| (again.id, again.data_bytes) == (segment.id, segment.data_bytes);
        let Some(again) = then.iter().find(is_same) else { continue };
        // Both numbers of live bytes are estimates, each wrong by less than one part in 64.
        let tolerated = segment.data_bytes / 32;
        ensure(
            segment.live_bytes <= again.live_bytes + tolerated,
            NAME,
            "live-bytes",
            &[&node],
            || {
                format!(
                    "{node} takes {} bytes of segment {} of its store for alive, of which {} are after a restart",
                    segment.live_bytes, segment.id, again.live_bytes
                )
            },
        )?;
    }
    Ok(())
}

/// The state that a restart must preserve.
#[derive(Clone, Debug, Default)]
pub(crate) struct DurableState {
    pub(crate) ballot: (Term, Option<RaftId>),
    /// The last entry's index and term.
    pub(crate) last: (LogIndex, Term),
    pub(crate) files: BTreeSet<String>,
}

impl DurableState {
    fn of(state: &ProtocolView<'_>) -> DurableState {
        DurableState {
            ballot: (state.term, state.vote),
            last: (state.log.last_index(), state.log.last_term()),
            files: BTreeSet::new(),
        }
    }
}

/// Compares the state `now` of a member with its state `then`, after a restart.
pub(crate) fn compare(
    node: NodeId,
    now: &DurableState,
    then: &DurableState,
    is_alone: bool,
) -> Checked {
    ensure(is_alone || now.ballot == then.ballot, NAME, "ballot", &[&node], || {
        let [now, then] = [now.ballot, then.ballot];
        format!("{node} has the term and vote {now:?}, and {then:?} after a restart")
    })?;
    ensure(is_alone || now.last == then.last, NAME, "log-end", &[&node], || {
        let [now, then] = [now.last, then.last];
        format!("the log of {node} ends with {now:?}, and with {then:?} after a restart")
    })?;
    let left: Vec<&str> = now.files.difference(&then.files).map(String::as_str).collect();
    ensure(
        left.is_empty(),
        NAME,
        "files-left",
        &[&node, &left.first().map(ToString::to_string)],
        || format!("{node} keeps files that it would remove at a restart: {}", left.join(", ")),
    )
}

fn files(disk: &MemDisk) -> BTreeSet<String> {
    let kinds = [FileKind::Log, FileKind::Store, FileKind::Snapshot];
    crate::invariants::files(disk, &kinds).map(|file| file.as_str().to_owned()).collect()
}
