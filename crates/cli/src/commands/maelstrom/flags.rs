//! The flags of Maelstrom and Jepsen, and the cluster file that says the same.

use std::path::{Path, PathBuf};

use clap::{Args, value_parser};
use quorate_base::user_text::{shell_path, shell_word};
use quorate_base::{Error, files};
use quorate_history::Consistency;
use toml::{Table, Value};

const WORKLOADS: [&str; 10] = [
    "echo",
    "unique-ids",
    "broadcast",
    "g-set",
    "g-counter",
    "pn-counter",
    "lin-kv",
    "kafka",
    "txn-list-append",
    "txn-rw-register",
];
const NEMESES: [&str; 3] = ["partition", "kill", "pause"];
const DEFAULT_NODES: u32 = 5;
const MAX_NODES: u32 = 250;
const MAX_CLIENTS: u32 = 10_000;
const SECONDS_A_DAY: f64 = 86_400.0;

/// Maelstrom's nodes share one clock and an idle machine, and only the nemesis loses messages.
const PERFECT_WORLD: &str = r#"
[faults]

[network]
base = "0s"
jitter = "0s"
tails = "0%"
loss = "0%"
duplicate = "0%"
reorder = "0%"
replay = "0%"

[clocks]
offset = "0s"
drift = "0%"
"#;
/// With this unit a thread stalls for at most a millisecond, which keeps it out of the latencies.
const TIME_UNIT: &str = "25ms";

#[derive(Debug, Args)]
pub(super) struct Flags {
    /// The program that runs a node
    #[arg(id = "scenarios", long = "bin", value_name = "FILE", required_unless_present_any = ["resume", "merge"])]
    pub(super) bin: Option<PathBuf>,
    /// Arguments for the --bin program, after -- if one begins with a dash; {data} is the node's
    /// disk
    #[arg(value_name = "ARGUMENT")]
    arguments: Vec<String>,
    /// The workload
    #[arg(short, long, value_name = "NAME", default_value = "lin-kv", value_parser = WORKLOADS)]
    pub(super) workload: String,
    /// How many nodes to run [default: 5]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=i64::from(MAX_NODES)))]
    node_count: Option<u32>,
    /// Run a node for each of these names; the nodes are still called n0, n1 and so on
    #[arg(short, long, visible_alias = "node", value_name = "NAMES", value_delimiter = ',')]
    #[arg(help_heading = "Nodes and network")]
    nodes: Vec<String>,
    /// Like --nodes, with a name on each line
    #[arg(long, value_name = "FILE", help_heading = "Nodes and network")]
    nodes_file: Option<PathBuf>,
    /// How many clients to run; 2n is two for each node
    #[arg(long, value_name = "N", default_value = "1n")]
    concurrency: String,
    /// For how many simulated seconds the clients work
    #[arg(id = "length", long = "time-limit", value_name = "SECONDS", default_value = "60", value_parser = number(0.001, SECONDS_A_DAY))]
    length: f64,
    /// About how many operations begin in a second
    #[arg(long, value_name = "RATE", default_value = "5", value_parser = number(0.0, 100_000.0))]
    rate: f64,
    /// The mean latency between servers
    #[arg(long, value_name = "MILLISECONDS", default_value = "0", value_parser = number(0.0, 3_600_000.0))]
    #[arg(help_heading = "Nodes and network")]
    latency: f64,
    /// The distribution of latencies
    #[arg(long, value_name = "NAME", default_value = "constant", value_parser = ["constant", "uniform", "exponential"])]
    #[arg(help_heading = "Nodes and network")]
    latency_dist: String,
    /// The kinds of faults; a node that was killed starts again, and gets its first messages again
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = NEMESES)]
    nemesis: Vec<String>,
    /// The mean time from a fault's beginning to its end, and from there to the next
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = number(0.01, SECONDS_A_DAY))]
    #[arg(help_heading = "Nodes and network")]
    nemesis_interval: f64,
    /// The neighbours that broadcast suggests to the nodes [default: grid]
    #[arg(long, value_name = "NAME", value_parser = ["grid", "line", "total", "tree", "tree2", "tree3", "tree4"])]
    #[arg(help_heading = "Workload")]
    topology: Option<String>,
    /// The consistency levels that transactions must satisfy [default: strict-serializable]
    #[arg(long, value_name = "LEVELS", value_delimiter = ',', help_heading = "Workload")]
    consistency_models: Vec<Consistency>,
    /// The share of the operations that have to succeed: from 0 to 1, or total
    #[arg(long, value_name = "SHARE", value_parser = share, help_heading = "Workload")]
    availability: Option<f64>,
    /// How many keys of transactions or logs are in use at a time [default: 10]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=10_000))]
    #[arg(help_heading = "Workload")]
    key_count: Option<u32>,
    /// How many operations a transaction has at most [default: 4]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1_000))]
    #[arg(help_heading = "Workload")]
    max_txn_length: Option<u32>,
    /// After how many writes a new key takes a key's place [default: 16]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    #[arg(help_heading = "Workload")]
    max_writes_per_key: Option<u32>,
    #[command(flatten)]
    remote: RemoteFlags,
}

