//! How the images of a Compose file are built. Tests have no daemon, so a script plays the engine.

use std::process::Command;

use quorate_testing::{need_programs, require};

use crate::common::{Run, Workdir, finish};
use crate::prerequisites::need_ptrace;

/// It logs each build, and saves an image without files. With `COMPOSE`, the real Compose reads the
/// project, and logs what it would build.
const ENGINE: &str = r#"#!/bin/bash
case $1 in
compose)
    shift
    [[ " $* " != *' build '* ]] || exec >>log
    exec "${COMPOSE:-false}" "${@/#build/config}" ;;
build) echo "$5${WORD:+ with $WORD}" >>log ;;
image) printf '%064d\n' 7 ;;
save)
    echo '{"rootfs": {}}' >config.json
    echo '[{"Config": "config.json"}]' >manifest.json
    tar -c config.json manifest.json ;;
esac"#;

/// The images have no command, so quorate ends when it has built them.
fn build(folder: &Workdir, arguments: &str, compose: &str) -> Run {
    run_with(ENGINE, folder, arguments, compose)
}

fn run_with(engine: &str, folder: &Workdir, arguments: &str, compose: &str) -> Run {
    // If this process wrote it, the child of another test could still have it open.
    let mut write = Command::new("sh");
    write.args(["-c", "cat >engine; chmod +x engine"]).current_dir(folder.path());
    finish(&mut write, engine).expect_code(0);
    let mut command = folder.command(&format!("run {arguments}"));
    command
        .env("QUORATE_ENGINE", folder.join("engine"))
        .env("QUORATE_CACHE", folder.join("cache"))
        .env("DOCKER_HOST", format!("unix://{}", folder.join("no-daemon").display()))
        .env("COMPOSE", compose)
        .env_remove("QUORATE_IMAGES")
        .env_remove("WORD");
    finish(&mut command, "").expect_code(2)
}

#[test]
fn without_compose_images_are_built_after_their_bases_and_get_their_secrets() {
    require!(need_ptrace());
    require!(need_programs(&["bash", "tar"]));
    let text = "name: p
services:
  worker: {build: ., depends_on: [app]}
  app: {build: {additional_contexts: {below: 'service:libraries'}}}
  base: {build: {secrets: [word]}}
  libraries: {build: {additional_contexts: {below: 'service:base'}}}
secrets: {word: {environment: WORD}}";
    let folder = Workdir::with("compose.yaml", text);
    folder.write(".env", "WORD=tea");
    build(&folder, "compose.yaml", "");
    assert_eq!(folder.read("log"), "p-base with tea\np-libraries\np-app\np-worker\n");

    folder.write("compose.yaml", &text.replace("service:base", "service:app"));
    let run = build(&folder, "compose.yaml", "");
    assert!(run.stderr.contains("built from each other"), "{run}");
}

#[test]
fn compose_builds_the_same_project_unless_it_refuses_that() {
    require!(need_ptrace());
    require!(need_programs(&["bash", "tar", "docker-compose"]));
    let text = "name: p\nservices: {app: {build: {args: [WORD]}, profiles: [web]}}";
    let folder = Workdir::with("compose.yaml", text);
    folder.write("more.yaml", "services: {app: {build: {target: tested}}}");
    folder.write("host.yaml", "services: {mock: {command: 'true'}}");
    folder.write(".env", "WORD=tea");
    folder.write("other.env", "WORD=milk");
    for (arguments, expected) in [
        ("", "WORD: tea"),
        ("--env-file other.env", "WORD: milk"),
        ("more.yaml", "target: tested"),
        ("host.yaml", "p-app\n"),
    ] {
        folder.write("log", "");
        let run = build(
            &folder,
            format!("--profile web compose.yaml {arguments}").trim(),
            "docker-compose",
        );
        assert!(folder.read("log").contains(expected), "{}{run}", folder.read("log"));
    }
}

/// A tag is a file of `tags`, which has the image's command. A build takes that from the source.
const ENGINE_WITH_TAGS: &str = r#"#!/bin/bash
case $1 in
version) ;;
build) cp "${!#}/source" "tags/$5" ;;
image) id=$(sha256sum <"tags/$5") && cp "tags/$5" "sha256:${id:0:64}" && echo "${id:0:64}" ;;
save)
    echo "{\"rootfs\": {}, \"config\": {\"Cmd\": [\"$(cat "$2")\"], \"Env\": [\"PATH=$(cat "$2")\"]}}" >config.json
    echo '[{"Config": "config.json"}]' >manifest.json
    tar -c config.json manifest.json ;;
*) exit 1 ;;
esac"#;

/// The images lack their commands, so a campaign ends with the name of the old version's.
fn upgrade(present: Option<&str>, next_image: &str) -> (Run, Workdir) {
    let service = |image: &str, color: &str| {
        format!("services: {{app: {{image: '{image}', build: ., environment: [COLOR={color}]}}}}")
    };
    let folder = Workdir::with("compose.yaml", &service("notes:7", "red"));
    folder.write("next.yaml", &service(next_image, "green"));
    folder.write("source", "/todays-code");
    std::fs::create_dir(folder.join("tags")).expect("it is ours");
    if let Some(command) = present {
        folder.write("tags/notes:7", command);
    }
    let run = run_with(ENGINE_WITH_TAGS, &folder, "compose.yaml --upgrade-to next.yaml", "");
    (run, folder)
}

#[test]
fn an_upgrade_starts_from_the_present_image_and_moves_no_tag() {
    require!(need_ptrace());
    require!(need_programs(&["bash", "tar", "sha256sum"]));
    for next_image in ["notes:7", "notes:8"] {
        let (run, folder) = upgrade(Some("/released-code"), next_image);
        assert!(run.to_string().contains("/released-code"), "{run}");
        assert!(!run.stderr.contains("against itself"), "{run}");
        assert_eq!(folder.read("tags/notes:7"), "/released-code");
        assert!(!folder.join("tags/notes:8").exists());
    }
}

#[test]
fn an_upgrade_says_if_both_versions_have_the_same_code() {
    require!(need_ptrace());
    require!(need_programs(&["bash", "tar", "sha256sum"]));
    for (present, next_image, expected) in [
        (
            None,
            "notes:8",
            "notes:7 is not present, and building it gives the same image as notes:8",
        ),
        (None, "notes:7", "app is tested against itself: the old version is built from the source"),
        (Some("/todays-code"), "notes:7", "app is tested against itself: the old and the new"),
    ] {
        let (run, _) = upgrade(present, next_image);
        assert!(run.stderr.contains(expected), "{run}");
    }
}

#[test]
fn the_workload_of_an_upgrade_is_built_from_todays_source() {
    require!(need_ptrace());
    require!(need_programs(&["bash", "tar", "sha256sum"]));
    let project = |color: &str| {
        format!(
            "services:\n  app: {{command: sleep 999, init: true, environment: [COLOR={color}]}}\n  \
             tester: {{image: 'tester:1', build: ., scale: 0}}\n\
             x-quorate: {{length: 1s, clients: {{service: tester, command: check}}}}"
        )
    };
    let folder = Workdir::with("compose.yaml", &project("red"));
    folder.write("next.yaml", &project("green"));
    folder.write("source", "/todays-code");
    std::fs::create_dir(folder.join("tags")).expect("it is ours");
    folder.write("tags/tester:1", "/stale-code");
    let run = run_with(ENGINE_WITH_TAGS, &folder, "compose.yaml --upgrade-to next.yaml", "");
    assert!(run.stderr.contains("PATH, /todays-code"), "{run}");
    assert!(!run.stderr.contains("against itself"), "{run}");
}
