//! Lets the shards of a campaign pool what their searches learn, in rounds.
//!
//! A round ends after a fixed number of a scenario's runs. The shard then publishes its search, and
//! adds what its peers published one round earlier. So what it learns does not depend on which
//! machine is faster, and it has to wait only for a peer that is a whole round behind. If that takes
//! too long it goes on, which costs nothing but the repeatability of the campaign.
//!
//! A shard that starts late finds all rounds of its peers, and the last round of one that has ended
//! stays in use. A round that is damaged, or is of other files, is skipped with a warning.
//!
//! # Limits
//!
//! Shards share no checkpoints, so each first repeats a run that it takes over. That run can
//! diverge if the shards' programs or variables differ, and then guides little, but verdicts stay
//! correct. How much sooner pooling finds a bug has not been measured.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{io, iter, thread};

use quorate_base::files;
use quorate_base::stopwatch::Stopwatch;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::Subject;
use quorate_engine::campaign::{
    CampaignOptions, Program, Report, Search, Searches, Shard, from_saved_json,
};
use serde::{Deserialize, Serialize};

use super::shared_directory::ShardFolder;
use crate::build_info;
use crate::interrupt::Interrupt;

/// A large program has only dozens of runs in minutes, so the first rounds are short.
const MIN_ROUND_RUNS: u64 = 8;
/// A later round adds one in this many to the runs so far. Shards drift apart in proportion to their
/// age, and all rounds are kept for late shards: a million runs have about 90.
const ROUND_GROWTH_DIVISOR: u64 = 8;
/// A shard reads this many of its successors, and beyond them those at each doubled distance. Peers
/// pass on what they have pooled, so a thousand shards need not read a million files in a round.
const NEAR_PEERS: u64 = 16;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// One shard's part in the rounds.
pub(super) struct Pooling {
    shared: PathBuf,
    launch: Option<String>,
    max_wait: Duration,
    /// The runs of each scenario when it last looked.
    runs: Vec<u64>,
    /// The peers that have missed their last round. Nobody waits for them until they catch up.
    late: BTreeSet<u64>,
    /// The peers of whose files it has warned.
    unusable: BTreeSet<u64>,
}

/// What a shard publishes at the end of a round.
#[derive(Serialize, Deserialize)]
struct Round {
    origin: Origin,
    search: Search,
}

/// A corpus holds only seeds and branch points, which mean other runs unless all this is equal.
#[derive(PartialEq, Serialize, Deserialize)]
struct Origin {
    program: Program,
    from: Seed,
    scenario: String,
    digest: String,
}

impl Origin {
    fn of(report: &Report, scenario: usize) -> Origin {
        Origin {
            program: build_info::current(),
            from: report.from,
            scenario: report.scenarios[scenario].name.clone(),
            digest: report.scenarios[scenario].digest.clone(),
        }
    }
}

/// The campaign of a shard, just after a run was counted.
pub(super) struct AfterRun<'a> {
    pub(super) report: &'a Report,
    pub(super) searches: &'a Searches,
    pub(super) time_left: Option<Duration>,
    pub(super) interrupt: &'a Interrupt,
    pub(super) warn: &'a dyn Fn(String),
}

impl Pooling {
    pub(super) fn new(
        shared: &Path,
        launch: Option<String>,
        max_wait: Duration,
        report: &Report,
    ) -> Pooling {
        Pooling {
            shared: shared.to_owned(),
            launch,
            max_wait,
            runs: report.scenarios.iter().map(|scenario| scenario.runs.seeds).collect(),
            late: BTreeSet::new(),
            unusable: BTreeSet::new(),
        }
    }

    /// Publishes and pools if the run has ended a round.
    pub(super) fn on_run<S: Subject>(
        &mut self,
        options: &CampaignOptions<S>,
        counted: &AfterRun<'_>,
    ) -> io::Result<()> {
        let report = counted.report;
        let mut scenarios = report.scenarios.iter().zip(&self.runs);
        let Some(scenario) = scenarios.position(|(now, runs)| now.runs.seeds != *runs) else {
            return Ok(());
        };
        let runs = report.scenarios[scenario].runs.seeds;
        self.runs[scenario] = runs;
        if options.batches[scenario].scenario.guide().is_none() {
            return Ok(());
        }
        let mut rounds = round_ends_until(runs);
        if rounds.pop() != Some(runs) {
            return Ok(());
        }
        let published = self.publish(scenario, counted);
        // Each shard decides on its extra seeds alone, so a peer may never have their rounds.
        if runs < options.share(scenario)
            && report.failures.len() < options.max_failures.get()
            && let Some(&previous) = rounds.last()
        {
            self.wait_for_peers(scenario, previous, counted);
            self.pool(scenario, &rounds, counted);
        }
        published
    }

