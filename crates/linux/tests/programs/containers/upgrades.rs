//! Upgrades and rollbacks, of Compose files and of cluster files.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::Program;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_run_core::archive::{Allowed, pack, unpack};
use quorate_run_core::{Cluster, ComposeFiles, ImageSources};
use quorate_testing::{need_programs, require};
use tempfile::TempDir;

use super::CALM;
use super::roots::with_tools;
use crate::search::search;

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        an_upgrade_keeps_only_the_volumes_and_goes_into_an_archive,
        an_upgrade_follows_dependencies_and_health_and_a_rollback_reverses_it,
        the_files_choose_whether_an_old_service_meets_the_new_migration,
        an_unchanged_job_runs_again_in_its_container_and_after_its_new_dependencies,
        recreating_stops_and_starts_in_the_order_of_compose,
        recreating_bears_faults_at_any_moment,
        an_upgrade_stops_a_renamed_service_before_its_successor_starts,
        clients_work_all_through_an_upgrade_and_meet_both_versions,
        an_upgrade_fails_if_its_job_does_or_a_service_stays_unhealthy,
        faults_interrupt_the_migration_of_an_upgrade,
        the_name_of_an_added_service_resolves_only_after_its_upgrade,
        a_saved_image_that_both_versions_use_instead_of_their_builds_is_named,
        a_service_with_other_labels_is_replaced,
        what_cannot_be_upgraded_is_refused,
        a_cluster_file_upgrades_its_image_node_by_node,
        a_cluster_file_can_ask_to_be_recreated,
    ]
}

/// Says when it starts and stops, and is healthy after three seconds.
const SERVE: &str = r#"trap 'echo "$1 stops"; exit' TERM
echo "$1 starts"; sleep 3; echo "$1 is up"; : >/tmp/up
sleep infinity & wait"#;

const AFTER_JOB: &str = "{condition: service_completed_successfully}";

fn service(label: &str, further: &str) -> String {
    format!(
        "{{command: sh serve {label}, healthcheck: {{test: test -e /tmp/up, interval: 1s, retries: 9}}, {further}}}"
    )
}

fn folder() -> TempDir {
    let folder = tempfile::tempdir().expect("there is room");
    fs::write(folder.path().join("serve"), SERVE).expect("it is ours");
    folder
}

fn upgrade_in(folder: &Path, old: &str, new: &str) -> Result<Cluster, String> {
    let settings = if old.contains("\nx-quorate:") { "" } else { CALM };
    let paths = ["compose.yaml", "next.yaml"].map(|name| [folder.join(name)]);
    fs::write(&paths[0][0], format!("services: {old}\n{settings}\nvolumes: {{data: }}"))
        .expect("it is ours");
    fs::write(&paths[1][0], format!("services: {new}\nvolumes: {{data: }}")).expect("it is ours");
    let [files, next] =
        paths.each_ref().map(|files| ComposeFiles { files, ..ComposeFiles::default() });
    Cluster::from_compose_with_upgrade(files, next, ImageSources::default())
        .map_err(|it| it.to_string())
}

/// What a run that passes prints, with commas between the lines.
fn output_of(cluster: &Cluster) -> String {
    let outcome = crate::run(cluster, 1).expect("it can run");
    let output = crate::output(&outcome).join(", ");
    assert_eq!(outcome.failure, None, "{output}");
    output
}

fn failure_of(old: &str, new: &str) -> Option<String> {
    let folder = folder();
    let cluster = upgrade_in(folder.path(), old, new).expect("the files are valid");
    crate::run(&cluster, 1).expect("it can run").failure.map(|it| it.message)
}

