//! Searches in a subject that is only a chain of rare steps.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use serde::Serialize;

use super::*;
use crate::{Nanos, NoiseSeed, ScheduledFault, Stream};

const STEPS: u64 = 6;

static ARE_RESIDENTS_DISTRUSTED: AtomicBool = AtomicBool::new(false);

/// Each step leads one level down with a chance of a tenth, and back to the top otherwise.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
struct Chain {
    depth: u8,
    /// Each of its steps counts as this many steps of a simulation.
    step_cost: u64,
    is_unguided: bool,
    /// Its exploring runs say that they began at a checkpoint, and go wrong.
    has_bad_checkpoints: bool,
    /// Its unconfirmed runs say that they had residents, and pass with another trace.
    has_bad_residents: bool,
    /// The runs of the seeds 1 and 2 take as many seconds, and that of 3 fails at once.
    fails_ahead: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Walk {
    chain: Chain,
    seed: Seed,
    draws: Vec<u8>,
    /// How many of them are a parent's.
    inherited: usize,
    faults: Vec<ScheduledFault>,
}

impl Subject for Chain {
    type Schedule = Walk;

    fn name(&self) -> &str {
        "chain"
    }

    fn schedule(&self, seed: Seed) -> Walk {
        let mut chance = Stream::new(NoiseSeed(seed.0), "walk", 0, 0);
        let draws = (0..STEPS).map(|_| chance.below(250) as u8).collect();
        Walk { chain: *self, seed, draws, inherited: 0, faults: Vec::new() }
    }

    fn guide(&self) -> Option<&dyn Guide<Walk>> {
        (!self.is_unguided).then_some(self)
    }
}

impl Guide<Walk> for Chain {
    fn fork(&self, parent: &Walk, fork: &Fork, seed: Seed) -> Option<Walk> {
        let future = self.schedule(seed);
        let inherited = fork.moment.at.as_nanos() as usize;
        Some(Walk {
            draws: [&parent.draws[..inherited], &future.draws].concat(),
            inherited,
            ..future
        })
    }
}

impl Schedule for Walk {
    fn run(self: &Arc<Self>, purpose: RunFor<'_, Self>) -> Result<Outcome, Error> {
        let cost = self.chain.step_cost;
        let point = |step| Some(BranchPoint { at: Nanos::from_nanos(step), step: step * cost });
        let mut outcome = Outcome::default();
        match (self.chain.fails_ahead, self.seed.0) {
            #[expect(clippy::disallowed_methods, reason = "a campaign's time limit is real time")]
            (true, seconds @ (1 | 2)) => thread::sleep(Duration::from_secs(seconds)),
            (true, 3) => outcome.failure = Some(Failure::of_invariant("early".to_owned())),
            _ => {}
        }
        let mut level = 0;
        outcome.features.push(Feature::new(FeatureKind::Start, 0, 0, point(0)));
        for (draw, step) in self.draws.iter().zip(1..) {
            level = if *draw < 25 { level + 1 } else { 0 };
            outcome.trace_hash.mix((*draw).into());
            outcome.events = step * cost;
            // The level stands among names whose values mean nothing.
            let values = [(0, level), (1, *draw), (2, draw.wrapping_mul(7))];
            for (name, value) in values.into_iter().filter(|_| step as usize > self.inherited) {
                let feature = Feature::new(FeatureKind::Files, name, value, point(step));
                if outcome.features[1..].iter().all(|known| known.id != feature.id) {
                    outcome.features.push(feature);
                }
            }
            if level == self.chain.depth {
                outcome.failure = Some(Failure::of_invariant("the end of the chain".to_owned()));
                break;
            }
        }
        if matches!(purpose, RunFor::Search { .. }) && self.chain.has_bad_checkpoints {
            outcome.is_from_checkpoint = true;
            outcome.failure = Some(Failure::of_invariant("a wrong checkpoint".to_owned()));
        }
        if matches!(purpose, RunFor::Unconfirmed) && self.chain.has_bad_residents {
            outcome.had_residents = true;
            outcome.trace_hash.mix(1);
        }
        Ok(outcome)
    }

    fn distrust_residents() {
        ARE_RESIDENTS_DISTRUSTED.store(true, Relaxed);
    }
}

impl Store for Walk {
    const SUBJECT: &'static str = "chain";

    fn origin(&self) -> (&str, Seed) {
        ("chain", self.seed)
    }

