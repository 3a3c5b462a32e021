//! Checks that a member acts neither too early nor too late, also while faults run.
//!
//! A monitor sees one member's inputs and outputs from its start to its crash. It notes since when
//! the conditions of each of the [promises](bounds_table) have held, and the [`clock`] compares
//! that with the promise's bounds. All promises count from what has reached the member, so lost
//! messages, partitions and split votes need no allowance, and no bound depends on chance.

mod bounds_table;
mod clock;
mod disk_waits;
mod elections;
mod expected_messages;
mod lease_expiry_and_compaction;
mod owed_work;
mod replication;
mod requests;
#[cfg(test)]
mod tests;
mod watches;

use quorate_member::{Input, Member, Output, PeerMessage, Reader, Time, Timer};
use quorate_oracle::symptom::Symptom;
use quorate_raft::NodeId;

use self::bounds_table::Promise;
pub(crate) use self::bounds_table::Settings;
use self::clock::{Clock, Instant};

/// The monitor of one member.
#[derive(Debug)]
pub(crate) struct Monitor {
    clock: Clock,
    messages: expected_messages::Messages,
    disk: disk_waits::DiskWaits,
    elections: elections::Elections,
    replication: replication::Replication,
    requests: requests::Requests,
    expiry: lease_expiry_and_compaction::Expiry,
    watches: watches::Watches,
    owed: owed_work::OwedWork,
    /// The timer with which the step began.
    timer: Option<Timer>,
    last_maintenance: Instant,
    /// When the watches last waited for reads, or may have waited for a place among those of clients.
    watches_read_at: Instant,
    /// When damage, a long write, an entry's read or an incoming snapshot last blocked the store.
    blocked_at: Instant,
    is_blocked: bool,
    /// How often another member's store has replaced this one.
    fetched: u64,
    has_halted: bool,
}

impl Monitor {
    pub(crate) fn new(settings: Settings, now: Time) -> Monitor {
        Monitor {
            clock: Clock::new(settings, now),
            messages: expected_messages::Messages::default(),
            disk: disk_waits::DiskWaits::default(),
            elections: elections::Elections::default(),
            replication: replication::Replication::default(),
            requests: requests::Requests::default(),
            expiry: lease_expiry_and_compaction::Expiry::default(),
            watches: watches::Watches::default(),
            owed: owed_work::OwedWork::default(),
            timer: None,
            last_maintenance: Instant::default(),
            watches_read_at: Instant::default(),
            blocked_at: Instant::default(),
            is_blocked: false,
            fetched: 0,
            has_halted: false,
        }
    }

    /// The first promise that the member broke, as a sentence without its subject.
    pub(crate) fn violation(&self) -> Option<&Symptom> {
        self.clock.violation.as_ref()
    }

    /// The followers that a leader may still consider alive.
    pub(crate) fn heard(&self) -> impl Iterator<Item = NodeId> {
        self.elections.heard(&self.clock)
    }

    /// The steps of background work that the member has taken while a client waited for a hash.
    pub(crate) fn hash_steps(&self) -> u64 {
        self.requests.hash_steps
    }

    /// Notes an input before the member handles it.
    pub(crate) fn note_input(&mut self, reading: Time, input: &Input, member: &Member) {
        self.timer = if let Input::Timer(timer) = input { Some(*timer) } else { None };
        self.clock.advance(reading, self.timer);
        let now = self.clock.now;
        self.disk.note_input(input);
        if let Input::Reads(results) = input {
            if results.reader.is_of_clients() {
                self.watches_read_at = now;
            }
            return;
        }
        self.messages.writing_since = self.disk.since(now);
        self.messages.owing_since = self.owed.since(input, now);
        self.messages.stuck_since = self.owed.stuck_since(now);
        if let Input::Peer(PeerMessage::Raft { message, .. }) = input {
            self.elections.note_message(message, member, &self.clock, &mut self.messages);
            self.replication.note_message(message, member, &mut self.messages);
        }
        self.replication.note_input(input, now);
        self.requests.note_input(input, member, now);
        self.expiry.note_input(input, member, now);
        self.watches.note_input(input, now);
    }

    pub(crate) fn note_output(&mut self, output: &Output) {
        match output {
            Output::Send(message) => {
                self.messages.note_sent(message);
                self.replication.note_sent(message, self.clock.now);
                self.requests.note_sent(message, self.clock.now);
            }
            Output::Reply { token, result } => {
                self.requests.note_reply(*token, result.as_ref().err(), &mut self.clock);
            }
            Output::Watch { stream, result } => {
                self.watches.note_response(*stream, result.as_ref().ok(), &mut self.clock);
            }
            Output::Halt(_) => self.has_halted = true,
            Output::Disk { queue, batch, .. } => {
                self.disk.note_batch(*queue, *batch, self.clock.now)
            }
            Output::Reads(batch) => self.disk.note_reads(batch.reader, self.clock.now),
            Output::SetTimer(_) | Output::Renewal { .. } => {}
        }
    }

    /// Notes that the driver has set a timer for this many nanoseconds.
    pub(crate) fn note_timer(&mut self, timer: Timer, after: u64) {
        self.clock.set_timer(timer, after);
    }

    /// Checks the promises at the end of a step.
    pub(crate) fn check(&mut self, member: &Member) {
        self.messages.is_writing = self.disk.is_log_waiting(member);
        let is_reading = self.disk.is_reading(|reader| reader == Reader::Apply);
        let Monitor { clock, messages, .. } = self;
        let (timer, is_damaged) = (self.timer.take(), member.damage().next().is_some());
        let is_blocked =
            is_damaged || is_reading || member.is_in_long_entry() || member.is_receiving_snapshot();
        if std::mem::replace(&mut self.is_blocked, is_blocked) || is_blocked {
            self.blocked_at = clock.now;
        }
        clock.check_not_late(Promise::Maintenance, self.last_maintenance);
        self.owed.note_step(member, clock.now);
        self.elections.check(member, timer, clock, messages);
        self.replication.check(member, timer, self.blocked_at, clock, messages);
        self.expiry.check_revocations(member, clock);
        self.expiry.note_step(member, clock.now);
        messages.check(clock);
        if let Some(timer @ (Timer::Heartbeat | Timer::Housekeeping | Timer::Upkeep)) = timer {
            self.check_periodically(member, timer);
        }
        // A sole member that has lost a record ignores all inputs while it records the loss on
        // disk.
        let may_halt = is_damaged
            && self.disk.is_writing()
            && member.view().configuration.members().len() <= 1;
        if self.has_halted || may_halt {
            self.clock.violation = None;
        }
    }

    /// Checks the promises that would cost too much at every step.
    fn check_periodically(&mut self, member: &Member, timer: Timer) {
        let (clock, fetched) = (&mut self.clock, member.health().fetched);
        if std::mem::replace(&mut self.fetched, fetched) != fetched {
            self.blocked_at = clock.now;
            self.expiry.restart();
        }
        self.replication.check_followers(member, clock);
        self.requests.check(member, timer, self.blocked_at, &self.elections, clock);
        self.expiry.check(member, clock);
        if timer == Timer::Upkeep {
            self.last_maintenance = clock.now;
            if !self.disk.is_writing() {
                self.replication.check_snapshots(member, self.is_blocked, clock);
            }
            if self.disk.is_reading(Reader::is_of_clients) {
                self.watches_read_at = clock.now;
            }
            self.watches.check(member, self.blocked_at.max(self.watches_read_at), clock);
        }
    }
}
