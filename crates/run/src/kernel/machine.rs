//! One machine: its clocks, its files and its ports.

use std::net::Ipv4Addr;

use nix::errno::Errno;
use quorate_engine::{Clock, LocalTime, NodeId, SignedNanos, Stream, WorldTime};

use super::config::Config;
use super::descriptors::FileId;
use super::fs::{Lock, Tree};
use super::process::ThreadId;

#[derive(Debug)]
pub(super) struct Machine {
    pub(super) name: String,
    pub(super) address: Ipv4Addr,
    /// The monotonic clock. It drifts, and never jumps.
    pub(super) clock: Clock,
    /// The offset of the real-time clock from the monotonic one.
    pub(super) real_time_ahead: u64,
    pub(super) has_power: bool,
    pub(super) is_paused: bool,
    /// The threads that would run if the machine or their process were not paused.
    pub(super) paused_threads: Vec<ThreadId>,
    /// The source of all randomness that programs see.
    pub(super) random: Stream,
    pub(super) tree: Tree,
    pub(super) locks: Vec<Lock>,
    pub(super) disk_chance: Stream,
    /// Whether a fault has made a disk operation fail since the caller last asked.
    pub(super) disk_has_failed: bool,
    /// Whether a sync has ever failed.
    pub(super) has_lost_data: bool,
    /// The error of the next write, after one that was cut short by it.
    pub(super) write_error: Option<Errno>,
    /// The number of the read that fails, counted from 1; or 0.
    pub(super) reads_until_error: u32,
    /// The sockets that have an address of their own choice, or take datagrams.
    pub(super) bound: Vec<FileId>,
    pub(super) last_port: u16,
}

impl Machine {
    pub(super) fn new(node: NodeId, config: &Config) -> Machine {
        let own = &config.machines[node.index()];
        let stream = |purpose| Stream::new(config.seed, purpose, node.0.into(), 0);
        let ahead = config.start_date * 1_000_000_000 - LocalTime::EPOCH.as_nanos();
        Machine {
            name: own.name.clone(),
            address: own.address,
            clock: Clock::new(own.clock.clock_offset, own.clock.clock_drift),
            real_time_ahead: ahead,
            has_power: true,
            is_paused: false,
            paused_threads: Vec::new(),
            random: stream("random"),
            tree: Tree::new(config.file_system),
            locks: Vec::new(),
            disk_chance: stream("disk"),
            disk_has_failed: false,
            has_lost_data: false,
            write_error: None,
            reads_until_error: 0,
            bound: Vec::new(),
            last_port: 0,
        }
    }

    pub(super) fn monotonic(&self, now: WorldTime) -> u64 {
        self.clock.local(now).as_nanos()
    }

    pub(super) fn real_time(&self, now: WorldTime) -> u64 {
        self.monotonic(now) + self.real_time_ahead
    }

    pub(super) fn set_real_time_by(&mut self, by: SignedNanos) {
        self.real_time_ahead = self.real_time_ahead.saturating_add_signed(by.as_nanos());
    }

    /// Counts a read of the disk.
    pub(super) fn next_read_fails(&mut self) -> bool {
        let fails = self.reads_until_error == 1;
        self.reads_until_error = self.reads_until_error.saturating_sub(1);
        self.disk_has_failed |= fails;
        fails
    }

    pub(super) fn random_bytes(&mut self, len: usize) -> Vec<u8> {
        std::iter::repeat_with(|| self.random.next_u64().to_le_bytes())
            .flatten()
            .take(len)
            .collect()
    }
}
