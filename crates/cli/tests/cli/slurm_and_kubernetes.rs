//! Runs the Slurm and Kubernetes jobs of `examples/campaigns` in the environment that those
//! schedulers give them.

use std::env;
use std::path::Path;
use std::process::Command;

use quorate_testing::require;

use crate::common::{Run, Workdir, finish, read};
use crate::prerequisites::need_ptrace;
use crate::shared_shards::NAMED_STARTS;
use crate::sim_replay_and_shrink::storm;

const CAMPAIGN: [&str; 7] =
    ["smoke", "storm.toml", "--from", "1", "--runs-per-scenario", "7", "--no-shrink"];

fn example(name: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/campaigns").join(name);
    file.to_str().expect("the path is UTF-8").to_owned()
}

/// Runs a program that finds the binary as a cluster's nodes do.
fn run(workdir: &Workdir, program: &str, args: &[&str], variables: &[(&str, &str)]) -> Run {
    let binary = Path::new(env!("CARGO_BIN_EXE_quorate"));
    let mut path = binary.parent().expect("it is in a folder").as_os_str().to_owned();
    path.push(":");
    path.push(env::var_os("PATH").unwrap_or_default());
    let mut command = Command::new(program);
    command.current_dir(workdir.path()).args(args).env("PATH", path);
    command.env("SLURM_ARRAY_JOB_ID", "40").env("LAUNCH", "40").envs(crate::common::FIXED_DAY);
    finish(command.envs(variables.iter().copied()), "")
}

#[test]
fn the_jobs_of_a_slurm_array_run_their_shards_once_and_another_merges_them() {
    let workdir = storm();
    let script = example("slurm.sbatch");
    let shard = |number| {
        let args = [&[&script[..], "all", "2"], &CAMPAIGN[..]].concat();
        let slurm = [("SLURM_ARRAY_TASK_ID", number), ("SLURM_CPUS_PER_TASK", "2")];
        run(&workdir, "bash", &args, &slurm).expect_code(1)
    };
    let merge = || run(&workdir, "bash", &[&script, "all"], &[]).expect_code(1);
    assert!(shard("1").stdout.contains("of 8 runs of shard 1/2, starting at seed 1\n"));
    assert!(merge().stderr.contains("shards are missing, like 2/2\n"));
    shard("2");
    // The same job may be requeued.
    assert!(shard("1").stderr.contains("all/1/campaign.json is complete after 8 runs"));
    let merged = merge();
    assert_eq!(merged.stderr, "");
    assert!(merged.stdout.contains("in 7 of 14 runs, starting at seed 1\n"), "{merged:?}");
}

#[test]
fn a_slurm_array_waits_for_earlier_arrays_of_its_campaign_and_for_nothing_else() {
    let workdir = storm();
    // Functions stand in for Slurm's commands. squeue has a line for each shard that runs.
    let submit = r#"
        squeue() { printf "$QUEUED"; }
        sbatch() { echo "$*" >&2; echo "40;cluster"; }
        source "$0" all 16 smoke"#;
    for (queued, expected) in [("", None), ("7\n7\n9\n", Some("afterany:7:9"))] {
        let args = ["-c", submit, &example("slurm.sbatch")];
        let submitted = run(&workdir, "bash", &args, &[("QUEUED", queued)]).expect_code(0).stderr;
        let dependencies = submitted
            .lines()
            .map(|job| job.split(' ').find_map(|word| word.strip_prefix("--dependency=")));
        assert_eq!(dependencies.collect::<Vec<_>>(), [expected, Some("afterany:40")]);
        assert!(submitted.ends_with(" all --launch 40 sim\n"), "{submitted}");
        assert!(submitted.contains("--array=1-16"), "{submitted}");
    }
}

/// The shell's part of a manifest's containers: the blocks that begin with `- |`.
fn scripts(manifest: &str) -> Vec<String> {
    let block = |text: &str| {
        let indent = text.len() - text.trim_start().len();
        let lines = text.lines().take_while(|line| line.len() - line.trim_start().len() >= indent);
        lines.map(|line| line[indent..].to_owned() + "\n").collect()
    };
    manifest.split("- |\n").skip(1).map(block).collect()
}

#[test]
fn the_pods_of_a_kubernetes_job_run_their_shards_once_and_another_merges_them() {
    let workdir = storm();
    let manifest = read(Path::new(&example("kubernetes.yaml"))).replace("/results/", "results/");
    let [shard, merge] = &scripts(&manifest)[..] else { panic!("two Jobs in {manifest}") };
    let shard = |index| {
        let args = [&["-euc", shard, "sh"], &CAMPAIGN[..]].concat();
        let kubernetes = [("JOB_COMPLETION_INDEX", index), ("SHARDS", "2")];
        run(&workdir, "sh", &args, &kubernetes).expect_code(1)
    };
    // The merge gives up on shards that save nothing.
    let merge = || run(&workdir, "sh", &["-uc", merge], &[("MAX_IDLE_SECONDS", "1")]);
    assert!(merge().expect_code(2).stderr.starts_with("no shard has made progress"));
    shard("0");
    assert!(merge().expect_code(1).stderr.contains("shards are missing, like 2/2\n"));
    assert!(!shard("1").stderr.contains("is complete"));
    assert!(shard("1").stderr.contains("results/campaign/2/campaign.json is complete after 6"));
    let merged = merge().expect_code(1);
    assert_eq!(merged.stderr, "");
    assert!(merged.stdout.contains("in 7 of 14 runs, starting at seed 1\n"), "{merged:?}");
}

#[test]
fn both_examples_take_run_and_test() {
    require!(need_ptrace());
    let script = example("slurm.sbatch");
    let manifest = read(Path::new(&example("kubernetes.yaml"))).replace("/results/", "results/");
    let [pod, merging_pod] = &scripts(&manifest)[..] else { panic!("two Jobs in {manifest}") };
    for (command, args, verdict) in [
        ("run", "cluster.toml --from 1 --runs 4", "no violation in 4 runs, starting at seed 1\n"),
        ("test", "--from 1 --runs 4 -- test a = a", "passed: no failure in 4 runs\n"),
    ] {
        let workdir = Workdir::with("cluster.toml", NAMED_STARTS);
        let args = Vec::from_iter(args.split(' '));
        for (index, number) in [("0", "1"), ("1", "2")] {
            let slurm = [("SLURM_ARRAY_TASK_ID", number), ("SLURM_CPUS_PER_TASK", "2")];
            let job = [&[&script[..], "all", "2", command], &args[..]].concat();
            run(&workdir, "bash", &job, &slurm).expect_code(0);
            let kubernetes =
                [("JOB_COMPLETION_INDEX", index), ("SHARDS", "2"), ("COMMAND", command)];
            let job = [&["-euc", pod, "sh"], &args[..]].concat();
            run(&workdir, "sh", &job, &kubernetes).expect_code(0);
        }
        let kubernetes = [("MAX_IDLE_SECONDS", "1800"), ("COMMAND", command)];
        for merged in [
            run(&workdir, "bash", &[&script, "all", "--launch", "40", command], &[]),
            run(&workdir, "sh", &["-uc", merging_pod], &kubernetes),
        ] {
            let merged = merged.expect_code(0);
            assert!(merged.stdout.ends_with(verdict), "{merged}");
        }
    }
}
