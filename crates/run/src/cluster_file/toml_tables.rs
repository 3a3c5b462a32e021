//! The tables of a cluster file, as they are written. [`Description`](crate::cluster::Description)
//! says what their fields mean, and has the defaults.

use std::collections::BTreeMap;
use std::path::PathBuf;

use quorate_engine::Nanos;
use quorate_engine::nemesis::{
    ClocksSpec, DiskSpec, NetworkSpec, SwarmSpec, TriggersSpec, WorldsSpec,
};
use quorate_engine::quantity::{Bytes, Choices, Quantity, Within, single};
use quorate_history::{Consistency, Error, Model, closest};
use quorate_linux::machine_settings::{FileSystem, User};
use serde::{Deserialize, Deserializer};

use crate::cluster::{ActionSpec, FaultTables, Group, NodeOverride, TriggeredSpec};
use crate::maelstrom::{ClientWorkload, MaelstromSpec};
use crate::plan::{NodeProgram, Protocol};

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClusterFile {
    /// A description for readers of the file.
    #[serde(default, rename = "about")]
    _about: String,
    /// Where the commands start, from the file's folder.
    pub(super) directory: Option<String>,
    /// Where images are looked for.
    #[serde(default)]
    pub(crate) images: Vec<PathBuf>,
    #[serde(default, deserialize_with = "given")]
    pub(super) length: Option<Nanos>,
    #[serde(default, deserialize_with = "given")]
    pub(super) time_unit: Option<Nanos>,
    #[serde(default, deserialize_with = "given")]
    pub(crate) start_timeout: Option<Nanos>,
    #[serde(default, deserialize_with = "given")]
    pub(crate) recovery_timeout: Option<Nanos>,
    #[serde(default, deserialize_with = "given")]
    pub(super) command_timeout: Option<Nanos>,
    #[serde(default, deserialize_with = "given")]
    pub(super) spin_limit: Option<Nanos>,
    pub(super) year: Option<u32>,
    #[serde(default)]
    pub(super) user: User,
    pub(super) setup: Option<String>,
    pub(super) check: Option<String>,
    pub(super) fails_on: Option<String>,
    #[serde(default)]
    pub(super) known_failures: Vec<String>,
    pub(super) settle: Option<Within<Nanos>>,
    #[serde(default)]
    pub(super) floors: FloorsTable,
    #[serde(default)]
    pub(super) leave_out: Vec<String>,
    #[serde(default)]
    pub(super) nodes: NodesTable,
    /// `[group.NAME]`
    #[serde(default)]
    pub(super) group: BTreeMap<String, Group>,
    /// `[node.ID]`
    #[serde(default)]
    pub(super) node: BTreeMap<NodeNumber, NodeOverride>,
    #[serde(default)]
    pub(crate) clients: ClientsTable,
    pub(super) maelstrom: Option<MaelstromSpec>,
    #[serde(default)]
    pub(super) vary: BTreeMap<String, Vec<toml::Value>>,
    #[serde(default)]
    pub(super) actions: BTreeMap<String, ActionSpec>,
    #[serde(default)]
    pub(super) triggered: Vec<TriggeredSpec>,
    pub(super) faults: Option<FaultTables>,
    pub(super) swarm: Option<SwarmSpec>,
    pub(super) worlds: Option<WorldsSpec>,
    pub(super) triggers: Option<TriggersSpec>,
    pub(super) network: Option<NetworkSpec>,
    pub(super) disk: Option<DiskSpec>,
    pub(super) clocks: Option<ClocksSpec>,
}

/// `[nodes]`: the machines of all nodes, and the group without a name.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NodesTable {
    pub(super) count: Option<u32>,
    pub(super) command: Option<String>,
    pub(super) prepare: Option<String>,
    pub(super) ready: Option<String>,
    #[serde(default)]
    pub(super) program: BTreeMap<String, NodeProgram>,
    #[serde(default)]
    pub(super) environment: BTreeMap<String, String>,
    pub(super) processors: Option<Choices<u32>>,
    #[serde(default)]
    pub(super) file_system: FileSystem,
    #[serde(default, deserialize_with = "given")]
    pub(super) disk_size: Option<Bytes>,
    #[serde(default, deserialize_with = "given")]
    pub(super) memory_size: Option<Bytes>,
    #[serde(default)]
    pub(super) strict_disks: bool,
    #[serde(default)]
    pub(super) hooks: bool,
    pub(super) coverage: Option<bool>,
    pub(super) image: Option<String>,
}

/// `[floors]`
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FloorsTable {
    pub(super) operations: Option<u32>,
}

/// The `ID` of `[node.ID]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NodeNumber(pub(super) u32);

impl<'de> Deserialize<'de> for NodeNumber {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<NodeNumber, D::Error> {
        let text = String::deserialize(deserializer)?;
        let number = text.parse().ok().filter(|number: &u32| number.to_string() == text);
        number.map(NodeNumber).ok_or_else(|| {
            quorate_engine::document::refusal(Error::with_remedy(
                format!("there is no node '{text}'"),
                "give its number, as in `node.0` for the first, or use `nodes` for all nodes",
            ))
        })
    }
}

/// `[clients]`: the fields of all kinds of clients.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClientsTable {
    pub(super) count: Option<u32>,
    pub(super) model: Option<Model>,
    pub(super) templates: Option<String>,
    #[serde(default)]
    pub(super) share_files: bool,
    pub(super) workload: Option<ClientWorkload>,
    #[serde(default, deserialize_with = "level")]
    pub(super) consistency: Option<Consistency>,
    pub(super) command: Option<String>,
    #[serde(default)]
    pub(super) protocol: Protocol,
    #[serde(default)]
    pub(super) environment: BTreeMap<String, String>,
    pub(super) operations: Option<Vec<String>>,
    pub(super) keys: Option<Within<u32>>,
    pub(super) think: Option<Within<Nanos>>,
    #[serde(default, deserialize_with = "given")]
    pub(super) timeout: Option<Nanos>,
    pub(super) endpoints: Option<String>,
    pub(super) options: Option<String>,
    pub(super) image: Option<String>,
    /// The front end for Compose takes it out.
    pub(crate) service: Option<String>,
}

/// Reads a consistency level. Its own error has no separate remedy.
fn level<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Consistency>, D::Error> {
    let name = String::deserialize(deserializer)?;
    name.parse().map(Some).map_err(|_| {
        let known = Vec::from_iter(Consistency::all().map(Consistency::name));
        let remedy = match closest(&name, known.iter().copied()) {
            Some(similar) => format!("did you mean '{similar}'?"),
            None => format!("choose from {}", known.join(", ")),
        };
        let what = format!("{name:?} is not a consistency level");
        quorate_engine::document::refusal(Error::with_remedy(what, remedy))
    })
}

/// Reads one quantity of a field that may be left out.
fn given<'de, T: Quantity, D: Deserializer<'de>>(deserializer: D) -> Result<Option<T>, D::Error> {
    single(deserializer).map(Some)
}
