//! What makes a machine a container: its files, its networks and the rights of its processes.
//!
//! Plans store these types, so their fields are part of the format of repro files.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::sysctls::Sysctl;

/// What Docker calls the resources of `setrlimit`, in the order of their numbers.
pub const RESOURCE_NAMES: [&str; 16] = [
    "cpu",
    "fsize",
    "data",
    "stack",
    "core",
    "rss",
    "nproc",
    "nofile",
    "memlock",
    "as",
    "locks",
    "sigpending",
    "msgqueue",
    "nice",
    "rtprio",
    "rttime",
];

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Container {
    /// Whether only its volumes can be changed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_read_only: bool,
    #[serde(rename = "volume", skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<Volume>,

    /// What `gethostname` says, if not the machine's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hostname: Option<String>,
    /// It completes the host name in its own `/etc/hosts`. No other machine knows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub domainname: Option<String>,
    /// The first has the machine's main address. Without any, it has only the usual network, on
    /// which all machines are that are no containers.
    #[serde(rename = "network", skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<Attachment>,
    /// Whether it has only the loopback interface, and no name server. Only reports use its address.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_isolated: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub published: Vec<PublishedPort>,
    /// Further names in its `/etc/hosts`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub extra_hosts: BTreeMap<String, Ipv4Addr>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sysctls: BTreeMap<Sysctl, u32>,

    /// Capabilities by names such as `NET_ADMIN` or `ALL`, beside and among Docker's usual ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cap_add: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cap_drop: Vec<String>,
    /// The soft and the hard limit of some of [`RESOURCE_NAMES`]. -1 is none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub ulimits: BTreeMap<String, [i64; 2]>,
}

/// Something that is mounted in a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Volume {
    pub target: PathBuf,
    pub source: VolumeSource,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_read_only: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum VolumeSource {
    /// A simulated disk. All containers that name it share it.
    Disk {
        name: String,
        /// Whether it begins with what the image has at the target.
        copies_image: bool,
    },
    /// A simulated disk that begins with a file or folder of the host, which never changes. A plan
    /// has the way there from its directory, and the kernel an absolute path.
    Bind { path: PathBuf },
    /// Memory, which is empty at each start of the container.
    Tmpfs { bytes: Option<u64>, mode: u32, user: u32, group: u32 },
    /// One file with this text.
    Text { text: String, mode: u32, user: u32, group: u32 },
}

/// A container's place on one network. It reaches only those with which it shares one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Attachment {
    pub network: String,
    pub address: Ipv4Addr,
    /// The number of leading bits that all addresses of the network have in common.
    pub prefix: u8,
    /// The names by which the others find it. Several containers may have the same.
    pub names: Vec<String>,
}

/// A port of the host that leads to one of a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PublishedPort {
    /// Without one, it is at all addresses of the host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<IpAddr>,
    pub port: u16,
    pub target: u16,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_udp: bool,
}

/// The user and the groups with which a command starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    pub user: u32,
    pub group: u32,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<u32>,
}

/// How a command stands to the other processes of its container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessRole {
    /// It is process 1, and the container ends with it.
    Init,
    /// It is the only child of an init that forwards signals, and the container ends with it.
    UnderInit,
    /// It joins them, as by `docker exec`.
    Exec,
}

/// A command as a container engine starts it: without a shell.
#[derive(Clone, Debug)]
pub struct ContainerProcess {
    /// The first is looked up in the `PATH` of the environment, unless it has a slash.
    pub arguments: Vec<String>,
    /// As the container sees it. It is made if it is missing.
    pub directory: PathBuf,
    pub environment: BTreeMap<String, String>,
    pub identity: Identity,
    pub role: ProcessRole,
}
