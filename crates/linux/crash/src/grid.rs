//! The points of a sweep, and their pairs with faults.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use quorate_engine::Seed;
use quorate_linux::fault_points::{FileOperation, Onset, PointFault};
use quorate_run_core::plan::{FaultTrigger, Plan};
use serde::{Deserialize, Serialize};

use super::paths::shown_path;

pub(super) const FIRST_SEED: Seed = Seed(1);

/// Which pairs are wanted.
#[derive(Clone, Debug)]
pub(super) struct Scope {
    pub(super) faults: BTreeSet<PointFault>,
    pub(super) interrupts_recovery: bool,
    pub(super) is_after_output: bool,
}

impl Scope {
    pub(super) fn part_of<'a>(&self, log: &'a [FileOperation]) -> &'a [FileOperation] {
        &log[log.partition_point(|it| self.is_after_output && it.printed_bytes == 0)..]
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Grid {
    /// Of the undisturbed run.
    pub(super) operations: usize,
    pub(super) sampled_operations: usize,
    pub(super) exit_code: i32,
    pub(super) points: Vec<Point>,
    pub(super) pairs: Vec<Pair>,
}

impl Grid {
    /// Adds the points and the pairs of the same command with `/tmp` on another disk.
    pub(super) fn add_with_temporary_disk(&mut self, other: Grid) {
        let (earlier_points, earlier_pairs) = (self.points.len(), self.pairs.len() as u64);
        self.operations += other.operations;
        self.sampled_operations += other.sampled_operations;
        self.points
            .extend(other.points.into_iter().map(|it| Point { has_temporary_disk: true, ..it }));
        self.pairs.extend(other.pairs.into_iter().map(|pair| Pair {
            seed: Seed(pair.seed.0 + earlier_pairs),
            point: pair.point + earlier_points,
            ..pair
        }));
    }

    /// The plan of a pair, from that of the first undisturbed run.
    pub(super) fn plan_of(&self, pair: &Pair, undisturbed: &Plan) -> Plan {
        let mut plan = Plan { triggers: pair.triggers.clone(), ..undisturbed.clone() };
        plan.conditions.has_temporary_disk |= self.points[pair.point].has_temporary_disk;
        plan
    }

    /// The position of the first point that is of the same undisturbed run as a pair's.
    pub(super) fn first_point_beside(&self, pair: &Pair) -> usize {
        let own = self.points[pair.point].has_temporary_disk;
        self.points.partition_point(|it| own && !it.has_temporary_disk)
    }
}

/// The moment just before a file operation, or just after the command's end.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Point {
    /// Such as `write` or `rename`. The last point has `end`.
    pub operation: &'static str,
    /// It is relative if it lies in the caller's folder.
    pub path: String,
    /// The name of the program that makes the call.
    pub program: String,
    /// How many operations have its shape.
    pub repeats: usize,
    /// Whether a power loss can leave more states here than are tried.
    pub has_untried_states: bool,
    /// Whether it is one of a second undisturbed run, which has `/tmp` on another disk.
    pub has_temporary_disk: bool,
}

/// One run of a sweep.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Pair {
    /// The seed of its run.
    pub seed: Seed,
    /// The position of its point.
    pub point: usize,
    /// A power loss has a pair for each state of the disk.
    pub fault: PointFault,
    /// Where the same fault strikes again, in the recovery.
    pub in_recovery: Option<Point>,
    pub(super) triggers: Vec<FaultTrigger>,
}

/// What sets a run apart from the plain fault at its point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Variant {
    /// A write gets through about half of its bytes.
    Halfway,
    /// After a failed sync and the command's end, a power loss takes what only the cache has had.
    ThenPowerLoss,
}

/// A fault without a variant, at the point with this position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct PlainFault {
    pub(crate) point: usize,
    pub(crate) fault: PointFault,
}

impl Variant {
    /// As in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Variant::Halfway => "halfway",
            Variant::ThenPowerLoss => "then-power-loss",
        }
    }

    pub(super) fn of(trigger: &FaultTrigger) -> Option<Variant> {
        if trigger.onset == Some(Onset::Halfway) {
            return Some(Variant::Halfway);
        }
        let loses_power = trigger.fault == PointFault::IoError && trigger.loss.is_some();
        loses_power.then_some(Variant::ThenPowerLoss)
    }
}

impl Point {
    pub(super) const END: Point = Point {
        operation: "end",
        path: String::new(),
        program: String::new(),
        repeats: 1,
        has_untried_states: false,
        has_temporary_disk: false,
    };

    pub(super) fn before(operation: &FileOperation, repeats: usize, folder: &Path) -> Point {
        Point {
            operation: operation.kind.name(),
            path: shown_path(&operation.path, folder),
            program: operation.program.to_string(),
            repeats,
            has_untried_states: false,
            has_temporary_disk: false,
        }
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.operation == Point::END.operation {
            true => f.write_str("after the end")?,
            false => write!(f, "{} {}", self.operation, self.path)?,
        }
        f.write_str(if self.has_temporary_disk { ", with /tmp on another disk" } else { "" })
    }
}

impl Pair {
    /// `None` for the plain fault.
    #[must_use]
    pub fn variant(&self) -> Option<Variant> {
        Variant::of(&self.triggers[0])
    }

    /// `None` if it has a variant, or a second fault.
    pub(super) fn plain_fault(&self) -> Option<PlainFault> {
        let is_plain = self.variant().is_none() && self.in_recovery.is_none();
        is_plain.then_some(PlainFault { point: self.point, fault: self.fault })
    }
}