/// Writes the images `./v1` and `./v2`. Each leaves a mark in several folders, and lists all marks.
fn write_images(folder: &Path) {
    for version in ["v1", "v2"] {
        let script = format!(
            "#!/bin/sh\nfor at in $FOLDERS; do : >$at/{version}; echo $at/v*; done\necho up; exec sleep infinity"
        );
        with_tools()
            .file("/script", 0o755, &script)
            .file("/layer/empty", 0o644, "")
            .config(r#"{"Cmd": ["/script"], "Volumes": {"/anonymous": {}}}"#)
            .write(&folder.join(version), version);
    }
}

fn an_upgrade_keeps_only_the_volumes_and_goes_into_an_archive() {
    let [project, out, elsewhere] = [(); 3].map(|()| folder());
    write_images(project.path());
    // The new version binds the folder above that of the old one.
    let [old, new] = [("v1", "./a/b:/a/b"), ("v2", "./a:/a")].map(|(image, bind)| {
        format!("{{app: {{image: ./{image}, volumes: ['data:/named', '{bind}'], environment: [FOLDERS=/layer /named /anonymous /a/b]}}}}")
    });
    let cluster = upgrade_in(project.path(), &old, &new).unwrap();
    let output = output_of(&cluster);
    let kept = "/layer/v2, /named/v1 /named/v2, /anonymous/v1 /anonymous/v2, /a/b/v1 /a/b/v2, up";
    assert!(output.ends_with(&format!("up, {kept}")), "{output}");

    let archive = out.path().join("run.tar.gz");
    let packed =
        pack(&cluster.schedule(Seed(1)), None, &Program::default(), &Allowed::default(), &archive)
            .unwrap();
    assert!(packed.files.iter().any(|(path, _)| path == Path::new("./v2:/script")));
    drop(project);
    let plan = Arc::new(unpack(&archive, elsewhere.path()).unwrap().plan);
    assert_eq!(plan.run(RunFor::Verdict).unwrap().trace_hash, packed.outcome.trace_hash);
}

fn an_upgrade_follows_dependencies_and_health_and_a_rollback_reverses_it() {
    let api =
        "deploy: {replicas: 2}, depends_on: {job: {condition: service_completed_successfully}}";
    let old = format!(
        "{{api: {}, db: {}, dropped: {}, job: {{command: echo job1}}, same: {{command: echo once}}}}",
        service("api1", api),
        service("db", ""),
        service("dropped", ""),
    );
    let new = format!(
        "{{api: {}, added: {}, job: {{command: echo job2, depends_on: [added]}},
          db: {{extends: {{file: compose.yaml, service: db}}}}, same: {{command: echo once}}}}",
        service("api2", api),
        service("added", "depends_on: {db: {condition: service_healthy}}"),
    );
    let folder = folder();
    let mut cluster = upgrade_in(folder.path(), &old, &new).unwrap();
    cluster.add_rollback().unwrap();
    let output = output_of(&cluster);
    // This job depends on nothing, so it runs again at any point of the upgrade.
    assert_eq!(output.matches("once, ").count(), 2, "{output}");
    let output = output.replace("once, ", "");
    let (start, rest) = output.split_once("added starts, ").unwrap();
    assert!(!start.contains("stops") && start.matches("is up").count() == 4, "{output}");
    let forth = "api1 stops, api2 starts, api2 is up, ".repeat(2);
    let back = "api2 stops, api1 starts, api1 is up, ".repeat(2);
    let turn = "dropped stops, dropped starts, dropped is up";
    assert_eq!(rest, format!("added is up, job2, {forth}{turn}, {back}added stops"));
}

fn the_files_choose_whether_an_old_service_meets_the_new_migration() {
    let recreated = "api1 stops, job2, api2 starts";
    let rolled = "job2, api1 stops, api2 starts";
    for (deploy, setting, expected) in [
        ("{}", "", recreated),
        ("{update_config: {parallelism: 1}}", "", rolled),
        ("{replicas: 2}", "", rolled),
        ("{}", "upgrade_strategy: rolling", rolled),
        ("{replicas: 2}", "upgrade_strategy: recreate", recreated),
    ] {
        let keys = format!("deploy: {deploy}, depends_on: {{job: {AFTER_JOB}}}");
        let [old, new] = [1, 2].map(|version| {
            let api = service(&format!("api{version}"), &keys);
            format!("{{api: {api}, job: {{command: echo job{version}}}}}")
        });
        let new = format!("{new}\nx-quorate: {{{setting}}}");
        let folder = folder();
        let output = output_of(&upgrade_in(folder.path(), &old, &new).unwrap());
        assert!(output.contains(expected), "{deploy} {setting}: {output}");
    }
}

fn an_unchanged_job_runs_again_in_its_container_and_after_its_new_dependencies() {
    let job = "command: [sh, -c, 'echo x >>/tmp/runs; echo seed $$(wc -l </tmp/runs)']";
    let old = format!("{{seed: {{{job}}}}}");
    for strategy in ["recreate", "rolling"] {
        let new = format!(
            "{{seed: {{{job}, depends_on: {{schema: {AFTER_JOB}}}}},
              schema: {{command: [sh, -c, 'sleep 2; echo schema']}}}}
x-quorate: {{upgrade_strategy: {strategy}}}"
        );
        let folder = folder();
        let output = output_of(&upgrade_in(folder.path(), &old, &new).unwrap());
        assert_eq!(output, "seed 1, schema, seed 2", "{strategy}");
    }
    let old = "{once: {command: mkdir /tmp/keys}, app: {command: sleep 1}}";
    let message = failure_of(old, &old.replace("sleep 1", "sleep 2")).unwrap();
    for part in ["File exists", "once: the same in both versions, started again from "] {
        assert!(message.contains(part), "{message}");
    }
}

