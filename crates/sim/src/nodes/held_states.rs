//! Holds a member's [transient states](Member::TRANSIENT_STATES) open, and notes which inputs have
//! met them.
//!
//! Each state is a moment for which [holds](crate::schedule::holds) and other faults can wait.
//! During a hold, clients aim their requests at the member, and its steps are the moment [`HELD`].

use std::collections::BTreeMap;
use std::sync::LazyLock;

use quorate_member::{Member, Timer};

use super::message::{Io, Message};
use super::{MemberNode, from_timer_id};
use crate::engine::quantity::Within;
use crate::engine::{Cause, Input, Nanos};
use crate::etcd_model::Kind;
use crate::schedule::MessageKind;
use crate::schedule::holds::{HELD, WORK, ending_input};

/// A held step of long work waits for so many of these pauses on average.
const PAUSES_PER_STEP: u64 = 2;
const PAUSE: Within<Nanos> = Within::new(Nanos::from_millis(1), Nanos::from_millis(60));
/// The beginning of the marks that name a state and an input.
pub const PAIR_PREFIX: &str = "during:";

fn names(mut states: u32) -> impl Iterator<Item = &'static str> {
    std::iter::from_fn(move || {
        let state = Member::TRANSIENT_STATES.get(states.trailing_zeros() as usize)?;
        states &= states - 1;
        Some(*state)
    })
}

impl MemberNode {
    /// Puts a step of long work off, if a hold says so. The member's timer is then overdue, so the
    /// time does not count against its [bounds](crate::time_bounds).
    pub(crate) fn puts_off(&self, input: &Input<Message>, io: &mut Io<'_>) -> bool {
        let &Input::Timer(timer) = input else { return false };
        let is_its_timer = |state: &&str| match from_timer_id(timer) {
            Timer::Watches => *state == "watch-behind",
            Timer::Compaction => *state != "watch-behind" && ending_input(state) == WORK,
            _ => false,
        };
        let left = names(self.states).filter(is_its_timer).find_map(|it| io.intercepted_after(it));
        let Some(left) = left else { return false };
        let stream = io.stream("held-work");
        let pause = PAUSE.draw_magnitude(stream).min(left);
        let waits = stream.below(1 + PAUSES_PER_STEP) > 0;
        if waits {
            io.set_timer(timer, pause);
        }
        waits
    }

    /// Sometimes does what a server does for clients that wait for a compaction or a
    /// defragmentation.
    pub(crate) fn control_compactions(&mut self, io: &mut Io<'_>) {
        match io.stream("held-work").below(100) {
            0 => self.member.defragment(),
            1 => self.member.hasten_compactions(),
            2 | 3 => self.member.relax_compactions(),
            _ => {}
        }
    }

    /// Reports the states after a step as moments. Returns how much longer one of them is held.
    pub(crate) fn note_states(&mut self, io: &mut Io<'_>) -> Option<Nanos> {
        let before = std::mem::replace(&mut self.states, self.member.transient_states());
        // A hold may also begin amid long work.
        let has_worked = matches!(self.activity.timer, Some(Timer::Compaction | Timer::Watches));
        let goes_on = |state: &&str| has_worked && ending_input(state) == WORK;
        names(self.states & !before).for_each(|state| io.moment(state));
        if has_worked {
            names(self.states & before).filter(goes_on).for_each(|state| io.moment(state));
        }
        let left = names(self.states).find_map(|state| io.intercepted_after(state))?;
        io.moment(HELD);
        Some(left)
    }
}

/// The kinds of inputs, besides the messages between members.
const INPUTS: [&str; 20] = [
    "range",
    "put",
    "delete",
    "txn",
    "compact",
    "grant",
    "revoke",
    "renewal",
    "lease-read",
    "hash",
    "alarm",
    "members",
    "move-leader",
    "auth",
    "watch",
    "election-timeout",
    "crash",
    "power-loss",
    "disk-error",
    "damage",
];
const PEER_MESSAGES: usize = MessageKind::Request as usize;

/// For each kind of input, the states in which it has met a member.
#[derive(Debug)]
pub(crate) struct Pairs([u32; INPUTS.len() + PEER_MESSAGES]);

impl Pairs {
    pub(crate) fn new() -> Pairs {
        Pairs([0; _])
    }

    pub(crate) fn note_message(&mut self, states: u32, message: &Message) {
        let input = match message {
            Message::Request { request, .. } => match Kind::of(request) {
                Kind::Range => "range",
                Kind::Put => "put",
                Kind::DeleteRange => "delete",
                Kind::Txn => "txn",
                Kind::Compact => "compact",
                Kind::LeaseGrant => "grant",
                Kind::LeaseRevoke => "revoke",
                Kind::LeaseKeepAlive => "renewal",
                Kind::LeaseTimeToLive | Kind::LeaseList => "lease-read",
                Kind::Hash | Kind::HashKv => "hash",
                Kind::MoveLeader => "move-leader",
                _ if matches!(**request, quorate_member::Request::Alarm(_)) => "alarm",
                _ if matches!(**request, quorate_member::Request::Auth(_)) => "auth",
                _ => "members",
            },
            Message::Peer(_) => return self.0[INPUTS.len() + message.kind() as usize] |= states,
            _ => "watch",
        };
        self.note(states, input);
    }

    pub(crate) fn note_cause(&mut self, states: u32, cause: Cause) {
        match cause {
            Cause::Crash => self.note(states, "crash"),
            Cause::PowerLoss => self.note(states, "power-loss"),
            Cause::Halt => self.note(states, "disk-error"),
            Cause::Damage(_) => self.note(states, "damage"),
            Cause::Timer(timer) if from_timer_id(timer) == Timer::Election => {
                self.note(states, "election-timeout");
            }
            _ => {}
        }
    }

    fn note(&mut self, states: u32, input: &str) {
        self.0[INPUTS.iter().position(|it| *it == input).expect("it is listed")] |= states;
    }

    /// A mark for each pair.
    pub(crate) fn marks(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let has = |(input, state): (usize, usize)| self.0[input] >> state & 1 == 1;
        MARKS.iter().filter(move |(_, pair)| has(**pair)).map(|(mark, _)| (mark.as_str(), 1))
    }
}

/// The marks of all pairs, with the numbers of their inputs and states.
static MARKS: LazyLock<BTreeMap<String, (usize, usize)>> = LazyLock::new(|| {
    let inputs = INPUTS.into_iter().chain(MessageKind::ALL.map(MessageKind::name));
    let pairs = inputs.take(INPUTS.len() + PEER_MESSAGES).zip(0..).flat_map(|(input, number)| {
        let states = Member::TRANSIENT_STATES.iter().zip(0..);
        states.map(move |(state, bit)| (format!("{PAIR_PREFIX}{state}:{input}"), (number, bit)))
    });
    pairs.collect()
});

/// Each pair of a member's transient state and a kind of input, with the number of runs in which
/// they met. `reached` has a campaign's marks.
pub fn pairs(
    reached: &BTreeMap<String, u64>,
) -> impl Iterator<Item = (&'static str, &'static str, u64)> {
    MARKS.keys().filter_map(|mark| {
        let (state, input) = mark.strip_prefix(PAIR_PREFIX)?.split_once(':')?;
        Some((state, input, reached.get(mark).copied().unwrap_or(0)))
    })
}
