//! In a share of the runs, every event of a member is a few steps of `raft.proof`. The proof's own
//! text judges them, so what it proves is true of these runs.

use quorate_member::Timer;
use quorate_oracle::consensus::Checked;
use quorate_proof::tie::{Log, Observation, Promise, Refusal, Shipped, Tie};
use quorate_spec::trace::{Body, Detail};

use crate::check_exceptions::Exception;
use crate::invariants::{Breach, Context, Invariant, MemberStep};
use crate::nodes::{Activity, to_node};
use crate::schedule::Schedule;

pub(crate) const NAME: &str = "FollowsProof";
pub(crate) const STATEMENT: &str = "every event of a member is a step of the proof";

/// The tie follows one of so many runs, since it makes a run slower.
const SHARE: u64 = 8;
/// The proof's invariant is evaluated once, when there are so many logs. With more it takes seconds.
const LOGS_FOR_FACTS: usize = 8;

pub(crate) enum FollowsProof {
    /// No founder has started yet.
    Waiting,
    Following(Box<Followed>),
    Off,
}

pub(crate) struct Followed {
    tie: Tie,
    /// The latest of each member.
    observations: Vec<Option<Observation>>,
}

impl FollowsProof {
    pub(crate) fn new(schedule: &Schedule) -> FollowsProof {
        match schedule.noise_seed.0.is_multiple_of(SHARE) {
            true => FollowsProof::Waiting,
            false => FollowsProof::Off,
        }
    }

    fn follow(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Result<(), Refusal> {
        let member = Shipped { raft: step.node.member.raft(), number: |id| to_node(id).index() };
        if let (FollowsProof::Waiting, Some(founders)) = (&self, member.group()) {
            let members = run.shadow.members.len();
            let tie = Tie::new(members, founders, Shipped::FOUNDING);
            let followed = Followed { tie, observations: vec![None; members] };
            *self = FollowsProof::Following(Box::new(followed));
        }
        let FollowsProof::Following(followed) = self else { return Ok(()) };
        let seen = member.observation();
        if run.shadow.members[seen.server].was_replaced {
            let takes_part = seen.ballot.term > Shipped::FOUNDING.term;
            if run.shadow.exceptions.allow(Exception::NewMachineHasOldId, takes_part) {
                *self = FollowsProof::Off;
            }
            return Ok(());
        }
        let Followed { tie, observations } = &mut **followed;
        let logs_before = tie.logs();
        let before = observations[seen.server].replace(seen);
        let sent = promises(&step.node.activity, seen.server);
        if step.change.booted && before.is_some() {
            tie.restart(&seen, &member, run.shadow.members[seen.server].was_damaged)?;
        }
        if before != Some(seen) || !sent.is_empty() {
            let may_time_out = step.change.booted
                || step.node.activity.timer == Some(Timer::Election)
                || before.is_none_or(|before| !before.is_loyal);
            tie.follow(&Observation { may_time_out, ..seen }, &member, &sent)?;
        }
        let is_due = logs_before < LOGS_FOR_FACTS && tie.logs() == LOGS_FOR_FACTS;
        if is_due { tie.check_facts() } else { Ok(()) }
    }
}

impl Invariant for FollowsProof {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        if matches!(self, FollowsProof::Off) {
            return Ok(());
        }
        self.follow(step, run).map_err(|it| Breach::new(NAME, it.rule, &[], it.reason))
    }
}

fn promises(activity: &Activity, sender: usize) -> Vec<Promise> {
    let sent = activity.sent.iter().zip(&activity.details.1);
    let promises = sent.filter_map(|((to, message), detail)| match (&message.body, detail) {
        (Body::RequestVote { .. }, _) => Some(Promise::Vote(message.term, sender)),
        (Body::Vote { granted: true }, _) => Some(Promise::Vote(message.term, *to as usize)),
        (Body::Accepted { matched }, _) => Some(Promise::Acknowledgement(message.term, *matched)),
        (_, Detail::TimeoutNow) => Some(Promise::Handover(message.term)),
        (_, Detail::Answers(_)) => Some(Promise::ReadIndex(message.term)),
        _ => None,
    });
    promises.collect()
}
