//! The parts of a plan that describe containers and the lives of their services.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use quorate_base::user_text::shell_word;
use quorate_engine::Nanos;
use quorate_linux::container::{Container, Identity, VolumeSource};
use serde::{Deserialize, Serialize};

use super::Version;

/// Where clients and the groups of a cluster file see that file's folder, if they are containers.
pub(crate) const PROJECT_FOLDER: &str = "/quorate/project";

/// A machine that is a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ContainerPlan {
    /// Without a shell, a command is split into words and executed.
    pub(crate) has_shell: bool,
    pub(crate) machine: Container,
    /// What the image or the service runs. All other commands start like it.
    pub(crate) main: ProcessPlan,
}

impl ContainerPlan {
    /// The container with absolute paths of the host, for a plan in this directory.
    pub(crate) fn machine_in(&self, directory: &Path) -> Container {
        let mut machine = self.machine.clone();
        for volume in &mut machine.volumes {
            if let VolumeSource::Bind { path } = &mut volume.source {
                let mut whole = directory.to_owned();
                for component in path.components() {
                    match component {
                        Component::ParentDir => _ = whole.pop(),
                        Component::CurDir => {}
                        other => whole.push(other),
                    }
                }
                *path = whole;
            }
        }
        machine
    }
}

/// A command in a container. Nothing in it is a placeholder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProcessPlan {
    pub(crate) arguments: Vec<String>,
    pub(crate) directory: PathBuf,
    pub(crate) identity: Identity,
    pub(crate) environment: BTreeMap<String, String>,
}

impl ProcessPlan {
    pub(crate) fn with_arguments(&self, arguments: Vec<String>) -> ProcessPlan {
        ProcessPlan { arguments, ..self.clone() }
    }
}

/// Arguments as a user would type them.
pub(crate) fn command_line(arguments: &[String]) -> String {
    Vec::from_iter(arguments.iter().map(shell_word)).join(" ")
}

/// How the main process of a container is started, watched and stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServicePlan {
    /// Whether it has to end with success before the faults begin.
    pub(crate) is_job: bool,
    /// Whether its file shows that it is no job, by a health check or by ports.
    pub(crate) is_daemon: bool,
    /// Whether only faults of the network strike it.
    pub(crate) is_spared: bool,
    /// Whether no fault kills it from a start until shortly after it listens. That holds only
    /// while its first start may not be interrupted either.
    pub(crate) is_spared_at_start: bool,
    /// Those that it declares, and then those of its image.
    pub(crate) ports: Vec<u16>,
    pub(crate) has_init: bool,
    /// Whether its standard input stays open.
    pub(crate) has_input: bool,
    pub(crate) restart: RestartPolicy,
    pub(crate) stop_signal: i32,
    /// It is killed if it has not stopped within this time.
    #[serde(rename = "stop_timeout_ns")]
    pub(crate) stop_timeout: Nanos,
    /// What its first start waits for, by the names of groups.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) depends_on: BTreeMap<String, Condition>,
    /// Those of them around whose replacement Compose stops and starts it.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) restarts_with: BTreeSet<String>,
    /// If an upgrade keeps its container, and changes only these two.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) next_dependencies: Option<Dependencies>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) health_check: Option<HealthCheck>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) post_start: Vec<ProcessPlan>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) pre_stop: Vec<ProcessPlan>,
}

/// Its fields are those of a [`ServicePlan`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Dependencies {
    pub(crate) depends_on: BTreeMap<String, Condition>,
    pub(crate) restarts_with: BTreeSet<String>,
}

impl ServicePlan {
    pub(crate) fn depends_on_in(&self, version: Version) -> &BTreeMap<String, Condition> {
        self.own_dependencies_in(version).map_or(&self.depends_on, |it| &it.depends_on)
    }

    pub(crate) fn restarts_with_in(&self, version: Version) -> &BTreeSet<String> {
        self.own_dependencies_in(version).map_or(&self.restarts_with, |it| &it.restarts_with)
    }

    fn own_dependencies_in(&self, version: Version) -> Option<&Dependencies> {
        self.next_dependencies.as_ref().filter(|_| version == Version::New)
    }

    /// Notes what the next version, which keeps the container, lets it depend on.
    pub(crate) fn set_next_dependencies(&mut self, next: ServicePlan) {
        let ServicePlan { depends_on, restarts_with, .. } = next;
        let differs = depends_on != self.depends_on || restarts_with != self.restarts_with;
        self.next_dependencies = differs.then_some(Dependencies { depends_on, restarts_with });
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Condition {
    Started,
    Healthy,
    Completed,
}

/// When a service starts again that has ended by itself. After a fault it always does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RestartPolicy {
    Never,
    Always,
    /// After a failure, at most this many times.
    OnFailure(u32),
}

impl RestartPolicy {
    pub(crate) fn is_unlimited(self) -> bool {
        matches!(self, RestartPolicy::Always | RestartPolicy::OnFailure(u32::MAX))
    }
}

/// Its fields mean what they do in Docker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HealthCheck {
    pub(crate) arguments: Vec<String>,
    #[serde(rename = "interval_ns")]
    pub(crate) interval: Nanos,
    #[serde(rename = "timeout_ns")]
    pub(crate) timeout: Nanos,
    pub(crate) retries: u32,
    #[serde(rename = "start_period_ns")]
    pub(crate) start_period: Nanos,
    #[serde(rename = "start_interval_ns")]
    pub(crate) start_interval: Nanos,
}

/// Whether Compose allows this name for a service, and it can be that of a folder.
pub(crate) fn is_service_name(name: &str) -> bool {
    name.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it))
        && name.contains(|it| it != '.')
}