/// Jepsen's flags for real machines and for its own log.
#[derive(Debug, Args)]
struct RemoteFlags {
    #[arg(long, hide = true)]
    username: Option<String>,
    #[arg(long, hide = true)]
    password: Option<String>,
    #[arg(long, hide = true)]
    ssh_private_key: Option<String>,
    #[arg(long, hide = true)]
    strict_host_key_checking: bool,
    #[arg(long, hide = true)]
    no_ssh: bool,
    #[arg(long, hide = true)]
    leave_db_running: bool,
    #[arg(long, hide = true)]
    logging_json: bool,
}

fn number(min: f64, max: f64) -> impl Fn(&str) -> Result<f64, String> + Clone {
    move |text| {
        let number = text.parse().ok().filter(|number| (min..=max).contains(number));
        number.ok_or_else(|| format!("give a number from {min} to {max}"))
    }
}

fn share(text: &str) -> Result<f64, String> {
    number(0.0, 1.0)(if text == "total" { "1" } else { text }).map_err(|it| it + ", or total")
}

fn seconds(number: f64) -> Value {
    let micros = (number * 1e6).round() as u64;
    let mut units = [(1_000_000, "s"), (1_000, "ms")].into_iter();
    let (size, unit) = units.find(|(size, _)| micros.is_multiple_of(*size)).unwrap_or((1, "us"));
    format!("{}{unit}", micros / size).into()
}

#[cfg(unix)]
fn is_executable(metadata: &std::fs::Metadata) -> bool {
    std::os::unix::fs::MetadataExt::mode(metadata) & 0o111 != 0
}

/// On other systems no cluster runs, and reading its file says so.
#[cfg(not(unix))]
fn is_executable(_: &std::fs::Metadata) -> bool {
    true
}

/// Whether a file is a text without a line `#!`. One with a byte-order mark gets its own error later.
#[expect(clippy::disallowed_methods, reason = "a program is no text to decode")]
fn lacks_interpreter(file: &Path) -> bool {
    let is_program = std::fs::read(file).is_ok_and(|bytes| bytes.starts_with(b"\x7fELF"));
    !is_program && files::read_lossy(file).is_ok_and(|text| !text.starts_with("#!"))
}

fn table<'a>(fields: impl IntoIterator<Item = (&'a str, Option<Value>)>) -> Table {
    fields.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}

impl Flags {
    fn has_transactions(&self) -> bool {
        self.workload.starts_with("txn-")
    }

    /// A sentence for each flag that changes nothing, or less than in Maelstrom.
    pub(super) fn ignored(&self) -> Vec<String> {
        let (remote, lacks_keys) =
            (&self.remote, !self.has_transactions() && self.workload != "kafka");
        let anywhere = [
            ("username", remote.username.is_some()),
            ("password", remote.password.is_some()),
            ("ssh-private-key", remote.ssh_private_key.is_some()),
            ("strict-host-key-checking", remote.strict_host_key_checking),
            ("no-ssh", remote.no_ssh),
            ("leave-db-running", remote.leave_db_running),
            ("logging-json", remote.logging_json),
        ];
        let of_workload = [
            ("topology", self.topology.is_some() && self.workload != "broadcast"),
            ("consistency-models", !self.consistency_models.is_empty() && !self.has_transactions()),
            ("key-count", self.key_count.is_some() && lacks_keys),
            ("max-txn-length", self.max_txn_length.is_some() && lacks_keys),
            ("max-writes-per-key", self.max_writes_per_key.is_some() && lacks_keys),
        ];
        let places = anywhere.map(|flag| (flag, "quorate"));
        let places = places.into_iter().chain(of_workload.map(|flag| (flag, &*self.workload)));
        let given = places.filter(|((_, is_given), _)| *is_given);
        let mut sentences = Vec::from_iter(given.map(|((name, _), place)| {
            format!("--{name} has no meaning for {place}, and is ignored")
        }));
        for word in self.arguments.iter().filter(|it| NEMESES.contains(&it.as_str())) {
            sentences.push(format!(
                "'{word}' is an argument of the node; write faults as --nemesis a,b"
            ));
        }
        let nodes = self.count_nodes().unwrap_or(DEFAULT_NODES);
        if nodes == 1 && self.nemesis.iter().any(|it| it == "partition") {
            sentences.push("a single node cannot be partitioned".into());
        }
        if self.count_clients(nodes).is_ok_and(|clients| clients < nodes) {
            sentences.push("some nodes have no client, and are never read".into());
        }
        if !self.nodes.is_empty() || self.nodes_file.is_some() {
            sentences
                .push("the nodes are called n0, n1 and so on, whatever names are given".into());
        }
        sentences
    }

