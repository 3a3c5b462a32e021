//! Tests that the commands which repeat a run take the flags that it needs.

use std::process::Command;

use quorate_testing::require;

use crate::common::{Run, Workdir, finish};
use crate::run_programs::folder_with;

const VARIED: &str = "
length = '1s'
check = 'test {mode} = safe'
vary.mode = ['fast']
[faults]
[nodes]
ready = 'up'
command = 'echo up; sleep 999'";

const IN_IMAGE: &str = "
length = '1s'
check = 'exit 1'
[faults]
[nodes]
image = 'shell:1'
ready = 'up'
command = 'echo up; sleep 999'";

const MAKE_IMAGE: &str = r#"
mkdir root
cp --parents /bin/sh /bin/sleep $(ldd /bin/sh /bin/sleep | grep -o '/[^ ]*\.so[^ ]*' | sort -u) root
tar -cf layer.tar -C root .
echo '{"os": "linux", "architecture": "amd64", "config": {"Env": ["PATH=/bin"]}, "rootfs":
  {"type": "layers", "diff_ids": ["sha256:'$(sha256sum layer.tar | cut -c -64)'"]}}' >config.json
echo '[{"RepoTags": ["shell:1"], "Config": "config.json", "Layers": ["layer.tar"]}]' >manifest.json
tar -cf first.tar manifest.json config.json layer.tar"#;

#[test]
fn the_suggested_replay_of_a_seed_has_the_options_of_its_campaign() {
    let folder = require!(folder_with(VARIED));
    let run = folder.run("run cluster.toml --seed 1 --set mode=safe").expect_code(0);
    let (_, command) = run.stdout.split_once("output: quorate ").expect("it is printed");
    folder.run(&command.lines().next().expect("it has a line").replace('\'', "")).expect_code(0);
    folder.run("replay cluster.toml --seed 1").expect_code(1);
    for useless in [
        "cluster.toml --seed 1 --set mdoe=safe",
        "first-run --set mode=fast",
        "smoke --seed 1 --profile a",
    ] {
        folder.run(&format!("replay {useless}")).expect_refusal();
    }
}

fn run_with_empty_cache(folder: &Workdir, args: &str) -> Run {
    let cache = Workdir::new();
    finish(
        folder.command(args).env("QUORATE_CACHE", cache.path()).env("QUORATE_ENGINE", "none"),
        "",
    )
}

#[test]
fn a_run_finds_its_moved_image_with_the_flag() {
    let folder = require!(folder_with(IN_IMAGE));
    finish(Command::new("sh").args(["-ec", MAKE_IMAGE]).current_dir(folder.path()), "")
        .expect_code(0);
    run_with_empty_cache(&folder, "run cluster.toml --seed 1 --no-shrink --images first.tar")
        .expect_code(1);
    std::fs::rename(folder.join("first.tar"), folder.join("moved.tar")).expect("it is ours");
    for (command, code) in [
        ("replay cluster.toml --seed 1", 1),
        ("replay out/cluster-1", 1),
        ("shrink out/cluster-1 --runs 2", 1),
        ("pack out/cluster-1", 0),
    ] {
        let refused = run_with_empty_cache(&folder, command).expect_refusal();
        assert!(refused.stderr.contains("--images"), "{refused}");
        run_with_empty_cache(&folder, &format!("{command} --images moved.tar")).expect_code(code);
    }
}