    fn folder(&self, number: u64) -> ShardFolder {
        ShardFolder::new(&self.shared, number)
    }

    fn publish(&self, scenario: usize, counted: &AfterRun<'_>) -> io::Result<()> {
        let origin = Origin::of(counted.report, scenario);
        let search = counted.searches.read(|all| all[&origin.scenario].for_other_shards());
        let file = self.folder(counted.report.shard.number()).round(scenario, self.runs[scenario]);
        files::replace(&file, &serde_json::to_vec(&Round { origin, search })?)
    }

    /// Waits until each peer has published its round of so many runs, has ended, or is late.
    #[expect(clippy::disallowed_methods, reason = "other machines take real time")]
    fn wait_for_peers(&mut self, scenario: usize, runs: u64, counted: &AfterRun<'_>) {
        let watch = Stopwatch::start();
        let mut missing = BTreeSet::from_iter(peers(counted.report.shard));
        loop {
            missing.retain(|peer| {
                let folder = self.folder(*peer);
                !folder.round(scenario, runs).exists()
                    && folder.ending(self.launch.as_deref()).is_none()
            });
            if missing.is_subset(&self.late)
                || watch.elapsed() >= self.max_wait
                || watch.is_over(counted.time_left)
                || counted.interrupt.is_raised()
            {
                break;
            }
            thread::sleep(POLL_INTERVAL);
        }
        let newly_late = Vec::from_iter(missing.difference(&self.late).map(u64::to_string));
        if !newly_late.is_empty() {
            (counted.warn)(format!(
                "continuing without late shards ({}), so a repetition of this campaign may choose \
                 other runs",
                newly_late.join(", ")
            ));
        }
        self.late = missing;
    }

    /// Adds the last of these rounds that each peer has. It contains the earlier ones.
    fn pool(&mut self, scenario: usize, rounds: &[u64], counted: &AfterRun<'_>) {
        let origin = Origin::of(counted.report, scenario);
        let shard = counted.report.shard;
        for peer in peers(shard) {
            let folder = self.folder(peer);
            let mut published = rounds.iter().map(|runs| folder.round(scenario, *runs));
            let Some(file) = published.rfind(|file| file.exists()) else { continue };
            match read_round(&file, &origin) {
                Ok(search) => counted.searches.pool_in_shard(&origin.scenario, shard, &search),
                Err(why) => {
                    if self.unusable.insert(peer) {
                        (counted.warn)(format!("{} is not pooled: {why}", file.display()));
                    }
                }
            }
        }
    }
}

fn read_round(file: &Path, origin: &Origin) -> Result<Search, String> {
    let text = files::read(file).map_err(|error| error.to_string())?;
    let round: Round = from_saved_json(&text).map_err(|error| format!("it is damaged: {error}"))?;
    if round.origin != *origin {
        return Err("its shard has other files, other arguments or another quorate".to_owned());
    }
    Ok(round.search)
}

/// The numbers of runs after which rounds end, up to this one.
fn round_ends_until(runs: u64) -> Vec<u64> {
    let next = |end: &u64| end.checked_add(MIN_ROUND_RUNS.max(end / ROUND_GROWTH_DIVISOR));
    iter::successors(Some(MIN_ROUND_RUNS), next).take_while(|end| *end <= runs).collect()
}

/// The numbers of the shards from which one learns. The first shard succeeds the last.
fn peers(shard: Shard) -> impl Iterator<Item = u64> {
    let far = iter::successors(Some(NEAR_PEERS), |distance| distance.checked_mul(2));
    let distances = (1..NEAR_PEERS).chain(far).take_while(move |it| *it < shard.count());
    let to_last = shard.count() - shard.number();
    distances.map(move |it| if it <= to_last { shard.number() + it } else { it - to_last })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_reads_all_of_a_few_others_and_some_of_many() {
        let of = |shard: &str| Vec::from_iter(peers(shard.parse().unwrap()));
        assert!(of("1/1").is_empty());
        assert_eq!(of("3/4"), [4, 1, 2]);
        assert_eq!(of("1000/1000")[14..], [15, 16, 32, 64, 128, 256, 512]);
    }
}