    fn to_text(&self, expected: &Expected) -> String {
        repro::encode(self, expected)
    }
}

impl Shrink for Walk {
    fn faults(&self) -> &[ScheduledFault] {
        &self.faults
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        &mut self.faults
    }
}

impl Describe for Walk {}

const DEEP: Chain = Chain {
    depth: 7,
    step_cost: 1,
    is_unguided: false,
    has_bad_checkpoints: false,
    has_bad_residents: false,
    fails_ahead: false,
};

fn options(chain: Chain, from: u64, seeds: u64, jobs: usize) -> CampaignOptions<Chain> {
    CampaignOptions {
        batches: vec![Batch { scenario: Arc::new(chain), seeds }],
        from: Seed(from),
        shard: Shard::WHOLE,
        jobs: jobs.try_into().unwrap(),
        time_limit: None,
        max_failures: NonZeroUsize::MIN,
    }
}

/// Returns what the campaign has learnt, as it is read from a file, and its failing schedule.
fn search(
    report: &mut Report,
    learnt: BTreeMap<String, Search>,
    options: &CampaignOptions<Chain>,
) -> (BTreeMap<String, Search>, Option<Walk>) {
    let searches = Searches::from(learnt);
    let mut found = None;
    let mut observer = |_: &mut Report, failed| {
        if let Some(Failed::<Walk>::Anew(anew)) = failed {
            found = Some((*anew.schedule).clone());
        }
    };
    options.resume(report, &searches, &AtomicBool::new(false), &mut observer).unwrap();
    (serde_json::from_str(&searches.read(serde_json::to_string).unwrap()).unwrap(), found)
}

fn search_anew(options: &CampaignOptions<Chain>) -> (BTreeMap<String, Search>, Option<Walk>) {
    search(&mut Report::empty(options), BTreeMap::new(), options)
}

#[test]
fn guidance_finds_what_lies_too_deep_for_unguided_runs() {
    for from in [1, 10_000, 20_000] {
        let walk = search_anew(&options(DEEP, from, 3_000, 2)).1.expect("it is found");
        assert!(Arc::new(walk).run(RunFor::Verdict).unwrap().failure.is_some());
    }
    let unguided = Chain { depth: 6, is_unguided: true, ..DEEP };
    assert_eq!(search_anew(&options(unguided, 1, 3_000, 2)), (BTreeMap::new(), None));
}

#[test]
fn a_search_is_the_same_at_any_number_of_jobs_and_across_a_resumption() {
    let whole = search_anew(&options(DEEP, 1, 3_000, 1));
    assert_eq!(search_anew(&options(DEEP, 1, 3_000, 7)), whole);
    let first_part = options(DEEP, 1, 41, 3);
    let mut report = Report::empty(&first_part);
    let (learnt, found) = search(&mut report, BTreeMap::new(), &first_part);
    assert_eq!(found, None);
    assert_eq!(search(&mut report, learnt, &options(DEEP, 1, 3_000, 2)), whole);
}

#[test]
fn a_failure_that_a_job_has_found_ahead_counts_after_the_time_is_over() {
    let mut options = options(Chain { fails_ahead: true, ..DEEP }, 1, 100, 4);
    options.time_limit = Some(Duration::from_millis(900));
    assert_eq!(search_anew(&options).1.expect("it counts").seed, Seed(3));
}

#[test]
fn a_wide_window_with_postponed_runs_is_the_same_across_jobs_and_a_resumption() {
    let endless = Chain { depth: u8::MAX, step_cost: 10_000, ..DEEP };
    let first_part = options(endless, 1, 700, 9);
    let mut report = Report::empty(&first_part);
    let (learnt, _) = search(&mut report, BTreeMap::new(), &first_part);
    assert_ne!(serde_json::json!(learnt)["chain"]["postponed"], serde_json::json!({}));
    let resumed = search(&mut report, learnt, &options(endless, 1, 1_000, 2));
    assert_eq!(resumed, search_anew(&options(endless, 1, 1_000, 1)));
}

#[test]
fn many_jobs_count_the_same_runs_as_a_few() {
    let endless = Chain { depth: u8::MAX, step_cost: 10_000, ..DEEP };
    assert_eq!(
        search_anew(&options(endless, 1, 600, 64)),
        search_anew(&options(endless, 1, 600, 8))
    );
}

/// What planning for many jobs costs one job, with runs as long as those of Redis and of etcd.
#[test]
#[ignore = "it is a benchmark"]
fn median_runs_until_a_deep_bug() {
    for step_cost in [1_500, 8_000] {
        for depth in [3, 5, 7, 9] {
            let chain = Chain { depth, step_cost, ..DEEP };
            let mut runs =
                Vec::from_iter((0..61).map(|number| runs_until_failure(chain, number << 32)));
            runs.sort_unstable();
            println!("{} steps a run, depth {depth}: {}", STEPS * step_cost, runs[runs.len() / 2]);
        }
    }
}

fn runs_until_failure(chain: Chain, from: u64) -> u64 {
    let options = options(chain, from, 3_000, 1);
    let mut report = Report::empty(&options);
    search(&mut report, BTreeMap::new(), &options);
    report.total().seeds
}

#[test]
fn a_pooled_search_goes_on_from_the_depth_of_the_other() {
    let (theirs, _) = search_anew(&options(DEEP, 1, 3_000, 2));
    let mut own = Search::default();
    own.pool(&theirs["chain"]);
    let once = own.clone();
    own.pool(&theirs["chain"]);
    assert_eq!(own, once);
    // A lucky campaign gets there alone, so the test counts many.
    let finds = |learnt: BTreeMap<String, Search>| {
        let campaigns = (50..70).map(|thousands| options(DEEP, thousands * 1_000, 120, 2));
        campaigns.filter_map(|it| search(&mut Report::empty(&it), learnt.clone(), &it).1).count()
    };
    let alone = finds(BTreeMap::new());
    let pooled = finds([("chain".to_owned(), own)].into());
    assert!(pooled >= alone + 8, "{alone} of 20 campaigns alone, and {pooled} pooled");
}

#[test]
fn a_campaign_notices_residents_that_change_its_passes() {
    let chain = Chain { has_bad_residents: true, is_unguided: true, ..DEEP };
    let options = options(chain, 1, 25, 1);
    let mut report = Report::empty(&options);
    assert_eq!(search(&mut report, BTreeMap::new(), &options).1, None);
    assert!(
        report.total().faults[CHECKPOINT_DIFFERED] > 0 && ARE_RESIDENTS_DISTRUSTED.load(Relaxed)
    );
}

#[test]
fn a_failure_that_only_a_checkpoint_has_is_not_reported() {
    let options = options(Chain { has_bad_checkpoints: true, ..DEEP }, 1, 9, 2);
    let mut report = Report::empty(&options);
    assert_eq!(search(&mut report, BTreeMap::new(), &options).1, None);
    assert_eq!(report.total().faults[CHECKPOINT_DIFFERED], 9);
}
