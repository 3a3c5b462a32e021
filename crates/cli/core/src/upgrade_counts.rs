//! How many runs of a campaign have completed their upgrade.

use quorate_base::counts::{count, plural};
use quorate_engine::Count;
use quorate_engine::campaign::{ScenarioReport, Shortcoming, Tally};
use quorate_engine::upgrade::Strategy;
use serde_json::{Value, json};

/// Each is a number of runs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UpgradeCounts {
    planned: u64,
    by_recreate: u64,
    completed: u64,
    interrupted: u64,
    rolled_back: u64,
}

impl UpgradeCounts {
    /// `None` if these runs had no upgrade.
    pub(crate) fn of(runs: &Tally) -> Option<UpgradeCounts> {
        let runs_with = |counter: Count| runs.runs_with.get(counter.name()).copied();
        Some(UpgradeCounts {
            planned: runs_with(Count::UpgradePlanned)?,
            by_recreate: runs_with(Count::UpgradeByRecreate).unwrap_or(0),
            completed: runs_with(Count::UpgradeDone).unwrap_or(0),
            interrupted: runs_with(Count::UpgradeInterrupted).unwrap_or(0),
            rolled_back: runs_with(Count::RollbackDone).unwrap_or(0),
        })
    }

    pub(crate) fn lines(self) -> Vec<String> {
        let mut line =
            format!("completed in {} of {}", count(self.completed), plural(self.planned, "run"));
        if self.interrupted > 0 {
            line += &format!(", given up half way in {}", count(self.interrupted));
        }
        if self.rolled_back > 0 {
            line += &format!(", rolled back in {}", count(self.rolled_back));
        }
        let (strategy, meaning) = self.strategy();
        vec![line, format!("strategy {strategy}: {meaning}")]
    }

    /// Its name, and what that means.
    fn strategy(self) -> (String, &'static str) {
        let strategy = match self.by_recreate {
            0 => Strategy::Rolling,
            runs if runs == self.planned => Strategy::Recreate,
            _ => return ("mixed".to_owned(), "recreate in some clusters, and rolling in others"),
        };
        (strategy.to_string(), strategy.meaning())
    }

    pub(crate) fn to_json(self) -> Value {
        json!({
            "strategy": self.strategy().0,
            "planned": self.planned,
            "completed": self.completed,
            "interrupted": self.interrupted,
            "rolled_back": self.rolled_back,
        })
    }
}

/// Runs may pass without their upgrade, as after a known failure. That says nothing about it.
pub(crate) fn shortcoming(scenario: &ScenarioReport) -> Option<Shortcoming> {
    let counts = UpgradeCounts::of(&scenario.runs)?;
    (counts.completed == 0).then(|| Shortcoming::Unreached {
        scenario: scenario.name.clone(),
        mark: "the end of the upgrade".to_owned(),
        seeds: counts.planned,
    })
}
