//! What an image says about how its containers start.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

/// The instructions of a Dockerfile that outlast the build.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// The words that come before the command.
    pub entrypoint: Vec<String>,
    /// The command of a container that is given none.
    pub command: Vec<String>,
    /// The variables, without those that an engine adds.
    pub environment: BTreeMap<String, String>,
    /// `user` or `user:group`, by names or ids.
    pub user: Option<String>,
    /// It is absolute.
    pub working_directory: Option<PathBuf>,
    /// The folders that get an anonymous volume.
    pub volumes: Vec<PathBuf>,
    /// Such as `80/tcp`.
    pub exposed_ports: Vec<String>,
    /// A name or a number.
    pub stop_signal: Option<String>,
    /// Its `SHELL`, which only builds use. Releases that share the cache require the field.
    pub shell: Vec<String>,
    /// Only Docker's format has it.
    pub health_check: Option<HealthCheck>,
}

/// A Dockerfile's `HEALTHCHECK`. What it does not set is `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthCheck {
    /// The first word is `CMD`, `CMD-SHELL` or `NONE`.
    pub test: Vec<String>,
    /// The time between two checks.
    pub interval: Option<Duration>,
    /// A check that takes longer has failed.
    pub timeout: Option<Duration>,
    /// For this long after the start, failures do not count.
    pub start_period: Option<Duration>,
    /// The time between two checks in that period.
    pub start_interval: Option<Duration>,
    /// This many failures in a row make the container unhealthy.
    pub retries: Option<u32>,
}

/// The member `config` of an image's configuration. That of `oci-spec` lacks Docker's extensions.
/// Tools write what is not set as `null`, as an empty text, as 0 or not at all.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct RawConfig {
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    env: Option<Vec<String>>,
    user: Option<String>,
    working_dir: Option<String>,
    volumes: Option<BTreeMap<String, IgnoredAny>>,
    exposed_ports: Option<BTreeMap<String, IgnoredAny>>,
    stop_signal: Option<String>,
    shell: Option<Vec<String>>,
    healthcheck: Option<RawHealthCheck>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RawHealthCheck {
    test: Option<Vec<String>>,
    interval: Option<u64>,
    timeout: Option<u64>,
    start_period: Option<u64>,
    start_interval: Option<u64>,
    retries: Option<u32>,
}

impl From<RawConfig> for Config {
    fn from(raw: RawConfig) -> Config {
        let if_set = |text: Option<String>| text.filter(|it| !it.is_empty());
        let absolute = |path: String| PathBuf::from_iter(&Path::new("/").join(path));
        let with_protocol = |port: String| if port.contains('/') { port } else { port + "/tcp" };
        let variables = raw.env.iter().flatten().filter_map(|it| it.split_once('='));
        let ports = raw.exposed_ports.unwrap_or_default().into_keys();
        let shell = raw.shell.filter(|it| !it.is_empty());
        Config {
            entrypoint: raw.entrypoint.unwrap_or_default(),
            command: raw.cmd.unwrap_or_default(),
            environment: variables.map(|(name, value)| (name.into(), value.into())).collect(),
            user: if_set(raw.user),
            working_directory: if_set(raw.working_dir).map(absolute),
            volumes: raw.volumes.unwrap_or_default().into_keys().map(absolute).collect(),
            exposed_ports: ports.map(with_protocol).collect(),
            stop_signal: if_set(raw.stop_signal),
            shell: shell.unwrap_or_else(|| vec!["/bin/sh".into(), "-c".into()]),
            health_check: raw.healthcheck.map(HealthCheck::from),
        }
    }
}

impl From<RawHealthCheck> for HealthCheck {
    fn from(raw: RawHealthCheck) -> HealthCheck {
        let duration = |nanos: Option<u64>| nanos.filter(|it| *it > 0).map(Duration::from_nanos);
        HealthCheck {
            test: raw.test.unwrap_or_default(),
            interval: duration(raw.interval),
            timeout: duration(raw.timeout),
            start_period: duration(raw.start_period),
            start_interval: duration(raw.start_interval),
            retries: raw.retries.filter(|it| *it > 0),
        }
    }
}