/// `web` reaches the job only through a service that keeps running.
fn recreating_stops_and_starts_in_the_order_of_compose() {
    let [old, new] = [1, 2].map(|version| {
        let follows = "depends_on: {db: {condition: service_healthy, restart: true}}";
        format!(
            "{{db: {}, pool: {}, api: {}, cache: {}, web: {},
              job: {{command: [sh, -c, 'sleep 9; echo job'], depends_on: [api]}}}}",
            service(&format!("db{version}"), ""),
            service("pool", follows),
            service(&format!("api{version}"), "depends_on: [db, pool]"),
            service("cache", &format!("depends_on: {{job: {AFTER_JOB}}}")),
            service(&format!("web{version}"), "depends_on: [cache]"),
        )
    });
    let folder = folder();
    let mut cluster = upgrade_in(folder.path(), &old, &new).unwrap();
    cluster.add_rollback().unwrap();
    let output = output_of(&cluster);
    let mut lines = Vec::from_iter(output.split(", ").skip_while(|it| !it.ends_with("stops")));
    lines.retain(|it| !it.ends_with("is up") && !["web1 stops", "web2 stops"].contains(it));
    let step = |from, to| {
        format!(
            "pool stops, db{from} stops, api{from} stops, \
             db{to} starts, pool starts, api{to} starts, job, web{to} starts"
        )
    };
    assert_eq!(lines.join(", "), format!("{}, {}", step(1, 2), step(2, 1)));
}

fn recreating_bears_faults_at_any_moment() {
    let [old, new] = [1, 2].map(|version| {
        let slow = |keys| format!("{{command: sleep infinity {version}, stop_grace_period: 1s, {keys}}}");
        format!(
            "{{db: {}, api: {}, job: {{command: sleep 1, depends_on: [db]}},
              pool: {{command: sleep infinity, init: true, links: [db], pre_stop: [{{command: sleep 1}}]}}}}",
            slow("volumes: ['data:/data']".to_owned()),
            slow(format!("depends_on: {{db: {{condition: service_started}}, job: {AFTER_JOB}}}")),
        )
    });
    let old = format!("{old}\nx-quorate: {{length: 10s, settle: 1s, leave_out: [stall]}}");
    let folder = folder();
    let mut cluster = upgrade_in(folder.path(), &old, &new).unwrap();
    cluster.add_rollback().unwrap();
    let (found, report, _) = search(&cluster, 30, 1);
    assert!(found.is_none(), "{:?}", report.failures);
    let total = report.total();
    assert_eq!(total.runs_with["upgrade_done"], total.seeds);
    assert!(total.runs_with["crash"] > 0 && total.runs_with["rollback_done"] > 0);
}

fn an_upgrade_stops_a_renamed_service_before_its_successor_starts() {
    let [old, new] = ["db", "store"]
        .map(|name| format!("{{{name}: {}}}", service(name, "volumes: ['data:/data']")));
    let folder = folder();
    let output = output_of(&upgrade_in(folder.path(), &old, &new).unwrap());
    assert_eq!(output, "db starts, db is up, db stops, store starts, store is up");
}

/// The replicas ignore their stop signal, so the upgrade takes twenty times the `length`.
fn clients_work_all_through_an_upgrade_and_meet_both_versions() {
    let [old, new] = ["old", "new"].map(|version| {
        format!(
            "{{app: {{command: [sh, -c, 'echo {version} >/data/$$HOSTNAME; exec sleep infinity'],
              deploy: {{replicas: 2}}, volumes: ['data:/data']}}}}"
        )
    });
    let settings = "x-quorate: {length: 1s, settle: 1s, clients: {count: 1, service: app,
        command: '(while sleep 1; do echo $$(cat /data/*).; done) & read finish; kill $$!'}}";
    let folder = folder();
    let output =
        output_of(&upgrade_in(folder.path(), &format!("{old}\n{settings}"), &new).unwrap());
    let mut seen = Vec::from_iter(output.split(", "));
    seen.dedup();
    assert_eq!(seen, ["old old.", "old old new.", "old old new new."]);
}

fn an_upgrade_fails_if_its_job_does_or_a_service_stays_unhealthy() {
    let app = service("app", "");
    let old = format!("{{app: {app}}}");
    let with_job = |command| format!("{{app: {app}, job: {{command: '{command}'}}}}");
    assert_eq!(failure_of(&old, &with_job("true")), None);
    let message = failure_of(&old, &with_job("false")).unwrap();
    for part in ["job has ended with exit code 1", "job: none, from ", "app: the same in both"] {
        assert!(message.contains(part), "{message}");
    }
    let message = failure_of(&old, &old.replace("sh serve app", "sleep infinity")).unwrap();
    assert!(message.contains("the upgrade had not ended: app has not become healthy"), "{message}");
}

