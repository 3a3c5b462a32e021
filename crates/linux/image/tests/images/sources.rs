//! Layouts and archives, and the names by which their images are found.

use std::path::Path;
use std::time::Duration;

use quorate_image::HealthCheck;
use quorate_image::testing::{write_blob, write_index};
use serde_json::{Value, json};

use crate::project::{Project, assert_refused, gzip, marked, tar, text, zstd};

fn manifest(project: &Project, architecture: &str, mark: &str) -> Value {
    project.manifest(architecture, &tar(marked(mark)), &tar(marked(mark)))
}

#[test]
fn a_path_names_an_image_of_a_layout_or_its_tar() {
    let project = Project::new();
    write_index(
        &project.path("image"),
        &["v1", "v2"].map(|it| (it, manifest(&project, "amd64", it))),
    );
    let mut archive = tar::Builder::new(Vec::new());
    archive.append_dir_all(".", project.path("image")).unwrap();
    std::fs::write(project.path("a:b.tar"), archive.into_inner().unwrap()).unwrap();
    for reference in ["a:b.tar:v2", "oci-archive:a:b.tar:v2", "./image:v2", "oci:image:v2"] {
        assert_eq!(project.mark_of(reference), "v2");
    }
    assert_refused(
        project.find("./image"),
        "several images; name one of these after a colon: v1, v2",
    );
    assert_refused(project.find("./image:v3"), "has no image v3");
    assert_refused(project.find("./other:v1"), "there is no file other;");
}

#[test]
fn archives_of_docker_are_read_in_any_compression_and_again_when_they_change() {
    let project = Project::new();
    for (mark, compress) in
        [("plain", <[u8]>::to_vec as fn(&[u8]) -> _), ("gz", gzip), ("zst", zstd)]
    {
        std::fs::write(project.path("app.tar"), compress(&project.docker_archive("a:1", mark)))
            .unwrap();
        assert_eq!(project.mark_of("app.tar"), mark);
        assert_eq!(project.mark_of("docker-archive:app.tar:a:1"), mark);
    }
}

#[test]
fn a_nested_index_gives_its_image_for_amd64() {
    let mut project = Project::new();
    let layout = project.path("image");
    let arm = manifest(&project, "arm64", "arm");
    let mut attestation = manifest(&project, "amd64", "attestation");
    attestation["platform"] = json!({"os": "unknown", "architecture": "unknown"});
    let absent = write_blob(&project.path("elsewhere"), "manifest.v1+json", "{}");
    let index =
        json!({"manifests": [arm, attestation, absent, manifest(&project, "amd64", "amd")]});
    let index = write_blob(&layout, "index.v1+json", index.to_string());
    let pinned = format!("app:1@{}", index["digest"].as_str().unwrap());
    write_index(&layout, &[("all", index), ("arm", arm)]);
    assert_eq!(project.mark_of("./image:all"), "amd");
    assert_refused(project.find("./image:arm"), "is for linux/arm64");
    project.settings.paths.push(layout);
    assert_eq!(project.mark_of(&pinned), "amd");
}

#[test]
fn listed_images_are_found_by_their_normalised_names() {
    let mut project = Project::new();
    project.settings.paths.push("all".into());
    marked("postgres").write(&project.path("all/postgres"), "15");
    marked("own").write(&project.path("all/x"), "registry.invalid:5000/team/app:2");
    std::fs::write(
        project.path("all/y.tar"),
        project.docker_archive("localhost/web:latest", "web"),
    )
    .unwrap();
    std::fs::write(project.path("all/backup.tar"), "no image").unwrap();
    assert_eq!(project.mark_of("postgres:15"), "postgres");
    assert_eq!(project.mark_of("library/postgres:15"), "postgres");
    assert_eq!(project.mark_of("registry.invalid:5000/team/app:2"), "own");
    assert_eq!(project.mark_of("web"), "web");
    let pinned = format!("postgres:15@sha256:{}", "0".repeat(64));
    for other in ["postgres", "team/postgres:15", "team/app:2", &pinned] {
        assert_refused(
            project.find(other),
            "the listed images are localhost/web:latest, postgres:15",
        );
    }
    for invalid in ["", "--help", "App", "a b", "a:", "a@sha256:../x"] {
        assert_refused(project.find(invalid), "is not a valid image name");
    }
}

