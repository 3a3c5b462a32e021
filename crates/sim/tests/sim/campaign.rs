//! Tests that a campaign's results do not depend on threads, interruptions or shards.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_sim::Seed;
use quorate_sim::campaign::*;
use quorate_sim::scenario::Scenario;

/// Smoke, and a scenario whose runs end too early: each is a message storm, as it seems. They
/// have the same weight.
fn options(jobs: usize, seeds: u64) -> CampaignOptions {
    let storm = "about = 'a budget of events that no run can keep'\nweight = 3\n\
                 [cluster]\nmembers = 3\nclients = 2\n\
                 [phases]\nfault_time = '2s'\nevent_budget = 1500";
    let scenarios = [Scenario::find("smoke"), Scenario::read("storm.toml", storm)];
    let batch = |scenario| Batch { scenario: Arc::new(scenario), seeds };
    CampaignOptions {
        batches: scenarios.map(|scenario| batch(scenario.expect("it is right"))).into(),
        from: Seed(1),
        shard: Shard::WHOLE,
        jobs: NonZeroUsize::new(jobs).expect("some jobs"),
        time_limit: None,
        max_failures: NonZeroUsize::new(2).expect("it is not zero"),
    }
}

fn run(options: &CampaignOptions, stop: &AtomicBool, observer: Observer<'_>) -> Report {
    options.run(stop, observer).expect("generated schedules can be run")
}

fn resume(
    mut report: Report,
    options: &CampaignOptions,
    stop: &AtomicBool,
    observer: Observer<'_>,
) -> Report {
    options.resume(&mut report, &Default::default(), stop, observer).expect("they can be run");
    report
}

fn run_quietly(options: &CampaignOptions) -> Report {
    run(options, &AtomicBool::new(false), &mut |_, _| {})
}

/// A report without its machine-dependent fields.
fn comparable(mut report: Report) -> Report {
    report.wall_ns = 0;
    report.pace.clear();
    report.scenarios.iter_mut().for_each(|scenario| scenario.runs.cpu_ns = 0);
    report
}

#[test]
fn the_number_of_threads_changes_nothing() {
    let one = comparable(run_quietly(&options(1, 6)));
    let three = comparable(run_quietly(&options(3, 6)));
    assert_eq!((one.total().seeds, one.failed()), (12, 6));
    assert_eq!(one, three);
}

#[test]
fn the_observer_is_called_for_each_run_in_order_and_can_stop_the_campaign() {
    let stop = AtomicBool::new(false);
    let mut told = Vec::new();
    let report = run(&options(1, u64::MAX), &stop, &mut |report, failed| {
        told.push((report.total().seeds, failed));
        stop.store(told.len() >= 4, Ordering::Relaxed);
    });
    assert_eq!(report.ended, Ended::Stopped);
    assert!(report.total().seeds >= 4, "what was begun is counted");
    let [(1, None), (2, Some(Failed::Anew(found))), (3, None), (4, Some(Failed::Again(0))), ..] =
        &told[..]
    else {
        panic!("{told:?}")
    };
    assert_eq!((&found.schedule.scenario[..], found.schedule.seed), ("storm", Seed(1)));
}

#[test]
fn a_resumed_campaign_gives_the_report_of_an_uninterrupted_one() {
    let whole = comparable(run_quietly(&options(2, 5)));
    let mut report = Report::empty(&options(1, 5));
    for runs in [3, 4, 9] {
        let stop = AtomicBool::new(false);
        let mut tell = |report: &mut Report, _| {
            stop.store(report.total().seeds >= runs, Ordering::Relaxed);
        };
        report = resume(report, &options(1, 5), &stop, &mut tell);
        assert!(report.total().seeds >= runs);
    }
    let report = resume(report, &options(2, 5), &AtomicBool::new(false), &mut |_, _| {});
    assert_eq!(report.ended, Ended::Complete);
    assert_eq!(comparable(report), whole);
}