    /// The text of a cluster file in the folder `out`, whose commands start in the present one.
    pub(super) fn cluster_file(&self, bin: &Path, out: &Path) -> Result<String, Error> {
        let nodes = self.count_nodes()?;
        let maelstrom = table([
            ("workload", Some(self.workload.as_str().into())),
            ("concurrency", Some(self.count_clients(nodes)?.into())),
            ("rate", Some(self.rate.into())),
            ("latency", Some(seconds(self.latency / 1e3))),
            ("latency_dist", Some(self.latency_dist.as_str().into())),
            ("nemesis", Some(self.nemesis.clone().into())),
            ("nemesis_interval", Some(seconds(self.nemesis_interval))),
            ("topology", self.topology.as_deref().map(Value::from)),
            ("consistency", self.level()?.map(|level| level.name().into())),
            ("availability", self.availability.map(Value::from)),
            ("key_count", self.key_count.map(Value::from)),
            ("max_txn_length", self.max_txn_length.map(Value::from)),
            ("max_writes_per_key", self.max_writes_per_key.map(Value::from)),
        ]);
        let nodes =
            table([("count", Some(nodes.into())), ("command", Some(self.command(bin)?.into()))]);
        let file = table([
            (
                "directory",
                Some(quorate_run_core::way_between(out, ".".as_ref()).display().to_string().into()),
            ),
            ("length", Some(seconds(self.length))),
            ("time_unit", Some(TIME_UNIT.into())),
            ("nodes", Some(nodes.into())),
            ("maelstrom", Some(maelstrom.into())),
        ]);
        Ok(format!("# Each 'quorate maelstrom test' overwrites this file.\n{file}{PERFECT_WORLD}"))
    }

    /// As in Maelstrom, the program is a file's name, and is not looked for in `PATH`.
    fn command(&self, bin: &Path) -> Result<String, Error> {
        let program = shell_path(Path::new(".").join(bin).components().collect::<PathBuf>());
        let refuse = |what: &str, remedy: String| {
            Err(Error::with_remedy(format!("{} {what}", bin.display()), remedy))
        };
        let metadata = bin.metadata().map_err(|error| {
            let remedy = "give the path of one executable file; it is not looked for in PATH";
            Error::with_remedy(format!("{}: {error}", bin.display()), remedy)
        })?;
        if !metadata.is_file() {
            return refuse("is not an executable file", "name the node's program".to_owned());
        } else if !is_executable(&metadata) {
            return refuse(
                "is not an executable file",
                format!("a script needs a line #! and: chmod +x {program}"),
            );
        } else if lacks_interpreter(bin) {
            return refuse(
                "names no interpreter",
                "begin it with a line such as #!/usr/bin/env python3".to_owned(),
            );
        }
        // Web pages turn the first dash of a flag into a longer one.
        if let Some(word) = self.arguments.iter().find(|it| it.starts_with(['–', '—', '−'])) {
            return Err(Error::with_remedy(
                format!("{} begins with a typographic dash", shell_word(word)),
                "type the flag anew, with --",
            ));
        }
        let arguments = self.arguments.iter().map(shell_word);
        Ok(arguments.fold(format!("exec {program}"), |command, word| command + " " + &word))
    }

    fn count_nodes(&self) -> Result<u32, Error> {
        let read =
            |file: &PathBuf| files::read(file).map_err(|error| Error::unreadable(file, &error));
        let listed = self.nodes_file.as_ref().map(read).transpose()?;
        let named =
            self.nodes.len() + listed.as_ref().map_or(0, |it| it.split_whitespace().count());
        match self.node_count.unwrap_or(named as u32) {
            0 if listed.is_none() => Ok(DEFAULT_NODES),
            count @ 1..=MAX_NODES => Ok(count),
            count => Err(Error::with_remedy(
                format!("there cannot be {count} nodes"),
                format!("name 1 to {MAX_NODES}"),
            )),
        }
    }

    fn count_clients(&self, nodes: u32) -> Result<u32, Error> {
        let text = self.concurrency.as_str();
        let (number, unit) = text.strip_suffix('n').map_or((text, 1), |number| (number, nodes));
        let count = number.parse().ok().and_then(|number| unit.checked_mul(number));
        count.filter(|count| (1..=MAX_CLIENTS).contains(count)).ok_or_else(|| {
            Error::with_remedy(
                format!(
                    "--concurrency {} is no number of 1 to {MAX_CLIENTS} clients",
                    shell_word(text)
                ),
                "write 10 for ten clients, or 2n for two at each node",
            )
        })
    }

    /// The one of the levels that implies the others.
    fn level(&self) -> Result<Option<Consistency>, Error> {
        let levels = &self.consistency_models;
        if levels.is_empty() || !self.has_transactions() {
            return Ok(None);
        }
        let strongest = levels.iter().find(|level| levels.iter().all(|it| level.implies(*it)));
        strongest.copied().map(Some).ok_or_else(|| {
            Error::with_remedy(
                "none of the levels of --consistency-models implies all others",
                "run the test once for each",
            )
        })
    }
}
