//! What puts load on services, and what a container's commands begin with.

use std::path::Path;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{Shrink as _, Subject as _};
use quorate_image::testing::TestImage;
use quorate_run_core::Cluster;

use super::{assert_fails, compose_in, output_in, output_of, run_in};

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        templates_in_an_image_run_in_its_container_after_the_setup,
        drivers_go_on_after_their_container_has_crashed,
        clients_can_be_containers_of_a_service,
        a_check_of_a_compose_file_runs_on_a_client,
        a_service_overrides_its_image_as_in_docker,
        a_group_of_a_cluster_file_names_an_image,
        only_named_faults_kill_a_stock_server_amid_its_start,
        a_built_service_starts_after_the_stock_servers,
        a_load_that_has_completed_the_setup_may_end,
        applications_get_only_the_milder_faults,
    ]
}

fn shell_image() -> TestImage {
    TestImage::new().host_program("/bin/sh").host_program("/bin/sleep")
}

fn write_harness(folder: &Path, check: &str) {
    let template = "/opt/antithesis/test/v1/main";
    let setup = r#"sleep 30; echo set up >/state
        echo '{"antithesis_setup":{"status":"complete"}}' >>$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"#;
    shell_image()
        .file("/start", 0o755, format!("#!/bin/sh\n{setup}\nexec sleep 9999"))
        .file(format!("{template}/first_read"), 0o755, "#!/bin/sh\nread line </state && echo $line")
        .file(format!("{template}/parallel_driver_a"), 0o755, "#!/bin/sh\necho $WORD; sleep 1")
        .file(format!("{template}/finally_check"), 0o755, format!("#!/bin/sh\n{check}"))
        .config(r#"{"Cmd": ["/start"], "Env": ["WORD=driver"]}"#)
        .write(&folder.join("image"), "v1");
}

fn templates_in_an_image_run_in_its_container_after_the_setup() {
    let folder = tempfile::tempdir().unwrap();
    write_harness(folder.path(), "echo wrong sum; exit 1");
    let text = "services: {load: {image: ./image}, store: {command: sleep 999}}";
    let outcome = run_in(folder.path(), text);
    let mut output = crate::output(&outcome);
    output.dedup();
    assert_eq!(output, ["set up", "driver", "wrong sum"]);
    assert!(outcome.failure.unwrap().message.contains("finally_check` on load has ended"));
}

fn drivers_go_on_after_their_container_has_crashed() {
    let folder = tempfile::tempdir().unwrap();
    write_harness(folder.path(), "true");
    let output = output_in(
        folder.path(),
        "services: {load: {image: ./image}}
x-quorate: {length: 20s, triggered: [{fault: crash, on: 'output:driver', lasts: 1s}]}",
    );
    assert!(output.len() > 8, "{output:?}");
}

fn clients_can_be_containers_of_a_service() {
    let output = output_of(
        r#"services:
  app:
    command: sh -c 'echo stored >/shared/file; exec sleep 999'
    user: "12"
    environment: {WORD: "{id}"}
    volumes: [shared:/shared]
volumes: {shared: {}}
x-quorate:
  faults: {}
  clients: {service: app, count: 1, command: "echo {name} $$(id -u) $$WORD $$(cat /shared/file)"}"#,
    );
    assert_eq!(output, ["c0 12 {id} stored"]);
}

fn a_check_of_a_compose_file_runs_on_a_client() {
    assert_fails(
        "services: {app: {command: sleep 999}}\nx-quorate: {check: 'echo on {name}; false'}",
        &["`check` has ended with exit code 1", "on c0"],
    );
}

fn write_configured_image(folder: &Path) {
    shell_image()
        .file("/show", 0o755, "#!/bin/sh\necho $0 $* $A $HOME $PWD")
        .link("/other", "show")
        .file("/etc/passwd", 0o644, "root:x:0:0::/root:\napp:x:70:70::/home/app:\n")
        .config(r#"{"Entrypoint": ["/show"], "Cmd": ["cmd"], "Env": ["A=a"], "User": "app", "WorkingDir": "/etc"}"#)
        .write(&folder.join("image"), "v1");
}

fn a_service_overrides_its_image_as_in_docker() {
    let folder = tempfile::tempdir().unwrap();
    write_configured_image(folder.path());
    for (keys, expected) in [
        ("", "/show cmd a /home/app /etc"),
        ("command: '{id}', environment: {A: b}", "/show {id} b /home/app /etc"),
        ("entrypoint: /other, user: root", "/other a /root /etc"),
        ("entrypoint: [], command: /other x, user: '5', working_dir: /new", "/other x a / /new"),
    ] {
        let text = format!("services: {{app: {{image: ./image, {keys}}}}}");
        assert_eq!(output_in(folder.path(), &text), [expected]);
    }
}

fn a_group_of_a_cluster_file_names_an_image() {
    let folder = tempfile::tempdir().unwrap();
    write_configured_image(folder.path());
    let text = "faults = {}
        group.plain = { image = './image', environment.A = '{name}' }
        group.own = { image = './image', command = 'sleep 1; /show {name}; sleep 999', ready = 'own' }";
    let cluster = Cluster::from_text(&folder.path().join("cluster.toml"), text).unwrap();
    let outcome = crate::run(&cluster, 1).unwrap();
    assert_eq!(outcome.failure, None);
    let expected = ["/show cmd plain /home/app /etc", "/show own a /home/app /etc"];
    assert_eq!(crate::output(&outcome), expected);
}

fn only_named_faults_kill_a_stock_server_amid_its_start() {
    let folder = tempfile::tempdir().unwrap();
    let start = "#!/bin/sh
        [ ! -e /lock ] || [ -s /lock ] || exit 1
        : >/lock; sleep 2; echo 1 >/lock
        exec /server @listener $1 9999 tcp";
    TestImage::new().file("/start", 0o755, start).write(&folder.path().join("image"), "v1");
    // This executable is too large to be packed quickly.
    let server = format!("{}:/server:ro", std::env::current_exe().unwrap().display());
    let volumes = [&server, "/bin:/bin:ro", "/lib:/lib:ro", "/lib64:/lib64:ro", "/usr:/usr:ro"];
    let fails = |port: u16, settings: &str| {
        let text = format!(
            "services: {{db: {{image: ./image, command: /start {port}, volumes: {volumes:?}}}}}
x-quorate: {{settle: 1s, {settings}}}"
        );
        let cluster = compose_in(folder.path(), &text).unwrap();
        (1..=6).any(|seed| crate::run(&cluster, seed).unwrap().failure.is_some())
    };
    assert!(!fails(5432, "leave_out: [stall, restart, pause]"));
    assert!(fails(80, "leave_out: [stall, restart, pause]"));
    assert!(!fails(80, "leave_out: [stall, restart, pause, interrupted_start]"));
    assert!(fails(5432, "leave_out: stall, faults: {crash: {count: 8, down: 1ms}}"));
}

fn a_built_service_starts_after_the_stock_servers() {
    let folder = tempfile::tempdir().unwrap();
    shell_image().write(&folder.path().join("app"), "v1");
    let text = "services:
  app: {build: ., image: 'app:v1', command: sh -c 'echo app'}
  db: {command: sh -c 'sleep 3; echo db; exec sleep 999', expose: [5432]}
x-quorate: {images: app, faults: {}}";
    assert_eq!(output_in(folder.path(), text), ["db", "app"]);
}

fn a_load_that_has_completed_the_setup_may_end() {
    let output = output_of(
        r#"services:
  store: {command: sleep 999}
  load:
    command: sh -c 'echo $$MESSAGE >$$ANTITHESIS_OUTPUT_DIR/sdk.json; sleep 15; echo done'
    environment: {MESSAGE: '{"antithesis_setup": {"status": "complete"}}'}
x-quorate: {faults: {}}"#,
    );
    assert_eq!(output, ["done"]);
}

fn applications_get_only_the_milder_faults() {
    let folder = tempfile::tempdir().unwrap();
    let text = "x-quorate: {}
services: {app: {command: serve}, mock: {command: serve, x-quorate: {faults: {}}}}";
    let cluster = compose_in(folder.path(), text).unwrap();
    assert!(cluster.scope().unwrap().starts_with("there is no workload"));
    let faults =
        Vec::from_iter((0..50).flat_map(|it| cluster.schedule(Seed(it)).faults().to_vec()));
    let strikes = |kind: &str, node: u32| {
        faults
            .iter()
            .any(|it| it.fault.kind() == kind && it.fault.nodes().iter().any(|id| id.0 == node))
    };
    assert!(strikes("crash", 0) && strikes("power_loss", 0) && strikes("partition", 1));
    assert!(!strikes("crash", 1) && !strikes("sync_error", 0) && !strikes("clock_jump", 0));
}
