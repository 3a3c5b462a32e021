//! What quorate asks of an engine, whose part a script plays.

use std::process::Command;

use quorate_image::{Build, Finder, PullPolicy, Request, TagPolicy};

use crate::project::{Project, assert_refused, text};

const WITHOUT_DAEMON: &str = "echo 'no daemon runs' >&2; exit 1";
/// As with containerd's store, its ID is not the digest of the configuration.
const WORKING: &str = r#"case $1 in
    image) test -e present && printf 'a warning\n"%064d"\n' 7;;
    pull) touch present;;
    build) cat >input; touch present;;
    save) cat saved;;
esac"#;

fn with_engines(scripts: &[&str]) -> Project {
    let mut project = Project::new();
    std::fs::write(project.path("saved"), project.docker_archive("app", "saved")).unwrap();
    for (number, script) in scripts.iter().enumerate() {
        let path = project.path(&format!("engine{number}")).display().to_string();
        let script = format!("#!/bin/sh\ncd \"${{0%/*}}\"; echo \"$*\" >>log\n{script}");
        // If this process wrote it, the child of another test could still have it open.
        let write = r#"printf %s "$1" >"$0"; chmod +x "$0""#;
        assert!(Command::new("sh").args(["-c", write, &path, &script]).status().unwrap().success());
        project.settings.engines.push(path);
    }
    project
}

fn calls(project: &Project, verb: &str) -> Vec<String> {
    let log = std::fs::read_to_string(project.path("log")).unwrap();
    log.lines().filter(|it| it.starts_with(verb)).map(str::to_owned).collect()
}

#[test]
fn the_engine_that_works_pulls_and_saves_an_image_once() {
    let project = with_engines(&[WITHOUT_DAEMON, WORKING]);
    for _ in 0..2 {
        assert_eq!(project.mark_of("registry.invalid/app"), "saved");
    }
    assert_eq!(
        calls(&project, "pull"),
        ["pull --platform linux/amd64 registry.invalid/app:latest"]
    );
    assert_eq!(calls(&project, "save").len(), 1);
    let other = project.ask(|it| it.find_again("app", &"1".repeat(64)));
    assert_refused(other, "engine1 has another image of that name");
}

#[test]
fn the_policy_decides_whether_an_image_is_pulled() {
    let project = with_engines(&[WORKING]);
    let find =
        |pull| project.ask(|it| it.find(&Request { reference: "app".into(), build: None, pull }));
    assert_refused(find(PullPolicy::Never), "forbids a pull");
    for (policy, pulls) in
        [(PullPolicy::Missing, 1), (PullPolicy::Always, 2), (PullPolicy::Never, 2)]
    {
        find(policy).unwrap();
        assert_eq!(calls(&project, "pull").len(), pulls);
    }
}

#[test]
fn each_start_builds_once() {
    let project = with_engines(&[WORKING]);
    let build = Build {
        context: "web".into(),
        dockerfile_inline: Some("FROM scratch".into()),
        target: Some("t".into()),
        arguments: [("A".into(), "b".into())].into(),
        ..Build::default()
    };
    let request = Request { reference: "app".into(), build: Some(build), ..Request::default() };
    for _ in 0..2 {
        let found = project.ask(|it| it.find(&request).and(it.find(&request))).unwrap();
        assert_eq!(text(&found.image, "mark"), "saved");
    }
    let call = "build --platform linux/amd64 --tag app --file - --target t --build-arg A=b -- web";
    assert_eq!(calls(&project, "build"), [call; 2]);
    assert_eq!(std::fs::read(project.path("input")).unwrap(), b"FROM scratch");
}

/// It has an image for each file whose name ends in `.tag`, and its registry has `published`.
const WITH_TAGS: &str = r#"case $1 in
    image) test -e "${5##*/}.tag" && printf '%064d\n' 7;;
    pull) test "${4##*/}" = published:latest && touch published:latest.tag;;
    build) touch "$5.tag";;
    save) cat saved;;
esac"#;

fn built(reference: &str, dockerfile: &str, options: &[&str]) -> Request {
    let build = Build {
        context: ".".into(),
        dockerfile_inline: Some(dockerfile.into()),
        options: options.iter().map(|it| (*it).to_owned()).collect(),
        ..Build::default()
    };
    Request { reference: reference.into(), build: Some(build), ..Request::default() }
}

/// Returns which of the images were built.
fn find_all(project: &Project, tags: TagPolicy, requests: &[Request]) -> Vec<bool> {
    let finder = Finder::with_settings(project.path(""), project.settings.clone(), &|_| {});
    let finder = finder.with_tag_policy(tags);
    let find = |request: &Request| {
        finder.find(request).unwrap();
        finder.has_built_privately(&request.reference)
    };
    requests.iter().map(find).collect()
}

#[test]
fn an_image_is_reused_if_it_is_present_or_can_be_pulled() {
    let project = with_engines(&[WITH_TAGS]);
    std::fs::write(project.path("app:1.tag"), "").unwrap();
    let requests = ["app:1", "published", "app:0"].map(|name| built(name, "FROM scratch", &[]));
    assert_eq!(find_all(&project, TagPolicy::Reuse, &requests), [false, false, true]);
    assert_eq!(calls(&project, "build").len(), 1);
    assert!(!project.path("app:0.tag").exists());
}

#[test]
fn private_builds_move_no_tag_and_start_from_each_other() {
    let project = with_engines(&[WITH_TAGS]);
    for name in ["base:2", "published"] {
        std::fs::write(project.path(&format!("{name}.tag")), "").unwrap();
    }
    let requests = [
        built("base:2", "FROM scratch", &["--tag=stable", "--pull"]),
        built("by-from", "ARG V=2\nFROM base:$V", &[]),
        built("by-context", "FROM below", &["--build-context=below=docker-image://stable"]),
        Request { reference: "by-from".into(), ..Request::default() },
        Request { reference: "published".into(), build: None, pull: PullPolicy::Always },
    ];
    for _ in 0..2 {
        assert_eq!(find_all(&project, TagPolicy::Keep, &requests), [true, true, true, true, false]);
    }
    assert_eq!(calls(&project, "pull"), [""; 0]);
    let builds = calls(&project, "build");
    assert_eq!(builds[..3], builds[3..]);
    let tags = Vec::from_iter(builds.iter().flat_map(|call| call.split(' ').nth(4)));
    assert!(tags.iter().all(|tag| tag.starts_with("quorate-upgrade:")), "{tags:?}");
    let options = builds[..3].iter().map(|call| call.split_once("--file - ").unwrap().1);
    let on_base = |name| format!("--build-context={name}=docker-image://{} -- .", tags[0]);
    assert_eq!(Vec::from_iter(options), ["-- .", &on_base("base:2"), &on_base("below")]);
}

#[test]
fn the_error_says_what_was_tried() {
    let mut project = with_engines(&[WITHOUT_DAEMON, "echo denied >&2; test $1 = version"]);
    project.settings.engines.push(project.path("absent").display().to_string());
    let expected = "name that with --images
  --images, x-quorate.images and QUORATE_IMAGES list no image
  'engine0 version' has failed
    no daemon runs
  absent is not installed
  'engine1 pull' has failed
    denied";
    assert_refused(project.find("app"), expected);
    let request =
        Request { reference: "app".into(), build: Some(Build::default()), ..Request::default() };
    assert_refused(
        project.ask(|it| it.find(&request)),
        "cannot build the image app: 'engine1 build'",
    );
}
