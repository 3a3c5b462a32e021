//! Details of health checks, as `daemon/health.go` of moby and Compose have them.

use libtest_mimic::Trial;
use quorate_image::testing::TestImage;

use super::{assert_fails, output_in, output_of};

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        a_health_check_ignores_the_shell_of_its_image,
        a_health_check_that_begins_in_the_start_period_uses_up_no_retry,
        nothing_waits_for_the_health_of_a_service_without_containers,
    ]
}

fn a_health_check_ignores_the_shell_of_its_image() {
    let folder = tempfile::tempdir().unwrap();
    TestImage::new()
        .host_program("/bin/sh")
        .host_program("/bin/sleep")
        .config(r#"{"Cmd": ["sleep", "999"], "Shell": ["/bin/sh", "-u", "-c"]}"#)
        .write(&folder.path().join("image"), "latest");
    let text = "services:
  api: {command: echo api, depends_on: {store: {condition: service_healthy}}}
  store: {image: ./image, healthcheck: {test: 'test -z $$UNSET'}}";
    assert_eq!(output_in(folder.path(), text), ["api"]);
}

fn a_health_check_that_begins_in_the_start_period_uses_up_no_retry() {
    // The first check begins after five seconds, and fails after fifteen.
    let text = "services:
  api: {command: echo api, depends_on: {store: {condition: service_healthy}}}
  store:
    command: sleep 999
    healthcheck: {test: '! mkdir /tmp/has-checked || ! sleep 10', retries: 1, start_period: 8s}";
    assert_eq!(output_of(text), ["api"]);
    assert_fails(&text.replace("8s", "2s"), &["store is unhealthy"]);
}

fn nothing_waits_for_the_health_of_a_service_without_containers() {
    let text = "services:
  api: {command: echo api, depends_on: {store: {condition: service_healthy}}}
  store: {command: sleep 999, scale: 0}";
    assert_eq!(output_of(text), ["api"]);
}
