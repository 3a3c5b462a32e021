//! What Compose files say, after they are merged and each short form is spelled out.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use serde::Serialize;

use crate::problem::{Place, Problem};
use crate::tree::Node;

#[derive(Clone, Debug, Serialize)]
pub struct Project {
    pub name: String,
    /// The absolute path of the first file's folder.
    pub directory: PathBuf,
    /// The absolute paths of all files that were read. The main Compose file is the first.
    pub files: Vec<PathBuf>,
    /// The options with which `docker compose` reads the same project.
    #[serde(skip)]
    pub docker_options: Vec<OsString>,
    /// Those that the profiles enable, in the order of the files.
    pub services: Vec<Service>,
    /// The names of the others.
    pub disabled_services: Vec<String>,
    /// Those that a service is on, by their keys in the file.
    pub networks: BTreeMap<String, Network>,
    /// The value of `x-quorate`.
    pub extension: Option<Node>,
    pub warnings: Vec<Problem>,
}

impl Project {
    pub fn service(&self, name: &str) -> Option<&Service> {
        self.services.iter().find(|service| service.name == name)
    }
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Service {
    pub name: String,
    pub image: Option<String>,
    pub build: Option<Build>,
    pub platform: Option<String>,
    #[serde(skip)]
    pub pull_policy: Option<String>,
    /// It may be 0.
    pub replicas: u32,
    /// Whether it has `deploy.update_config`, which only an orchestrator heeds.
    #[serde(skip)]
    pub has_update_config: bool,

    /// `None` leaves the image's, and an empty list clears it.
    pub entrypoint: Option<Vec<String>>,
    pub command: Option<Vec<String>>,
    /// With what `env_file` has.
    pub environment: BTreeMap<String, String>,
    /// Variables that are named without a value, and have none outside. Docker removes the image's.
    pub unset_environment: Vec<String>,
    pub user: Option<String>,
    pub group_add: Vec<String>,
    pub working_dir: Option<PathBuf>,
    pub init: bool,
    pub stdin_open: bool,
    pub tty: bool,
    /// In capitals and without `CAP_`.
    pub cap_add: Vec<String>,
    pub cap_drop: Vec<String>,
    /// The soft and the hard limit of each resource. -1 is none.
    pub ulimits: BTreeMap<String, [i64; 2]>,
    pub privileged: bool,

    /// With those that `links`, `volumes_from` and `service:NAME` imply. All are enabled.
    pub depends_on: BTreeMap<String, Dependency>,
    pub healthcheck: Healthcheck,
    pub restart: Restart,
    /// As it is written: `SIGINT`, `INT` or `2`.
    pub stop_signal: Option<String>,
    pub stop_grace_period: Option<Duration>,
    pub post_start: Vec<Hook>,
    pub pre_stop: Vec<Hook>,

    /// What `volumes` and `tmpfs` mount. No two have the same target.
    pub volumes: Vec<Mount>,
    pub volumes_from: Vec<VolumesFrom>,
    pub read_only: bool,
    pub secrets: Vec<MountedFile>,
    pub configs: Vec<MountedFile>,

    pub container_name: Option<String>,
    pub hostname: Option<String>,
    pub domainname: Option<String>,
    pub network_mode: Option<NetworkMode>,
    /// By priority and then by name. It is empty only with a `network_mode`.
    pub networks: Vec<ServiceNetwork>,
    pub links: Vec<Link>,
    /// Only those with an address of IPv4. The others are warned of.
    pub extra_hosts: BTreeMap<String, Ipv4Addr>,
    /// The container's side of `ports`.
    pub ports: Vec<Port>,
    /// The host's side, in the order of the files. It lacks the ports that Docker would choose freely.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub published: Vec<Published>,
    pub expose: Vec<Port>,
    /// Nobody has checked their names or their values.
    pub sysctls: BTreeMap<String, String>,

    /// The value of its `x-quorate`.
    pub extension: Option<Node>,
    /// Where its name is.
    #[serde(skip)]
    pub place: Place,
    /// Keys such as `labels`, with their values as JSON. Compose replaces a container if they change.
    #[serde(skip)]
    pub unsimulated: BTreeMap<String, String>,
    #[serde(skip)]
    pub(crate) definition: Node,
}

impl Service {
    /// Where an entry of its `sysctls` is. The dots in its name are no steps of a path.
    pub fn place_of_sysctl(&self, name: &str) -> Place {
        let entry = self.definition.get("sysctls").and_then(|all| all.entry(name));
        entry.map_or(&self.place, |entry| &entry.place).clone()
    }

