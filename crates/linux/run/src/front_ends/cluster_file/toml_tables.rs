//! The tables of a cluster file, as they are written. [`Description`](crate::cluster::Description)
//! has the defaults.
//!
//! The comments on the fields are for users. `schema_tests` makes the JSON Schema and the reference
//! page of them, so their links start from `docs/reference`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use quorate_base::Error;
use quorate_base::spelling::closest;
use quorate_engine::Nanos;
use quorate_engine::nemesis::{
    ClocksSpec, DiskSpec, NetworkSpec, SwarmSpec, TriggersSpec, WorldsSpec,
};
use quorate_engine::quantity::{Bytes, Choices, Quantity, Within, single};
use quorate_history::{Consistency, Model};
use quorate_linux::machine_settings::{FileSystem, User};
use serde::{Deserialize, Deserializer};

use crate::cluster::{
    ActionSpec, ControlSetting, FaultTables, Group, NodeOverride, TriggeredSpec, UpgradeSpec,
};
use crate::front_ends::maelstrom::MaelstromSpec;
use crate::plan::{NodeProgram, Protocol, Strategy};
use crate::workloads::maelstrom::ClientWorkload;

#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ClusterFile {
    /// A description for people who read the file. quorate ignores it.
    ///
    /// Default: none.
    #[serde(default, rename = "about")]
    _about: String,
    /// The working directory of all commands, relative to this file. Set it if your programs are in
    /// another folder.
    ///
    /// Default: the folder of this file.
    pub(super) directory: Option<String>,
    /// Archives and folders in which to look for [container images](containers.md), such as the
    /// output of `docker save`. Use it on a machine without Docker.
    #[serde(default)]
    pub(crate) images: Vec<PathBuf>,
    /// How long each run injects faults, counted from the clients' first answers. Some runs are
    /// shorter, see `worlds`.
    ///
    /// 20 to 50 times `time_unit` suits most systems. Raise it if yours needs longer to reach the
    /// state that you want to test, such as its first snapshot.
    ///
    /// Default: `"10s"`.
    #[serde(default, deserialize_with = "given")]
    pub(super) length: Option<Nanos>,
    /// How long your system waits before it considers a node dead, such as its election timeout.
    /// The default faults are scaled to it, and most last up to a dozen units. If it is too short,
    /// faults end before your system reacts to them.
    ///
    /// Default: `"500ms"`.
    #[serde(default, deserialize_with = "given")]
    pub(super) time_unit: Option<Nanos>,
    /// How long the nodes may take to become ready at the start of a run. Raise it for a system
    /// that starts slowly.
    ///
    /// Default: `"60s"`.
    #[serde(default, deserialize_with = "given")]
    pub(crate) start_timeout: Option<Nanos>,
    /// How long the cluster may take to work again after the faults. A run that takes longer fails.
    /// Raise it if your system backs off for a long time between retries.
    ///
    /// Default: `"60s"`.
    #[serde(default, deserialize_with = "given")]
    pub(crate) recovery_timeout: Option<Nanos>,
    /// How long a command of a [test template](../guides/assertions.md) may run before or after the
    /// faults. Raise it if a command runs a long test suite.
    ///
    /// Default: ten times `recovery_timeout`, and at least `start_timeout`.
    #[serde(default, deserialize_with = "given")]
    pub(super) command_timeout: Option<Nanos>,
    /// How much real processor time a thread may use without a system call. After that, quorate
    /// assumes that it would compute forever, and preempts it. Raise it for a program with long
    /// computations that do end.
    ///
    /// Default: `"10s"`.
    #[serde(default, deserialize_with = "given")]
    pub(super) spin_limit: Option<Nanos>,
    /// The simulated clocks start on 1 January of this year, from 1971 to 2200. Without it they
    /// start [today](../guides/flaky-causes.md#today), so that fresh certificates are valid.
    pub(super) year: Option<u32>,
    /// The simulated user who runs the commands. `"quorate"` is an ordinary user. Choose `"root"`
    /// for a program that insists on it; quorate itself needs no privileges for that.
    ///
    /// Default: `"quorate"`.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub(super) user: User,
    /// A command that runs on the first node once the nodes are ready, before the clients start.
    /// Use it to create tables or topics.
    pub(super) setup: Option<String>,
    /// A command that runs on the first node at the end of a run. The run fails unless it exits
    /// with 0. Use it for an invariant of your own, such as a sum of balances.
    ///
    /// Its last line of output becomes the failure's headline, so let it say what is wrong.
    pub(super) check: Option<String>,
    /// A regular expression that fails the run if a line of output matches it. Use it for errors
    /// that a program logs but survives, such as `"panic:|FATAL"`. A panic of Rust
    /// [needs none](node-exits.md#panics-and-exceptions).
    ///
    /// A line is matched both as printed and as a terminal would show it: without colors, and
    /// starting over after a carriage return. The last line needs no newline, but `$` matches there
    /// only after the program has exited, or has printed nothing more for 10 s.
    pub(super) fails_on: Option<String>,
    /// What follows if your checks [do not notice a loss of all data](../guides/campaigns.md#what-a-pass-shows).
    /// Once in a campaign, quorate tries that in an extra run. Set `"error"` if the checks are
    /// about durability, and `"skip"` if they are about something else.
    ///
    /// Default: `"auto"`.
    #[serde(default)]
    pub(super) control: ControlSetting,
    /// The names of [known failures](../guides/reading-a-failure.md#set-known-failures-aside),
    /// which are counted but do not fail the campaign. Use it so that a frequent bug does not hide
    /// the others.
    ///
    /// Each report prints the name to use. It is an assertion's message, a whole line of output,
    /// how a program ended (`db: exit code 2: panic: no log`), a request that an upgrade breaks
    /// (`api/GET /cart gets 500`), an anomaly such as `G1c`, or a kind such as `NoRecovery`. Write
    /// `\*` for a literal asterisk. `Nondeterminism` and `Hang` cannot be set aside.
    ///
    /// A node is restarted 0.5 s after a known exit. The run ends instead during `setup`, a
    /// `first_` command, the final reads or `check`, in a Maelstrom test, and after twenty such
    /// exits.
    #[serde(default)]
    pub(super) known_failures: Vec<String>,
    /// How long the recovered cluster is left alone before the final reads and `check`. Set it if
    /// your system converges slowly, or if background work could undo a write later.
    ///
    /// Unless you set it, [most runs shorten or skip this wait](../concepts/search.md).
    ///
    /// Default: 20 s, or 20 times `time_unit` if that is longer.
    pub(super) settle: Option<Within<Nanos>>,
    /// The minimum of work that a run has to do. A run below it is vacuous, and a
    /// [campaign](../guides/campaigns.md) with too many vacuous runs does not pass.
    #[serde(default)]
    pub(super) floors: FloorsTable,
    /// The kinds of faults that are not injected. List those that your system does not promise to
    /// survive. `"stall"` turns off the stalls of threads between system calls, and
    /// `"interrupted_start"` the faults in first starts and jobs.
    ///
    /// One run in five also shuffles the listings of directories, dates files in ticks of 4 ms, and
    /// draws free ports. `"listing_order"`, `"file_tick"` and `"free_ports"` turn those off.
    #[serde(default, deserialize_with = "crate::plan::read_names")]
    pub(super) leave_out: Vec<String>,
    /// Lets some requests of HTTP and gRPC get the answer "unavailable" or "too many requests",
    /// without reaching their server. All other faults stay as they are. Set it if callers have to
    /// survive [such answers](../guides/faults.md#error-answers).
    ///
    /// Default: `false`.
    #[serde(default)]
    pub(super) error_answers: bool,
    /// How an [upgrade](../guides/deployments.md#strategies) replaces the nodes. Set it to what your
    /// deployment does.
    ///
    /// Default: `"rolling"`.
    pub(crate) upgrade_strategy: Option<Strategy>,
    /// The servers under test, each on a simulated machine of its own. They are named `n0`, `n1`
    /// and so on.
    ///
    /// The settings of the machines, such as `disk_size` and `environment`, apply to all groups
    /// too. In a file with groups, this table needs no `command`.
    #[serde(default)]
    pub(super) nodes: NodesTable,
    /// A named group of nodes. Use groups for a system with several kinds of servers, such as
    /// brokers and a database.
    ///
    /// A name with dots needs quotes: `[group."api.shop.test"]`. Nodes are numbered from 0: first
    /// those of `[nodes]`, then the groups in alphabetical order.
    #[serde(default)]
    pub(crate) group: BTreeMap<String, Group>,
    /// Overrides for one node, by its number: `[node.0]` is the first. Use it for a node that
    /// bootstraps the cluster, or that runs another version.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "BTreeMap<String, NodeOverride>"))]
    pub(super) node: BTreeMap<NodeNumber, NodeOverride>,
    /// The [clients](../guides/cluster.md#write-a-client) that put load on the nodes. Each has a
    /// machine of its own.
    ///
    /// With a `model` or a `workload`, quorate records their operations and checks that history.
    /// Otherwise it judges them by their exit codes and [assertions](../guides/assertions.md).
    #[serde(default)]
    pub(crate) clients: ClientsTable,
    /// Tests nodes that speak [Maelstrom's protocol](../guides/maelstrom.md), and replaces
    /// `[clients]`. Use it instead of `quorate maelstrom test` to inject faults that Maelstrom does
    /// not have.
    pub(super) maelstrom: Option<MaelstromSpec>,
    /// Placeholders of your own, each with a list of values. Use it to test several configurations
    /// in one campaign.
    ///
    /// With `snapshot_count = [10, 1000]`, each run replaces `{snapshot_count}` with one of the two
    /// numbers. `--set snapshot_count=10` pins the value for a campaign.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "BTreeMap<String, Vec<serde_json::Value>>"))]
    pub(super) vary: BTreeMap<String, Vec<toml::Value>>,
    /// Something that an operator does at random times while faults are injected, such as an
    /// upgrade, a backup or a change of membership.
    ///
    /// An action needs either `steps`, or at least one of `command`, `down`, `then`, `kills`,
    /// `resets` and `fails_read`.
    #[serde(default)]
    pub(super) actions: BTreeMap<String, ActionSpec>,
    /// A fault that waits for a trigger point, and is injected into the node that reaches it. Use
    /// it to test a window that you suspect, such as a power loss just after a rename.
    ///
    /// Like `[faults]`, it turns off the default mixture of faults.
    #[serde(default)]
    pub(super) triggered: Vec<TriggeredSpec>,
    /// The [faults](../guides/faults.md) to inject, with one table for each kind.
    ///
    /// A file with neither `[faults]` nor `[[triggered]]` gets the default mixture, which has all
    /// kinds and differs from run to run. Otherwise it gets only the faults that it lists, so an
    /// empty `[faults]` means none. Threads stall in either case.
    pub(super) faults: Option<FaultTables>,
    /// Enables only a random subset of the kinds of faults in each run, since one kind can mask the
    /// bugs that another would expose. Actions take part too: one that is not enabled happens only
    /// as often as the lower end of its `count`.
    ///
    /// The default mixture includes this table. A file with faults of its own has to add it.
    pub(super) swarm: Option<SwarmSpec>,
    /// Lets some runs draw their length, density of faults and speeds over several orders of
    /// magnitude. Short, dense runs make it likelier that faults overlap.
    ///
    /// The default mixture includes this table, with a `share` of 50% and bounds that are scaled to
    /// `time_unit`. A file with faults of its own has to add it.
    pub(super) worlds: Option<WorldsSpec>,
    /// Makes some of the random faults wait for a trigger point, and injects them into the node
    /// that reaches it. `triggered.on` lists the trigger points.
    ///
    /// The default mixture includes this table, with a `share` of 30%. A file with faults of its
    /// own has to add it.
    pub(super) triggers: Option<TriggersSpec>,
    /// How the network behaves between faults. A message is a packet here. TCP retransmits and
    /// orders its packets, so a program that uses TCP sees only delays.
    ///
    /// Without this table, each run draws these values from ranges that are scaled to `time_unit`.
    /// The defaults of its fields apply once the table is present.
    pub(super) network: Option<NetworkSpec>,
    /// How fast the disks are between faults. Only syncs wait for the disk, so `write` has no
    /// effect in a cluster.
    ///
    /// Without this table, each run draws these values from ranges that are scaled to `time_unit`.
    /// The defaults of its fields apply once the table is present.
    pub(super) disk: Option<DiskSpec>,
    /// How wrong the nodes' clocks are between faults. Add it if your system assumes synchronized
    /// clocks.
    ///
    /// Without this table, a clock is off by up to 25 times `time_unit`, and drifts by up to 1%.
    /// The defaults of its fields apply once the table is present.
    pub(super) clocks: Option<ClocksSpec>,
}