#[test]
fn a_campaign_with_enough_failures_runs_nothing_more_until_it_may_have_more() {
    let few = CampaignOptions { max_failures: NonZeroUsize::MIN, ..options(2, 4) };
    let report = run_quietly(&few);
    // One of smoke, which comes first and passes, and one of the other: they take turns.
    assert_eq!((report.ended, report.total().seeds), (Ended::TooManyFailures, 2));
    let again = resume(report, &few, &AtomicBool::new(false), &mut |_, _| panic!("nothing is run"));
    let more = resume(again, &options(2, 4), &AtomicBool::new(false), &mut |_, _| {});
    assert_eq!(comparable(more), comparable(run_quietly(&options(2, 4))));
}

#[test]
fn a_campaign_without_time_runs_nothing_and_reports_the_shortcoming() {
    let report =
        run_quietly(&CampaignOptions { time_limit: Some(Duration::ZERO), ..options(2, 5) });
    assert_eq!((report.ended, report.total().seeds), (Ended::TimeLimit, 0));
    assert_eq!(report.shortcomings(), [Shortcoming::NothingRun]);
}

#[test]
fn a_scenario_that_never_reaches_its_marks_or_floors_is_a_shortcoming() {
    let text = "about = 'too calm'\nmust_reach = ['crash', 'linearizable-read']\n\
                [cluster]\nmembers = 1\nclients = 1\n[phases]\nfault_time = '200ms'\nat_rest = '0%'\n\
                [workload]\nthink = '5ms'\ntail = '100ms'\n[floors]\nelections = 2";
    let scenario = Arc::new(Scenario::read("calm.toml", text).expect("it is right"));
    let batches = vec![Batch { scenario, seeds: 200 }];
    let report = run_quietly(&CampaignOptions { batches, ..options(2, 0) });
    assert!(report.failures.is_empty(), "{:?}", report.failures.first());
    let shortcomings: Vec<String> = report.shortcomings().iter().map(ToString::to_string).collect();
    assert_eq!(
        shortcomings,
        [
            "calm: 2,000 of 2,000 runs tested too little (floors not reached: elections in 2000); \
             at most \
             2 % may",
            "calm: 'crash' was never reached in 2,000 runs",
        ]
    );
    assert_eq!(report.to_json()["unreached"], serde_json::json!(["crash"]));
}

/// A campaign of 200 short runs that has to reach this mark. One run in 300 comes to rest.
fn seeking(mark: &str, from: u64, jobs: usize) -> CampaignOptions {
    let text = format!(
        "about = 'rare'\nmust_reach = ['{mark}']\n[cluster]\nmembers = 1\nclients = 1\n\
         [phases]\nfault_time = '200ms'\nquiet = '0.33%'\nat_rest = '0%'\n\
         [workload]\nthink = '5ms'\ntail = '100ms'"
    );
    let scenario = Arc::new(Scenario::read("rare.toml", &text).expect("it is right"));
    let batches = vec![Batch { scenario, seeds: 200 }];
    CampaignOptions { batches, from: Seed(from), ..options(jobs, 0) }
}

#[test]
fn a_campaign_goes_on_for_a_missing_mark_until_the_run_that_reaches_it() {
    let reports = (0..20).map(|n| run_quietly(&seeking("came-to-rest", n * 10_000, 2)));
    let report = reports.into_iter().find(|report| report.total().seeds > 201);
    let report = report.expect("half of these campaigns miss the mark at first");
    assert_eq!((report.ended, report.total().reached["came-to-rest"]), (Ended::Complete, 1));
    assert!(report.total().seeds < MAX_RUNS_FOR_MARKS && report.scenarios[0].unreached.is_empty());

    let (options, stop) = (seeking("came-to-rest", report.from.0, 1), AtomicBool::new(false));
    let stopped = run(&options, &stop, &mut |report, _| {
        stop.store(report.total().seeds >= 200, Ordering::Relaxed);
    });
    assert_eq!(stopped.ended, Ended::Stopped, "the mark is still missing");
    let resumed = resume(stopped, &options, &AtomicBool::new(false), &mut |_, _| {});
    assert_eq!(comparable(resumed), comparable(report));
}

