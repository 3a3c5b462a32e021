//! The device below a machine's data directory and volumes: how long it takes, and when it fails.

use nix::errno::Errno;
use quorate_world::{Fault, Nanos, NodeId, NoiseSeed, Stream, WorldTime};

use crate::kernel::world::World;
use crate::loss_states::LossState;

/// A sync covers what was written before it began. Of later writes it mostly covers some too, but
/// programs must not count on that: so this many of a million syncs take effect at their start.
const EARLY_SYNC_PPM: u32 = 250_000;
/// A program that ends because of an error may tidy up for this long.
const SHUTDOWN_TIME: Nanos = Nanos::from_millis(2000);
/// If it changes its disk this often after that time, it has survived the error.
const CHANGES_OF_SURVIVOR: u32 = 5;
/// So it has after this time, whatever it does.
const MAX_SHUTDOWN_TIME: Nanos = Nanos::from_millis(30_000);

#[derive(Clone, Debug)]
pub struct Disk {
    node: NodeId,
    pub(in crate::kernel) chance: Stream,
    /// When a fault last made an operation fail, and the changes since [`SHUTDOWN_TIME`] after it.
    failure: Option<(WorldTime, u32)>,
    /// Whether a call has failed since the node's start because files took all the space.
    pub was_full: bool,
    /// Whether a sync has ever failed, which may have left holes in files.
    pub has_lost_data: bool,
    /// The error of the next write, after one that was cut short by it.
    pub(super) write_error: Option<Errno>,
    /// The number of the read that fails, counted from 1; or 0.
    reads_until_error: u32,
    /// What the loss of power that is under way will leave.
    pub(in crate::kernel) chosen_loss: Option<LossState>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Space {
    Needed,
    NotNeeded,
}

impl Disk {
    pub(super) fn new(node: NodeId, seed: NoiseSeed) -> Disk {
        Disk {
            node,
            chance: Stream::new(seed, "disk", node.0.into(), 0),
            failure: None,
            was_full: false,
            has_lost_data: false,
            write_error: None,
            reads_until_error: 0,
            chosen_loss: None,
        }
    }

    /// Whether an end of the node at this time may follow from an error of the disk.
    pub fn excuses_end(&self, now: WorldTime) -> bool {
        self.failure.is_some_and(|(time, _)| now.since(time) <= MAX_SHUTDOWN_TIME)
    }

    /// Whether a fault has made an operation fail at this very time.
    pub(crate) fn has_failed_at(&self, now: WorldTime) -> bool {
        self.failure.is_some_and(|(time, _)| time == now)
    }

    /// A node starts, which has seen none of the errors so far.
    pub fn forget_failure(&mut self) {
        self.failure = None;
    }

    /// A paused node cannot react to an error, so its time for that begins anew.
    pub(in crate::kernel) fn note_pause(&mut self, now: WorldTime) {
        self.failure = self.excuses_end(now).then_some((now, 0));
    }

    /// Notes how a change of the disk has ended.
    pub(super) fn note_result(&mut self, now: WorldTime, has_failed: bool) {
        match &mut self.failure {
            _ if has_failed => self.failure = Some((now, 0)),
            Some((time, changes)) if now.since(*time) > SHUTDOWN_TIME => *changes += 1,
            _ => {}
        }
        self.failure.take_if(|(_, changes)| *changes >= CHANGES_OF_SURVIVOR);
    }

    /// Makes the `number`-th next read fail, counted from 1.
    pub fn fail_read(&mut self, number: u32) {
        self.reads_until_error = number;
    }

    pub(in crate::kernel) fn forget_write_error(&mut self) {
        self.write_error = None;
    }

    pub(in crate::kernel) fn heal(&mut self) {
        (self.write_error, self.reads_until_error) = (None, 0);
    }

    /// Counts a read.
    pub(super) fn next_read_fails(&mut self, now: WorldTime) -> bool {
        let fails = self.reads_until_error == 1;
        self.reads_until_error = self.reads_until_error.saturating_sub(1);
        if fails {
            self.note_result(now, true);
        }
        fails
    }

    fn fills_it(&self, fault: &Fault) -> bool {
        matches!(fault, Fault::DiskFull { node, .. } if *node == self.node)
    }

    pub(crate) fn is_full(&self, world: &World) -> bool {
        world.faults.active().any(|fault| self.fills_it(fault))
    }

    /// The error with which a fault ends the next change.
    pub(super) fn next_failure(&mut self, world: &mut World, space: Space) -> Option<Errno> {
        let failure = if space == Space::Needed && world.faults.note_effect(|it| self.fills_it(it))
        {
            Some(Errno::ENOSPC)
        } else {
            let fails = world.file_operations.must_fail()
                || world.faults.strikes(&Fault::WriteError { node: self.node });
            fails.then_some(Errno::EIO)
        };
        self.note_result(world.now, failure.is_some());
        failure
    }

    /// Fails if a trigger has aimed an error at the present operation.
    pub(crate) fn check_trigger(&mut self, world: &mut World) -> Result<(), Errno> {
        if world.file_operations.must_fail() {
            self.note_result(world.now, true);
            return Err(Errno::EIO);
        }
        Ok(())
    }

    pub(super) fn next_sync_fails(&self, world: &mut World) -> bool {
        world.file_operations.must_fail()
            || world.faults.strikes(&Fault::SyncError { node: self.node })
    }

    pub(crate) fn next_sync_is_early(&mut self) -> bool {
        self.chance.chance(EARLY_SYNC_PPM)
    }

    pub(crate) fn sync_time(&mut self, world: &mut World) -> Nanos {
        let factor_of = |fault: &Fault| match fault {
            Fault::SlowDisk { node, factor, .. } if *node == self.node => {
                Some(u64::from(*factor) - 1)
            }
            _ => None,
        };
        world.faults.note_effect(|fault| factor_of(fault).is_some());
        let factor = 1 + world.faults.active().filter_map(factor_of).sum::<u64>();
        let disk = &world.config.disk;
        let tail = if self.chance.chance(disk.tail_ppm) { disk.tail } else { Nanos::ZERO };
        self.chance.between(disk.sync, disk.sync + disk.jitter + tail) * factor
    }
}
