//! Runs a component's drills, and shrinks one that fails.

use std::fmt;

use quorate_shrink::minimize;
use quorate_shrink::panics::{self, Panic};

use crate::drill::{Drill, Note};
use crate::verdict::{Breach, Checked};

/// Shrinking a drill may take this many reruns, which are a few seconds.
const MAX_RERUNS: u32 = 1_000;

/// A part of a system, with its drill.
#[derive(Clone, Copy, Debug)]
pub struct Component {
    /// A word for marks and reports, such as `wal`.
    pub name: &'static str,
    /// The name of the violation.
    pub invariant: &'static str,
    /// What the drill demands, in one sentence.
    pub statement: &'static str,
    /// Takes the steps of one drill.
    pub run: fn(&mut Drill) -> Checked,
}

/// How a drill has failed.
#[derive(Clone, Debug)]
pub enum Failure {
    /// A check does not hold.
    Breach(Breach),
    /// The component, or the drill, has panicked.
    Panic(Panic),
}

/// A failed drill without the steps that its failure does not need.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// What has happened.
    pub notes: Vec<Note>,
    /// How it has ended.
    pub failure: Failure,
    /// When it has ended.
    pub time_ns: u64,
}

impl Component {
    /// Runs `count` drills in a test.
    ///
    /// # Panics
    /// With the shrunk steps of the first that fails.
    pub fn test(&self, seed: u64, count: u32) {
        if let Some(shrunk) = (0..count).find_map(|number| self.shrink(Drill::new(seed, number))) {
            panic!("a drill of '{}' fails with QUORATE_SEED={seed:#x}: {shrunk}", self.name);
        }
    }

    /// Runs one drill.
    pub fn judge(&self, drill: &mut Drill) -> Option<Failure> {
        match panics::catch_with_place(|| (self.run)(drill)) {
            Ok(checked) => checked.err().map(Failure::Breach),
            Err(panic) => Some(Failure::Panic(panic)),
        }
    }

    /// Runs one drill, and shrinks it if it fails.
    pub fn shrink(&self, mut drill: Drill) -> Option<Shrunk> {
        let failure = self.judge(&mut drill)?;
        let steps = self.needed_steps(&drill, &failure);
        Some(self.repeat_with_notes(&drill, &steps, failure))
    }

    /// Takes some steps of a drill that has failed again, to tell what happens in them.
    pub fn repeat_with_notes(&self, drill: &Drill, steps: &[u32], failure: Failure) -> Shrunk {
        let mut again = drill.again(steps).with_notes();
        let failure = self.judge(&mut again).unwrap_or(failure);
        Shrunk { notes: again.notes().to_vec(), failure, time_ns: again.time_ns() }
    }

    /// The steps without which a drill that has failed does not fail in the same way.
    pub fn needed_steps(&self, drill: &Drill, failure: &Failure) -> Vec<u32> {
        let mut reruns = 0..MAX_RERUNS;
        minimize(&drill.steps_taken(), |steps| {
            reruns.next().is_some()
                && self.judge(&mut drill.again(steps)).is_some_and(|it| it.is_like(failure))
        })
    }
}

impl Failure {
    fn is_like(&self, other: &Failure) -> bool {
        match (self, other) {
            (Failure::Breach(own), Failure::Breach(other)) => own.case == other.case,
            (Failure::Panic(own), Failure::Panic(other)) => own.place == other.place,
            _ => false,
        }
    }
}

impl fmt::Display for Shrunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.failure {
            Failure::Breach(breach) => writeln!(f, "{}", breach.text)?,
            Failure::Panic(panic) => writeln!(f, "{panic}")?,
        }
        self.notes.iter().try_for_each(|note| writeln!(f, "  {note}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::require;

    const DIGITS: Component =
        Component { name: "digits", invariant: "Order", statement: "", run: digits };

    /// Fails when it draws 3 after 7.
    fn digits(drill: &mut Drill) -> Checked {
        let mut has_had_seven = false;
        while drill.next_step(200) {
            let digit = drill.within(0..=9);
            drill.note(|| format!("draws {digit}"));
            require(!has_had_seven || digit != 3, "late", || "3 follows 7".into())?;
            has_had_seven |= digit == 7;
        }
        Ok(())
    }

    #[test]
    fn a_failed_drill_shrinks_to_the_steps_that_matter() {
        for seed in 0..10 {
            let shrunk = DIGITS.shrink(Drill::new(seed, 0)).expect("it fails");
            assert_eq!(shrunk.to_string(), "3 follows 7\n  0.001 s  draws 7\n  0.002 s  draws 3\n");
        }
    }

    #[test]
    #[should_panic(expected = "'digits' fails with QUORATE_SEED=0x2a: 3 follows 7")]
    fn a_test_fails_with_its_drill() {
        DIGITS.test(42, 1);
    }
}