#[test]
fn what_is_no_whole_image_is_refused() {
    let project = Project::new();
    let with_manifest = |text: &str| tar(marked("").file("manifest.json", 0o644, text));
    for (bytes, words) in [
        (b"text".to_vec(), "no whole tar archive"),
        (b"\xfd7zXZ\0".to_vec(), "compressed with xz"),
        (tar(marked("")), "neither index.json nor manifest.json"),
        (project.docker_archive("a", "")[..2000].to_vec(), "cut short"),
        (with_manifest("[]"), "no whole image"),
        (with_manifest("[{"), "manifest.json: "),
        (with_manifest(r#"[{"Config": "../x"}]"#), "leads out"),
    ] {
        let project = Project::new();
        std::fs::write(project.path("a.tar"), bytes).unwrap();
        assert_refused(project.find("a.tar"), words);
    }
    let id = project.unpack(marked("")).unwrap().digest.replace(':', "/");
    std::fs::write(project.path("image/blobs").join(id), "{}").unwrap();
    assert_refused(project.find("./image"), "do not have the digest");
}

#[test]
fn an_incomplete_image_matters_only_if_it_is_wanted() {
    let mut project = Project::new();
    let layout = project.path("image");
    let absent = write_blob(&project.path("elsewhere"), "config.v1+json", "{}");
    let partial = write_blob(&layout, "manifest.v1+json", json!({"config": absent}).to_string());
    let whole = manifest(&project, "amd64", "whole");
    write_index(&layout, &[("partial:latest", partial), ("whole:1", whole)]);
    let of_docker = json!([{"Config": "blobs/gone", "RepoTags": ["listed:1"]}]);
    std::fs::write(layout.join("manifest.json"), of_docker.to_string()).unwrap();
    project.settings.paths.push("image".into());

    assert_eq!(project.mark_of("whole:1"), "whole");
    for reference in ["partial", "listed:1", "./image", "./image:listed:1"] {
        assert_refused(project.find(reference), "it lacks blobs/");
        assert_refused(project.find(reference), "pull or build it again");
    }
    marked("later").write(&project.path("later"), "listed:1");
    project.settings.paths.push("later".into());
    assert_eq!(project.mark_of("listed:1"), "later");
}

#[test]
fn an_image_with_a_digest_has_to_be_saved_under_a_tag() {
    let pinned = format!("app:1@sha256:{}", "0".repeat(64));
    assert_refused(Project::new().find(&pinned), &format!("'docker tag {pinned} app:1'"));
}

#[test]
fn an_image_is_found_again_only_by_its_digest() {
    let mut project = Project::new();
    project.settings.paths.push("image".into());
    let old = project.unpack(marked("old")).unwrap();
    let new = project.unpack(marked("new")).unwrap();
    let again = |digest: &str| project.ask(|it| it.find_again("./image", digest));
    assert_eq!(text(&again(&old.digest).unwrap(), "mark"), "old");
    std::fs::remove_dir_all(project.path("cache")).unwrap();
    assert_eq!(text(&again(&new.digest).unwrap(), "mark"), "new");
    assert_refused(again(&old.digest), "image has only other images");
    assert_refused(again("sha256:../.."), "not a SHA-256 digest");
}

#[test]
fn the_configuration_has_dockers_extensions_and_no_empty_values() {
    let config = r#"{"Entrypoint": null, "Cmd": ["a"], "Env": ["A=1", "A=b=c"], "User": "",
        "WorkingDir": "app", "Volumes": {"/data/": {}}, "ExposedPorts": {"80": {}, "53/udp": {}},
        "Healthcheck": {"Test": ["NONE"], "Interval": 2000000000, "Timeout": 0}}"#;
    let config = &Project::new().unpack(marked("").config(config)).unwrap().config;
    assert_eq!(config.command, ["a"]);
    assert_eq!(config.environment["A"], "b=c");
    assert_eq!(config.user, None);
    assert_eq!(config.working_directory, Some("/app".into()));
    assert_eq!(config.volumes, [Path::new("/data")]);
    assert_eq!(config.exposed_ports, ["53/udp", "80/tcp"]);
    assert_eq!(config.shell, ["/bin/sh", "-c"]);
    let interval = Some(Duration::from_secs(2));
    let check = HealthCheck { test: vec!["NONE".into()], interval, ..HealthCheck::default() };
    assert_eq!(config.health_check, Some(check));
}