/// The faulty migration takes an empty file for a finished one.
fn faults_interrupt_the_migration_of_an_upgrade() {
    let app = "app: {command: sleep infinity, init: true, volumes: ['data:/data']}";
    let old = format!(
        "{{{app}}}\nx-quorate: {{length: 1s, settle: 1s, leave_out: [power_loss, stall],
          clients: {{service: app}}, check: test -s /data/new}}"
    );
    let folder = folder();
    for (test, is_faulty) in [("-e", true), ("-s", false)] {
        let new = format!(
            "{{{app}, job: {{command: [sh, -c, 'test {test} /data/new || echo rows >/data/new'],
              volumes: ['data:/data'], x-quorate: {{job: true}}}}}}"
        );
        let (found, report, _) = search(&upgrade_in(folder.path(), &old, &new).unwrap(), 20, 1);
        assert_eq!(found.is_some(), is_faulty, "{:?}", report.failures);
        assert_eq!(report.total().runs_with["upgrade_done"], report.total().seeds);
    }
}

fn the_name_of_an_added_service_resolves_only_after_its_upgrade() {
    require!(need_programs(&["getent"]));
    let old = "{job: {command: [sh, -c, 'sleep 1; ! getent hosts db']}}";
    let new = format!(
        "{{job: {{command: getent hosts db, depends_on: [db]}}, db: {}}}",
        service("db", "")
    );
    assert_eq!(failure_of(old, &new), None);
}

fn a_saved_image_that_both_versions_use_instead_of_their_builds_is_named() {
    let folder = folder();
    write_images(folder.path());
    let [old, new] = ["red", "green"].map(|color| {
        format!("{{app: {{image: 'v1:v1', build: ., environment: [COLOR={color}]}}}}")
    });
    let old = format!("{old}\nx-quorate: {{images: ./v1}}");
    let cluster = upgrade_in(folder.path(), &old, &new).unwrap();
    let warning = &cluster.warnings()[0].what;
    assert!(warning.starts_with("the code of app is tested against itself"), "{warning}");
}

fn what_cannot_be_upgraded_is_refused() {
    let folder = folder();
    let old = "{app: {command: sleep 1}}";
    for (new, expected) in [
        (old, "next.yaml:1:1: nothing would be upgraded"),
        ("{app: {command: sleep 1, network_mode: none}}", "cannot take app away from its address"),
        ("{app: {image: ./missing}}", "next.yaml:1:"),
    ] {
        let error = upgrade_in(folder.path(), old, new).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    for (table, expected) in [
        ("command = 'sleep 1'", "this upgrade changes nothing"),
        ("command = 'sleep {adress}'", "no placeholder 'adress'"),
        ("image = 'app:2'", "the old version has no image"),
    ] {
        let text = format!("[nodes]\ncommand = 'sleep 1'\n[nodes.upgrade]\n{table}");
        let error = Cluster::from_text(Path::new("cluster.toml"), &text).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

fn a_cluster_file_upgrades_its_image_node_by_node() {
    let folder = folder();
    write_images(folder.path());
    for command in ["", "command = '/script'"] {
        let text = format!(
            "[nodes]\ncount = 2\nimage = './v1'\nready = 'up'\n{command}
            environment.FOLDERS = '/layer {{data}}'\nupgrade.image = './v2'"
        );
        let output =
            output_of(&Cluster::from_text(&folder.path().join("cluster.toml"), &text).unwrap());
        let step = ", /layer/v2, /quorate/data/v1 /quorate/data/v2, up";
        assert!(output.ends_with(&step.repeat(2)), "{output}");
    }
}

fn a_cluster_file_can_ask_to_be_recreated() {
    let folder = folder();
    for (setting, expected) in [
        ("", "old stops, new starts, new is up, old stops"),
        ("upgrade_strategy = 'recreate'", "old stops, old stops, new starts, new starts"),
    ] {
        let text = format!(
            "{setting}\n[nodes]\ncount = 2\nready = 'is up'\ncommand = 'exec sh serve old'
            upgrade.command = 'exec sh serve new'"
        );
        let output =
            output_of(&Cluster::from_text(&folder.path().join("cluster.toml"), &text).unwrap());
        assert!(output.contains(expected), "{output}");
    }
}

fn a_service_with_other_labels_is_replaced() {
    let folder = folder();
    let version =
        |label: u32| format!("{{app: {}}}", service("app", &format!("labels: [v={label}]")));
    let output = output_of(&upgrade_in(folder.path(), &version(1), &version(2)).unwrap());
    assert!(output.contains("app stops, app starts"), "{output}");
}