/// `[nodes]`: the machines of all nodes, and the group without a name.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct NodesTable {
    /// The number of nodes. A cluster can have up to 250, including those of groups.
    ///
    /// Default: `1`.
    pub(super) count: Option<u32>,
    /// The command that runs the server. It runs again after each crash. The server should keep its
    /// files in `{data}`, and listen on `{address}` or `0.0.0.0`.
    ///
    /// A node needs a `command`, a `program` or an `image`.
    pub(super) command: Option<String>,
    /// A command that runs on each node before its first start. Use it to initialize `{data}` or to
    /// write a configuration file.
    pub(super) prepare: Option<String>,
    /// A regular expression for the line of output that shows that the node is ready. The line
    /// needs no newline. Set it if the server listens before it can serve, or never listens.
    ///
    /// Default: the node is ready when it listens.
    pub(super) ready: Option<String>,
    /// Another program that runs on each node, next to `command`, which is called `main`. Use it
    /// for a sidecar or a worker that has to stay alive. The default mixture of faults then also
    /// kills single programs.
    #[serde(default)]
    pub(super) program: BTreeMap<String, NodeProgram>,
    /// Whether single child processes are killed too, as by the OOM killer. The other faults stay as
    /// they are. Set it for a server that has to replace its workers.
    ///
    /// Default: only if the faults list `kill`, and the nodes run an `image` with its own command.
    pub(super) kill_children: Option<bool>,
    /// Environment variables for all nodes, including those of groups. Values may contain
    /// placeholders.
    #[serde(default)]
    pub(super) environment: BTreeMap<String, String>,
    /// The new version of the nodes. Each run then [upgrades](../guides/deployments.md#upgrades) them
    /// one after another, while the clients work.
    pub(super) upgrade: Option<UpgradeSpec>,
    /// The number of processors that each machine reports, from 1 to 64. Raise it for a program
    /// that sizes its thread pools by that number.
    ///
    /// Default: `1`.
    pub(super) processors: Option<Choices<u32>>,
    /// Decides [what a power loss can destroy](../concepts/simulated-linux.md). `"posix"` may lose
    /// anything that was not synced, including the name of a file whose directory was not synced.
    /// Choose `"ext4"` or `"xfs"` to test only what that file system can lose with its default
    /// options.
    ///
    /// Default: `"posix"`.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub(super) file_system: FileSystem,
    /// The capacity of `{data}`, from 64KiB to 16384GiB. Raise it for a server that preallocates
    /// large files or demands free space.
    ///
    /// Default: `"2GiB"`.
    #[serde(default, deserialize_with = "given")]
    pub(super) disk_size: Option<Bytes>,
    /// The memory of each machine, from 64MiB to 1024GiB. A run ends if a machine's processes use
    /// more, so raise it for a program with a large heap.
    ///
    /// Default: `"4GiB"`.
    #[serde(default, deserialize_with = "given")]
    pub(super) memory_size: Option<Bytes>,
    /// Whether to hold nodes to two stricter rules: a power loss can also destroy unsynced files
    /// from the node's first start, and a node has to start again after a failed sync. Turn it on
    /// once your system passes without it.
    #[serde(default)]
    pub(super) strict_disks: bool,
    /// Whether some runs [interrupt the first start](../guides/deployments.md) of these nodes. Groups
    /// do not inherit it.
    #[serde(default)]
    pub(super) interrupt_start: bool,
    /// Whether [Java and Python threads](../guides/flaky-causes.md#java-and-python) also stall
    /// within their own code. Turn it on to look for data races in those languages.
    #[serde(default)]
    pub(super) hooks: bool,
    /// Whether to measure [which lines of your programs run](../guides/campaigns.md#coverage).
    ///
    /// Default: `true`.
    pub(super) coverage: Option<bool>,
    /// Runs each node as a [container](containers.md) of this image, such as `"redis:7"`. It has
    /// the image's files, user, variables and working directory, and sees this file's folder
    /// read-only at `/quorate/project`. Its disks are `{data}` and the image's volumes.
    ///
    /// Without a `command`, the node runs the image's own, and behaves like a
    /// [Compose service](../guides/compose.md). A `command` also replaces the entrypoint, and runs
    /// in the image's `/bin/sh`. If the image has no shell, it has to be one program with its
    /// arguments.
    ///
    /// Default: nodes run the programs of your machine.
    pub(super) image: Option<String>,
}