#[test]
fn shards_that_cannot_reach_a_mark_fail_together() {
    let shard = |shard: &str| {
        let shard = shard.parse().expect("it is one");
        run_quietly(&CampaignOptions { shard, ..seeking("crash", 1, 2) })
    };
    let merged = merge(&["1/2", "2/2"].map(shard)).expect("they are of one scenario");
    let (scenario, mark) = ("rare".to_owned(), "crash".to_owned());
    let unreached = Shortcoming::Unreached { scenario, mark, seeds: MAX_RUNS_FOR_MARKS };
    assert!(merged.report.shortcomings().contains(&unreached), "{:?}", merged.report);
}

/// The shards of a campaign of seven seeds, each run by itself.
fn shards() -> [Report; 3] {
    ["1/3", "2/3", "3/3"].map(|shard| {
        let shard = shard.parse().expect("it is one");
        run_quietly(&CampaignOptions { shard, ..options(2, 7) })
    })
}

#[test]
fn all_shards_together_are_the_campaign() {
    let whole = comparable(run_quietly(&options(2, 7)));
    let [one, two, three] = shards();
    let merged = merge(&[three, one, two]).expect("they are of one campaign");
    assert_eq!((merged.overlaps, merged.missing), (vec![], vec![]));
    assert_eq!(comparable(merged.report), whole);
}

#[test]
fn seeds_that_several_campaigns_ran_count_once() {
    let [one, two, _] = shards();
    let whole = run_quietly(&options(2, 5));
    let merged =
        merge(&[one.clone(), whole.clone(), one.clone()]).expect("the scenarios are the same");
    // The first of three shards of seven seeds has run 1, 4 and 7.
    let overlap = |left_out| Overlap {
        left_out,
        counted: 1,
        scenarios: vec!["smoke".to_owned(), "storm".to_owned()],
        seed: Seed(1),
    };
    assert_eq!(merged.overlaps, [overlap(0), overlap(2)]);
    assert_eq!(merged.report.total(), whole.total());
    let seeds: Vec<u64> = merged.report.failed_runs().iter().map(|(.., seed)| seed.0).collect();
    assert_eq!(seeds, [1, 2, 3, 4, 5, 7], "no failure is left out");

    let merged = merge(&[one, two]).expect("the scenarios are the same");
    assert_eq!(merged.missing, ["3/3".parse().expect("it is one")]);
    assert_eq!(merged.report.ended, Ended::InPart);
}

#[test]
fn campaigns_of_different_scenarios_of_one_name_do_not_add_up() {
    let mut report = Report::empty(&options(1, 1));
    let same = report.clone();
    report.scenarios[1].digest = "another".to_owned();
    let error = merge(&[same.clone(), same, report]).expect_err("one is not like the others");
    assert_eq!(error, MergeError { scenario: "storm".to_owned(), campaigns: [0, 2] });
}

mod records {
    use std::fs;

    use quorate_sim::engine::campaign::Program;

    use super::*;

    fn record() -> Record {
        let options = options(2, 1);
        let plan = Plan {
            scenarios: vec!["smoke".to_owned(), "storm.toml".to_owned()],
            seeds: Some(1),
            time_limit_ns: None,
            max_failures: options.max_failures,
            shrink: true,
        };
        Record::new(Program::default(), plan, run_quietly(&options))
    }

