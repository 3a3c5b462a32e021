//! Holds a member's [transient states](STATES) open, and notes which inputs have
//! met them.
//!
//! Each state is a moment for which [holds](crate::schedule::holds) and other faults can wait.
//! During a hold, clients aim their requests at the member, and its steps are the moment [`HELD`].
//!
//! The idea is that of FoundationDB's BUGGIFY. An input that arrives in a state is counted as the
//! coverage point `during:STATE:INPUT`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use quorate_engine::campaign::{Mark, MarkKind};
use quorate_engine::quantity::Within;
use quorate_engine::{Cause, Input, Nanos, TimerId};
use quorate_member::{Request, Timer};
use quorate_oracle::etcd_model::Kind;

use super::message::{Io, Message};
use super::{MemberNode, from_timer_id};
use crate::schedule::MessageKind;
use crate::schedule::holds::{End, HELD, STATES};
use crate::schedule::syntax::named_enum;

/// A held step of long work waits for so many of these pauses on average.
const PAUSES_PER_STEP: u64 = 2;
const PAUSE: Within<Nanos> = Within::new(Nanos::from_millis(1), Nanos::from_millis(60));

fn each(mut states: u32) -> impl Iterator<Item = (&'static str, End)> {
    std::iter::from_fn(move || {
        let &(state, end, _) = STATES.get(states.trailing_zeros() as usize)?;
        states &= states - 1;
        Some((state, end))
    })
}

impl MemberNode {
    /// Puts a step of long work off, if a hold says so. The member's timer is then overdue, so the
    /// time does not count against its [bounds](crate::time_bounds).
    pub(crate) fn puts_off(states: u32, timer: TimerId, io: &mut Io<'_>) -> bool {
        let work = from_timer_id(timer).map(End::Work);
        let mut working = each(states).filter(|(_, end)| Some(*end) == work);
        let left = working.find_map(|(state, _)| io.intercepted_after(state));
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
    pub(crate) fn note_states(&self, states: &mut u32, io: &mut Io<'_>) -> Option<Nanos> {
        let before = std::mem::replace(states, self.member.transient_states());
        each(*states & !before).for_each(|(state, _)| io.moment(state));
        // A hold may also begin amid long work.
        if let Some(Timer::Compaction | Timer::Watches) = self.activity.timer {
            let working = each(*states & before).filter(|(_, end)| matches!(end, End::Work(_)));
            working.for_each(|(state, _)| io.moment(state));
        }
        let left = each(*states).find_map(|(state, _)| io.intercepted_after(state))?;
        io.moment(HELD);
        Some(left)
    }
}

named_enum! {
    /// The kinds of inputs, besides the messages between members.
    #[derive(Clone, Copy)]
    enum Met {
        Range => "range",
        Put => "put",
        Delete => "delete",
        Txn => "txn",
        Compact => "compact",
        Grant => "grant",
        Revoke => "revoke",
        Renewal => "renewal",
        LeaseRead => "lease-read",
        Hash => "hash-request",
        Alarm => "alarm",
        Members => "members",
        MoveLeader => "move-leader",
        Auth => "auth",
        Watch => "watch",
        ElectionTimeout => "election-timeout",
        Crash => "crash",
        PowerLoss => "power-loss",
        DiskError => "disk-error",
        Damage => "damage",
    }
}
const PEER_MESSAGES: usize = MessageKind::Request as usize;

/// For each kind of input, the states in which it has met a member.
#[derive(Debug)]
pub(crate) struct Pairs([u32; Met::ALL.len() + PEER_MESSAGES]);

impl Pairs {
    pub(crate) fn new() -> Pairs {
        Pairs([0; Met::ALL.len() + PEER_MESSAGES])
    }

    pub(crate) fn note_input(&mut self, states: u32, input: &Input<Message>) {
        let input = match input {
            Input::Message { message: Message::Request { request, .. }, .. } => {
                match Kind::of(request) {
                    Kind::Range => Met::Range,
                    Kind::Put => Met::Put,
                    Kind::DeleteRange => Met::Delete,
                    Kind::Txn => Met::Txn,
                    Kind::Compact => Met::Compact,
                    Kind::LeaseGrant => Met::Grant,
                    Kind::LeaseRevoke => Met::Revoke,
                    Kind::LeaseKeepAlive => Met::Renewal,
                    Kind::LeaseTimeToLive | Kind::LeaseList => Met::LeaseRead,
                    Kind::Hash | Kind::HashKv => Met::Hash,
                    Kind::MoveLeader => Met::MoveLeader,
                    _ if matches!(**request, Request::Alarm(_)) => Met::Alarm,
                    _ if matches!(**request, Request::Auth(_)) => Met::Auth,
                    _ => Met::Members,
                }
            }
            Input::Message { message: Message::Peer(message), .. } => {
                return self.0[Met::ALL.len() + MessageKind::of(message) as usize] |= states;
            }
            Input::Message { message: Message::Call { .. }, .. } => return,
            Input::Message { .. } => Met::Watch,
            Input::Timer(it) if from_timer_id(*it) == Some(Timer::Election) => Met::ElectionTimeout,
            _ => return,
        };
        self.0[input as usize] |= states;
    }

    pub(crate) fn note_fault(&mut self, states: u32, cause: Cause) {
        let input = match cause {
            Cause::Crash => Met::Crash,
            Cause::PowerLoss => Met::PowerLoss,
            Cause::Halt => Met::DiskError,
            Cause::Damage(_) => Met::Damage,
            _ => return,
        };
        self.0[input as usize] |= states;
    }

    /// A mark for each pair.
    pub(crate) fn marks(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let has = |(input, state): (usize, usize)| self.0[input] >> state & 1 == 1;
        MARKS.iter().filter(move |(_, pair)| has(**pair)).map(|(mark, _)| (mark.as_str(), 1))
    }
}

/// The marks of all pairs, with the numbers of their inputs and states.
static MARKS: LazyLock<BTreeMap<String, (usize, usize)>> = LazyLock::new(|| {
    let inputs = Met::ALL.map(Met::name).into_iter().chain(MessageKind::ALL.map(MessageKind::name));
    let pairs = inputs.take(Met::ALL.len() + PEER_MESSAGES).zip(0..).flat_map(|(input, number)| {
        let states = STATES.iter().map(|it| it.0).zip(0..);
        states.map(move |(state, bit)| {
            (MarkKind::Pair.key_of(&format!("{state}:{input}")), (number, bit))
        })
    });
    pairs.collect()
});

/// Each pair of a member's transient state and a kind of input, with the number of runs in which
/// they met. `reached` has a campaign's marks.
pub fn pairs(
    reached: &BTreeMap<String, u64>,
) -> impl Iterator<Item = (&'static str, &'static str, u64)> {
    MARKS.keys().filter_map(|mark| {
        let (state, input) = Mark::of_key(mark).name.split_once(':')?;
        Some((state, input, reached.get(mark).copied().unwrap_or(0)))
    })
}