/// `[floors]`
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct FloorsTable {
    /// How many operations have to be answered while faults are injected. Lower it for a system
    /// that is slow by design. It needs clients with a `model` or a `workload`.
    ///
    /// Default: one a second, or fewer if `clients.think` is long.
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
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ClientsTable {
    /// The number of clients, up to 250. More clients make more operations overlap.
    ///
    /// Default: 3, or 1 with `templates`.
    pub(super) count: Option<u32>,
    /// The kind of store against which the clients' history is checked:
    ///
    /// - `"register"`: each key holds a value that is read, written, or compared and set.
    /// - `"kv"`: each key holds a string that is read, replaced or appended to.
    /// - `"etcd"`: etcd's API. quorate has built-in clients for it, so you need no `command`.
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub(super) model: Option<Model>,
    /// A folder of [test templates](../guides/assertions.md): executables whose names say when they
    /// run. Use it for a system that is not a store. It excludes `model` and `workload`.
    pub(super) templates: Option<String>,
    /// Whether all clients share one `{data}` and one `/tmp`, and can read each machine's `{data}`
    /// at `/quorate/machines/NAME`. Use it for commands that pass state to each other in files.
    /// Containers have to share a volume instead.
    #[serde(default)]
    pub(super) share_files: bool,
    /// The operations to generate and check, for a system that offers more than single keys. Use
    /// `"list-append"` or `"rw-register"` for [transactions](../concepts/transactions.md). The
    /// others are [Maelstrom's workloads](maelstrom-models.md), such as `"kafka"` for a log.
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub(super) workload: Option<ClientWorkload>,
    /// The [consistency level](../concepts/transactions.md) that your database promises. It needs a
    /// `workload` of transactions.
    ///
    /// Default: strict serializability.
    #[serde(default, deserialize_with = "level")]
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub(super) consistency: Option<Consistency>,
    /// The command that runs each client. With a `model` or a `workload`, it has to speak the
    /// [client protocol](client-protocol.md). With `templates`, it prepares each client's machine.
    /// Otherwise it is the load itself, and is judged by its exit code.
    pub(super) command: Option<String>,
    /// Who chooses the operations. Change it for a client that has a generator of its own.
    #[serde(default)]
    pub(super) protocol: Protocol,
    /// Environment variables for the clients, which do not get those of the nodes.
    #[serde(default)]
    pub(super) environment: BTreeMap<String, String>,
    /// The operations that quorate may send. Set it if your store lacks some. The model `register`
    /// has `read`, `write`, `cas` and `add`, and `kv` has `get`, `put`, `append` and `txn`. The
    /// list has to include `read` or `get`.
    ///
    /// Default: all except `add` and `txn`.
    pub(super) operations: Option<Vec<String>>,
    /// The number of keys that the clients share, up to 10,000. Fewer keys cause more conflicts.
    /// The built-in etcd clients ignore it.
    ///
    /// Default: `"1..8"`.
    pub(super) keys: Option<Within<u32>>,
    /// The longest pause between two operations of a client. Lower it for more load, or raise it
    /// for cheaper runs. With `templates`, the default is ten times as long. For the built-in etcd
    /// clients it is the mean pause.
    ///
    /// Default: `"10ms..100ms"`.
    pub(super) think: Option<Within<Nanos>>,
    /// How long a client may take to answer. After that, the operation's outcome counts as unknown,
    /// and the client is restarted. Keep it above your client's own timeouts.
    ///
    /// Default: `"3s"`.
    #[serde(default, deserialize_with = "given")]
    pub(super) timeout: Option<Nanos>,
    /// The addresses that the built-in etcd clients connect to, separated by commas. Set it if your
    /// nodes use another port.
    ///
    /// Default: `"{each:{address}:2379}"`.
    pub(super) endpoints: Option<String>,
    /// Extra flags for the built-in etcd clients, such as `"--without leases,watches"` for a server
    /// that has only part of the API. `quorate etcd-client --help` lists them.
    pub(super) options: Option<String>,
    /// Runs each client as a container of this image, as `nodes.image` does for nodes. Use it if
    /// the clients need libraries that your machine lacks.
    ///
    /// Default: clients run the programs of your machine.
    pub(super) image: Option<String>,
    /// Runs each client as another container of this service, with its image, variables and
    /// volumes, but without its entrypoint. The Compose file's folder is at `/quorate/project`. Use
    /// it if the workload needs your application's libraries. It excludes `image`.
    ///
    /// Give a service `scale: 0` if it exists only for this purpose.
    ///
    /// Default: clients run the programs of your machine.
    pub(crate) service: Option<String>,
}

/// Reads a consistency level. Its own error has no separate remedy.
fn level<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Consistency>, D::Error> {
    let known = Vec::from_iter(Consistency::all().map(Consistency::name));
    let name = quorate_engine::document::read_name(deserializer, &known)?;
    name.parse().map(Some).map_err(|_| {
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
