//! RefusesLostDisk: a member that has run before takes no part in its cluster with an empty disk,
//! or with the disk of another member.
//!
//! Most invariants end where a run wipes a member's disk, since Raft promises nothing then. So the
//! check works on copies, at most once a run: one member campaigns, and another has the wrong disk.

use quorate_engine::{Cause, NodeId, NoiseSeed, Stream};
use quorate_member::{HaltReason, Input, Member, Output, PeerMessage, RecoveryError, Time, Timer};
use quorate_oracle::symptom::Symptom;
use quorate_raft::Body;
use quorate_vfs::MemDisk;

use crate::invariants::{Breach, Checked, Context, Invariant, MemberStep, ensure};
use crate::nodes::{member_settings, to_node};
use crate::schedule::Schedule;

pub(crate) const NAME: &str = "RefusesLostDisk";
pub(crate) const STATEMENT: &str =
    "a member that has run before refuses an empty disk, and another member's";

/// The share of runs that make the check.
const RUN_SHARE_PPM: u32 = 250_000;
/// The check runs within `2^MAX_BATCHES_EXPONENT` disk batches.
const MAX_BATCHES_EXPONENT: u64 = 10;

#[derive(Debug)]
pub(crate) struct LostDisk {
    /// The batches that disks complete before the check; `None` if there is no check, or it is
    /// over.
    batches_left: Option<u64>,
    stream: Stream,
}

impl Invariant for LostDisk {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let Some(left) = &mut self.batches_left else { return Ok(()) };
        let is_sound = step.node.activity.halted.is_none()
            && run.shadow.members[run.member()].damage.is_none();
        if !is_sound || !matches!(run.step.cause, Cause::Disk { .. }) {
            return Ok(());
        }
        *left = left.saturating_sub(1);
        if *left == 0 { self.swap_disks(step, run.schedule) } else { Ok(()) }
    }
}

impl LostDisk {
    // Members on the stack make this frame too large to set up in every step.
    #[inline(never)]
    fn swap_disks(&mut self, step: &MemberStep<'_>, schedule: &Schedule) -> Checked {
        let witness = &step.node.member;
        let view = witness.view();
        let is_settled = view.membership.current_index() <= witness.applied();
        if !is_settled || view.abstains || !view.configuration.is_voter(view.id) {
            return Ok(());
        }
        let started = witness.cluster_state().members().filter(|it| !it.attributes.name.is_empty());
        let voters = started.filter(|it| it.id != view.id && !it.is_learner);
        let voters: Vec<NodeId> = voters.map(|it| to_node(it.id)).collect();
        if voters.is_empty() {
            return Ok(());
        }
        self.batches_left = None;
        let (witness, victim) = (to_node(view.id), *self.stream.pick(&voters));
        // A sole founder elects itself before any peer can object.
        let may_found = victim.0 < schedule.cluster.members && schedule.cluster.members > 1;
        let founds = may_found && self.stream.chance(500_000);
        let start = |node, founds, disk: &mut MemDisk| {
            Member::start(member_settings::config(schedule, node, founds, 1 << 32), disk, Time(0))
        };
        let mut copy = step.disk.clone();
        copy.disarm();
        copy.set_full(false);

        let swapped = start(victim, founds, &mut copy);
        ensure(
            matches!(swapped, Err(RecoveryError::Foreign { .. })),
            NAME,
            "takes-foreign-disk",
            &[&victim, &witness],
            || format!("{victim} does not refuse the disk of {witness} as another member's"),
        )?;

        let mut empty = MemDisk::new();
        let started = [start(witness, false, &mut copy), start(victim, founds, &mut empty)];
        // StartsAgain judges a refusal to start.
        let [Ok((candidate, _)), Ok((wiped, _))] = started else { return Ok(()) };
        elect([(candidate, copy), (wiped, empty)]).map_err(|Symptom { case, text, .. }| {
            let message = format!(
                "{victim} {text} with an empty disk, though {witness} knows that it has run"
            );
            Breach::new(NAME, &case, &[&victim, &witness], message)
        })
    }

    pub(crate) fn new(seed: NoiseSeed) -> LostDisk {
        let mut stream = Stream::new(seed, "lost-disk", 0, 0);
        let within = 2 << stream.below(MAX_BATCHES_EXPONENT);
        let batches_left = stream.chance(RUN_SHARE_PPM).then(|| stream.below(within));
        LostDisk { batches_left, stream }
    }
}

/// The first member stands for election, and the two exchange messages until the second one halts.
/// An error says what the second one does instead.
fn elect(mut pair: [(Member, MemDisk); 2]) -> Result<(), Symptom> {
    let ids = pair.each_ref().map(|(member, _)| member.view().id);
    let mut inputs = vec![(0, Input::Timer(Timer::Jitter)), (0, Input::Timer(Timer::Election))];
    while let Some((at, input)) = inputs.pop() {
        let (member, disk) = &mut pair[at];
        member.handle(Time(0), input, disk);
        while let Some(output) = member.poll() {
            match output {
                Output::Halt(HaltReason::AlreadyStarted(_)) if at == 1 => return Ok(()),
                Output::Send(PeerMessage::Raft { message, .. })
                    if at == 1
                        && matches!(message.body, Body::PreVoteReply { granted: true, .. }) =>
                {
                    return Err(Symptom::new("votes", "promises its vote"));
                }
                Output::Send(message) if message.to() == ids[1 - at] => {
                    inputs.push((1 - at, Input::Peer(message)));
                }
                _ => {}
            }
        }
    }
    Err(Symptom::new("runs-on", "runs on"))
}
