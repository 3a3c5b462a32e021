//! The jobs of `quorate run` are processes, which must not change a campaign or outlive it.
#![expect(clippy::disallowed_methods, reason = "the tests watch /proc")]

use std::process::{Child, Stdio};
use std::time::Duration;

use quorate_testing::require;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::common::Workdir;
use crate::run_programs::folder_with;

const CLUSTER: &str = r#"
length = "200ms"
settle = "1ms"
[nodes]
command = "echo $$ >> {data}/starts; echo up {start}; exec sleep 1000000000"
ready = "up"
[clients]
count = 1
command = "exec sleep 0.1"
[faults.crash]
count = 1
down = "10ms"
"#;
const CAMPAIGN: &str = "run cluster.toml --from 1 --no-shrink";

fn start(folder: &Workdir, options: &str) -> Child {
    let mut command = folder.command(&format!("{CAMPAIGN} {options}"));
    command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts")
}

/// The search and the tally of a campaign, without the time that it took.
fn record(folder: &Workdir, mut campaign: Child, out: &str) -> [Value; 2] {
    assert_eq!(campaign.wait().expect("it ends").code(), Some(0));
    let text = folder.read(&format!("{out}/campaign.json"));
    let record: Value = serde_json::from_str(&text).expect("it is JSON");
    let runs = &record["report"]["scenarios"][0]["runs"];
    let counts = ["seeds", "compared", "runs_with"].map(|name| runs[name].clone());
    assert!(record["searches"].is_object() && !counts.contains(&Value::Null));
    [record["searches"].clone(), Value::from_iter(counts)]
}

/// The parent of a process, if that process is a living job.
fn parent_of_job(process: i32) -> Option<u32> {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let mut fields = stat.split_once("(quorate-job)")?.1.split_whitespace();
    fields.next().filter(|state| *state != "Z")?;
    fields.next()?.parse().ok()
}

fn wait_for<T>(look: impl Fn() -> Option<T>) -> Option<T> {
    (0..60_000).find_map(|_| {
        std::thread::sleep(Duration::from_millis(1));
        look()
    })
}

fn two_jobs_of(campaign: &Child) -> Option<[i32; 2]> {
    wait_for(|| {
        let entries = std::fs::read_dir("/proc").expect("Linux").flatten();
        let all = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        Vec::from_iter(all.filter(|it| parent_of_job(*it) == Some(campaign.id()))).try_into().ok()
    })
}

#[test]
fn a_campaign_is_the_same_at_any_number_of_jobs_even_if_one_is_killed() {
    let folder = require!(folder_with(CLUSTER));
    // From the 65th run on, jobs work ahead of the window.
    let [one, two, five] = [1, 2, 5].map(|jobs| {
        let out = format!("out/{jobs}");
        let campaign = start(&folder, &format!("--runs 75 --jobs {jobs} --out {out}"));
        if jobs == 2 {
            let job = two_jobs_of(&campaign).and_then(|jobs| Pid::from_raw(jobs[0]));
            kill_process(job.expect("each job has a process"), Signal::KILL).expect("it is there");
        }
        record(&folder, campaign, &out)
    });
    assert_eq!(two, one);
    assert_eq!(five, one);
}

#[test]
fn no_job_outlives_an_interrupted_or_killed_campaign() {
    for signal in [Signal::INT, Signal::KILL] {
        let folder = require!(folder_with(CLUSTER));
        let mut campaign = start(&folder, "--for 5m --jobs 2");
        let jobs = two_jobs_of(&campaign);
        kill_process(Pid::from_child(&campaign), signal).expect("it is there");
        campaign.wait().expect("it ends");
        let jobs = jobs.expect("each job has a process");
        let ended = wait_for(|| (jobs.map(parent_of_job) == [None; 2]).then_some(()));
        assert!(ended.is_some(), "{signal:?}");
    }
}