    /// Where a key such as `user` or `healthcheck.test` is, or else the nearest key above it.
    pub fn place_of(&self, path: &str) -> Place {
        self.definition.place_of(path).unwrap_or(&self.place).clone()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Build {
    /// An absolute path or a URL.
    pub context: String,
    /// As it is written, so relative to the context. It is `None` only with `dockerfile_inline`.
    pub dockerfile: Option<String>,
    pub dockerfile_inline: Option<String>,
    pub args: BTreeMap<String, String>,
    pub target: Option<String>,
    /// Each is an absolute path, a URL or `service:NAME`.
    pub additional_contexts: BTreeMap<String, String>,
    /// Arguments of `docker build` for its other keys, such as `--network=host`.
    pub flags: Vec<String>,
    /// The variables from which those take secrets. They may be set only in `.env`.
    #[serde(skip)]
    pub secret_variables: BTreeMap<String, String>,
    #[serde(skip)]
    pub platforms: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Dependency {
    pub condition: Condition,
    /// If not, the service also starts when the condition fails.
    pub required: bool,
    /// Whether Compose restarts the service when it replaces this one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restart: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    Started,
    Healthy,
    CompletedSuccessfully,
}

/// What is `None` is left to the image. As in Docker, so is what the file sets to 0.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Healthcheck {
    /// As in an image: `["NONE"]`, `["CMD", program, …]` or `["CMD-SHELL", script]`.
    pub test: Option<Vec<String>>,
    pub interval: Option<Duration>,
    pub timeout: Option<Duration>,
    pub retries: Option<u32>,
    pub start_period: Option<Duration>,
    pub start_interval: Option<Duration>,
}

/// From `deploy.restart_policy`, or else from `restart`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Restart {
    #[default]
    No,
    Always,
    UnlessStopped,
    OnFailure {
        max_attempts: Option<u32>,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Hook {
    pub command: Vec<String>,
    pub user: Option<String>,
    pub privileged: bool,
    pub working_dir: Option<PathBuf>,
    pub environment: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Mount {
    /// An absolute path without `.` and `..`.
    pub target: PathBuf,
    pub source: MountSource,
    pub read_only: bool,
    #[serde(skip)]
    pub place: Place,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MountSource {
    /// `key` is its name in the file, and `name` Docker's, such as `shop_data`.
    Named {
        key: String,
        name: String,
        nocopy: bool,
    },
    Anonymous {
        nocopy: bool,
    },
    /// The path is absolute. Nobody has checked that it exists.
    Bind {
        path: PathBuf,
        create_host_path: bool,
    },
    Tmpfs {
        bytes: Option<u64>,
        mode: Option<u32>,
        uid: u32,
        gid: u32,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct VolumesFrom {
    pub service: String,
    pub read_only: bool,
}

/// A secret or a config.
#[derive(Clone, Debug, Serialize)]
pub struct MountedFile {
    pub target: PathBuf,
    pub content: Content,
    /// Docker applies these three only to a text, and binds a file read-only as it is.
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    #[serde(skip)]
    pub place: Place,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Content {
    /// The path is absolute. Nobody has checked that it exists.
    File(PathBuf),
    Text(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum NetworkMode {
    None,
    Host,
    /// Docker's own network, on which no names resolve.
    Bridge,
    Service(String),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ServiceNetwork {
    /// A key of [`Project::networks`].
    pub network: String,
    pub aliases: Vec<String>,
    pub ipv4_address: Option<Ipv4Addr>,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Network {
    /// Docker's name for it, such as `shop_default`.
    pub name: String,
    /// Only those of IPv4.
    pub subnets: Vec<Subnet>,
    #[serde(skip)]
    pub place: Place,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Subnet {
    pub subnet: Cidr,
    /// The part of it from which containers without a fixed address get theirs.
    pub ip_range: Option<Cidr>,
    pub gateway: Option<Ipv4Addr>,
}

/// A range of addresses such as `10.0.0.0/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Cidr {
    /// The first of the range.
    pub address: Ipv4Addr,
    pub prefix: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Link {
    pub service: String,
    pub alias: String,
}

/// A port of a container that the host has too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Published {
    /// Without one, it is at all addresses of the host.
    pub address: Option<IpAddr>,
    /// Each container takes the first of these that is free.
    pub numbers: RangeInclusive<u16>,
    pub target: Port,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Port {
    pub number: u16,
    pub protocol: Protocol,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Protocol {
    Tcp,
    Udp,
    Sctp,
}