    #[test]
    fn a_shard_with_other_seeds_is_uneven_unless_none_of_its_runs_count() {
        let whole = record();
        let records = [("1/2", 4), ("2/2", 6)].map(|(shard, seeds)| {
            let mut record = whole.clone();
            record.report.shard = shard.parse().expect("it is a shard");
            record.plan.seeds = Some(seeds);
            record
        });
        let left_out = |count: usize| {
            let scenarios = ["smoke", "storm"].map(str::to_owned)[..count].to_vec();
            [Overlap { left_out: 1, counted: 0, scenarios, seed: Seed(1) }]
        };
        assert_eq!(uneven_shards(&records, &left_out(1)), Some([0, 1]));
        assert_eq!(uneven_shards(&records, &left_out(2)), None);
    }

    #[test]
    fn a_campaign_is_read_as_it_was_written_wherever_its_directory_is() {
        let place = tempfile::tempdir().expect("a temporary directory");
        let (here, there) = (place.path().join("here"), place.path().join("there"));
        let mut record = record();
        record.report.failures[0].repro = Some(here.join("storm-1/repro.toml"));
        let file = Record::claim(&here).expect("the directory is made");
        assert_eq!(file, here.join("campaign.json"));
        record.clone().write(&file).expect("it can be written");
        assert_eq!(Record::read(&file).expect("it was written"), record);
        fs::rename(&here, &there).expect("it can be moved");
        let moved = Record::read(&there.join("campaign.json")).expect("it was moved");
        let repro = moved.report.failures[0].repro.as_ref().expect("it was written down");
        assert_eq!(*repro, there.join("storm-1/repro.toml"));
    }

    #[test]
    fn each_campaign_gets_its_own_file_and_a_directory_means_its_newest() {
        let place = tempfile::tempdir().expect("a temporary directory");
        let claim = || Record::claim(place.path()).expect("it can be written");
        let found = || Record::find(place.path()).map_err(|error| error.to_string());
        assert!(found().is_err_and(|error| error.contains("there is no campaign here")));
        let files: Vec<_> = (0..11).map(|_| claim()).collect();
        assert_eq!(files[1], place.path().join("campaign-2.json"));
        assert_eq!(found().as_ref(), Ok(&files[10]));
        assert_eq!(Record::find(&files[1]).expect("a file is itself"), files[1]);
        assert!(Record::claim(&files[1]).is_err(), "a file is no directory");
    }

    #[test]
    fn a_damaged_record_or_one_of_another_version_is_refused() {
        let place = tempfile::tempdir().expect("a temporary directory");
        let file = place.path().join("campaign.json");
        record().write(&file).expect("it can be written");
        let text = fs::read_to_string(&file).expect("it was written");
        for (text, said) in [
            (text[..text.len() / 2].to_owned(), "the campaign's file is damaged: EOF"),
            (text.replace("\"1/1\"", "\"2/1\""), "'2/1' is not a part of a campaign"),
            (text.replace(",\"storm.toml\"]", "]"), "damaged: its plan and its report"),
            (text.replace("\"version\":1", "\"version\":2"), "version 2 is not known"),
            (String::new(), "this is not a campaign;"),
        ] {
            fs::write(&file, text).expect("it can be written");
            let error = Record::read(&file).expect_err("it is not whole").to_string();
            assert!(error.contains(said) && error.contains("campaign.json: "), "{error}");
        }
    }
}

#[test]
fn a_small_share_of_a_large_campaign_runs_until_its_vacuous_runs_are_judged() {
    let idle = "about = 'too short for its floor'\n[cluster]\nmembers = 1\nclients = 1\n\
                [phases]\nfault_time = '10ms'\nquiet = '0%'\n[floors]\nelections = 5";
    let idle = Scenario::read("idle.toml", idle).expect("it is right");
    let falls_short = |runs| {
        let mut batches = Batch::divide(vec![idle.clone()], runs);
        batches[0].seeds = 5;
        let stop = AtomicBool::new(false);
        let report = run(&CampaignOptions { batches, ..options(1, 0) }, &stop, &mut |report, _| {
            stop.store(report.scenarios[0].falls_short(), Ordering::Relaxed);
        });
        report.scenarios[0].falls_short()
    };
    assert_eq!([999, 1_000].map(falls_short), [false, true]);
}
