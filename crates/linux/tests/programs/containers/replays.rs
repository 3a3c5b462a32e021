//! Archives, stopped runs and the search, for programs that lie in images.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Store as _, Subject as _};
use quorate_engine::campaign::{Expected, Program, repro};
use quorate_engine::{Seed, WorldTime};
use quorate_image::testing::TestImage;
use quorate_run_core::Plan;
use quorate_run_core::archive::{Allowed, pack, unpack};

use super::{compose_in, output_in};
use crate::output;
use crate::processes_and_processor::compile;
use crate::search::search;
use crate::writable_layer::folder_made_by;

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        an_archive_has_what_was_read_of_images_and_bound_folders,
        a_repro_names_its_image_by_digest_and_has_no_path_of_the_cache,
        a_stopped_run_leaves_its_volumes_and_what_it_wrote_to_bound_folders,
        bound_files_have_the_same_inodes_in_each_copy_of_a_project,
        strace_follows_a_service_from_its_start,
        stalls_stacks_and_coverage_work_in_an_image,
    ]
}

const SCRIPT: &str = "#!/bin/sh
for file in /hard /link /state/seed /bound/read; do read line <$file; echo $line; done
echo /state/* /bound/*
echo more >>/state/seed; echo new >/bound/new";

fn plan_in(project: &Path) -> Plan {
    TestImage::new()
        .host_program("/bin/sh")
        .file("/script", 0o755, SCRIPT)
        .file("/file", 0o644, "image\n")
        .hard_link("/hard", "/file")
        .link("/link", "file")
        .file("/state/seed", 0o644, "volume\n")
        .file("/state/deep/unread", 0o4755, "unread")
        .config(r#"{"Cmd": ["/script"], "Volumes": {"/state": {}}}"#)
        .write(&project.join("image"), "v1");
    fs::create_dir(project.join("bound")).unwrap();
    for name in ["read", "unread"] {
        fs::write(project.join("bound").join(name), "bound\n").unwrap();
    }
    let text = "services: {app: {image: ./image, volumes: ['./bound:/bound']}}";
    compose_in(project, text).unwrap().schedule(Seed(1))
}

fn an_archive_has_what_was_read_of_images_and_bound_folders() {
    let [project, out, elsewhere] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let archive = out.path().join("run.tar.gz");
    let packed =
        pack(&plan_in(project.path()), None, &Program::default(), &Allowed::default(), &archive)
            .unwrap();
    let has = |end: &str| packed.files.iter().any(|(it, _)| it.to_string_lossy().ends_with(end));
    assert!(has("./image:/file") && has("/bound/read"), "{:?}", packed.files);
    assert!(!has("/hard") && !has("/unread"), "{:?}", packed.files);

    drop(project);
    let plan = Arc::new(unpack(&archive, elsewhere.path()).unwrap().plan);
    let replayed = plan.run(RunFor::Trace).unwrap();
    let names = "/state/deep /state/seed /bound/read /bound/unread";
    assert_eq!(output(&replayed), ["image", "image", "volume", "bound", names]);
    assert_eq!(replayed.trace_hash, packed.outcome.trace_hash);
    // The cache would have had this file.
    plan.run_until(WorldTime::from_nanos(u64::MAX), out.path()).unwrap();
    assert_eq!(out.path().join("app/volumes/state/deep").read_dir().unwrap().count(), 0);
}

fn strace_follows_a_service_from_its_start() {
    let project = tempfile::tempdir().unwrap();
    let lines = crate::strace::lines_of_plan(plan_in(project.path()), Some("app"));
    assert_eq!(lines[0].text, r#"execve("/script", ["/script"], ...) = 0"#);
    assert!(lines.iter().any(|line| line.text == r#"write(1, "volume\n", 7) = 7"#));
    assert_eq!(lines.last().unwrap().text, "+++ exited with 0 +++");
}

fn a_repro_names_its_image_by_digest_and_has_no_path_of_the_cache() {
    let project = tempfile::tempdir().unwrap();
    let plan = Arc::new(plan_in(project.path()));
    let outcome = plan.run(RunFor::Trace).unwrap();
    let recorded = outcome.recorded["files"].as_table().unwrap();
    assert_eq!(Vec::from_iter(recorded.keys()), ["./bound/read"]);

    TestImage::new().write(&project.path().join("image"), "v1");
    let text = plan.to_text(&Expected::new(None, outcome.trace_hash, &Program::default()));
    let replay = |text: &str| {
        Arc::new(repro::decode::<Plan>("repro.toml", text).unwrap().0)
            .run(RunFor::Verdict)
            .map_err(|error| error.to_string())
    };
    assert_eq!(replay(&text).unwrap().trace_hash, outcome.trace_hash);
    let digest = &text.split_once("sha256:").unwrap().1[..64];
    let error = replay(&text.replace(digest, &"0".repeat(64))).unwrap_err();
    assert!(error.starts_with("cannot find the image ./image with the ID"), "{error}");
}

fn a_stopped_run_leaves_its_volumes_and_what_it_wrote_to_bound_folders() {
    let [project, out] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    plan_in(project.path()).run_until(WorldTime::from_nanos(u64::MAX), out.path()).unwrap();
    let volumes = out.path().join("app/volumes");
    let texts = ["state/seed", "state/deep/unread", "bound/new", "bound/read"]
        .map(|name| fs::read_to_string(volumes.join(name)).unwrap_or_default());
    assert_eq!(texts, ["volume\nmore\n", "unread", "new\n", ""]);
    assert_eq!(volumes.join("state/deep/unread").metadata().unwrap().mode() & 0o7777, 0o755);
}

fn bound_files_have_the_same_inodes_in_each_copy_of_a_project() {
    let text = "services: {app: {command: stat -c %i /p /p/a /p/a/a /p/b, volumes: ['.:/p']}}";
    let copies = [(); 2].map(|()| folder_made_by("mkdir a; touch a/a b"));
    let [one, other] = copies.each_ref().map(|copy| output_in(copy.path(), text));
    assert_eq!(one, other);
    assert_eq!(BTreeSet::from_iter(one).len(), 4);
}

fn stalls_stacks_and_coverage_work_in_an_image() {
    let project = tempfile::tempdir().unwrap();
    TestImage::new()
        .host_program("/bin/true")
        .program("/usr/bin/search", compile("search", project.path()))
        .write(&project.path().join("image"), "v1");
    let cluster = |arguments: &str| {
        let text = format!(
            "services:
  app:
    image: ./image
    command: search {arguments}
    healthcheck: {{test: [CMD, /bin/true], interval: 100ms}}
x-quorate: {{length: 500ms, time_unit: 50ms, settle: 0s, faults: {{}}}}"
        );
        compose_in(project.path(), &text).unwrap()
    };
    let failure = search(&cluster("transfer"), 300, 2).0.expect("a run fails").failure;
    assert_eq!(failure.message.matches("transfer (search.c:").count(), 2, "{failure}");

    let (found, _, searches) = search(&cluster("transfer fixed"), 20, 2);
    assert!(found.is_none(), "{found:?}");
    // The health check's program is a tool, and has none.
    let [coverage] = searches.values().next().unwrap().coverage() else { panic!("{searches:?}") };
    let is_unreached = |name: &str| coverage.unreached.iter().any(|it| it == name);
    assert!(is_unreached("sell") && !is_unreached("transfer"));
    let [file] = &searches.values().next().unwrap().sources().files[..] else {
        panic!("{searches:?}")
    };
    assert!(file.coverage.functions.values().any(|it| *it == ("transfer".to_owned(), true)));
}
