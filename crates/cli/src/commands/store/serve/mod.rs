//! `quorate serve`: runs one member of a cluster as a process. This module owns the flags, which
//! are etcd's, and the messages; the server owns everything else.

mod network_flags;

use std::num::{NonZeroU32, NonZeroU64};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use clap::{ArgAction, Args, Command, FromArgMatches as _, ValueEnum};
use quorate_base::Error;
use quorate_base::user_text::{shell_path, shell_word};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::{
    parse_bytes, parse_count, parse_duration, parse_number,
};
use quorate_cli_core::output::Output;
use quorate_server::{
    About, InitialCluster, InitialState, Limits, LoginTokens, Options, OptionsError, Retention,
    RunError, ServeError, Settings, Timing, Url,
};
use serde_json::json;

use self::network_flags::{ConnectionArgs, TlsArgs};
use super::logging::{self, LogFormat, LogLevel};

const EXAMPLES: &str = "\
Examples:
  quorate serve --data-dir /var/lib/quorate
  etcdctl put greeting hello

  # The first of three members on one machine; two and three accordingly.
  members=one=http://127.0.0.1:2380,two=http://127.0.0.1:2480
  members=$members,three=http://127.0.0.1:2580
  quorate serve --name one --initial-cluster $members \\
    --listen-client-urls http://127.0.0.1:2379 \\
    --listen-peer-urls http://127.0.0.1:2380";

/// etcd's default, for `--quota-backend-bytes 0`.
const DEFAULT_QUOTA_BYTES: u64 = 2 << 30;

/// The options that fix a member's identity and cluster before its first start.
#[derive(Clone, Debug, Args)]
pub(crate) struct FoundingArgs {
    /// This member's name, as in --initial-cluster
    #[arg(long, value_name = "NAME", default_value = "default")]
    name: String,
    /// The member's data directory [default: NAME.quorate]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Where etcd or etcdutl has its log, if not in its data directory. quorate only reads it, and
    /// keeps its own log in --data-dir
    #[arg(long, value_name = "DIR")]
    pub(super) wal_dir: Option<PathBuf>,
    /// The founding members, the same list for each of them [default: this member alone]. Like the
    /// other --initial flags, it is ignored once the member has data
    #[arg(long, value_name = "NAME=URL,…", value_parser = parse::<InitialCluster>)]
    initial_cluster: Option<InitialCluster>,
    /// A token that distinguishes clusters with the same addresses; the same for all members
    #[arg(long, value_name = "TOKEN", default_value = "etcd-cluster")]
    initial_cluster_token: String,
    /// The URLs at which other members reach this one, comma-separated [default: --listen-peer-urls
    /// of 'quorate serve']
    #[arg(long, value_name = "URL", value_delimiter = ',', value_parser = parse::<Url>)]
    initial_advertise_peer_urls: Vec<Url>,
}

impl FoundingArgs {
    /// The command that starts the member from its directory after it was founded with these
    /// options.
    pub(crate) fn serve_command(&self, data_dir: &Path) -> String {
        let mut command = format!("quorate serve --data-dir {}", shell_path(data_dir));
        let mut add_flag = |flag: &str, value: String, default: &str| {
            if value != default {
                let separator = if value.starts_with('-') { '=' } else { ' ' };
                command += &format!(" --{flag}{separator}{}", shell_word(value));
            }
        };
        add_flag("name", self.name.clone(), "default");
        add_flag("initial-cluster-token", self.initial_cluster_token.clone(), "etcd-cluster");
        let cluster = self.initial_cluster.as_ref().map(ToString::to_string);
        add_flag("initial-cluster", cluster.unwrap_or_default(), "");
        let list = |urls: &[Url]| urls.iter().map(Url::to_string).collect::<Vec<_>>().join(",");
        add_flag("initial-advertise-peer-urls", list(&self.initial_advertise_peer_urls), "");
        let own = self.initial_cluster.as_ref().and_then(|cluster| cluster.urls_of(&self.name));
        let own = own.unwrap_or(&self.initial_advertise_peer_urls);
        // A listen URL needs an IP address, not a host name.
        if own.iter().all(|url| url.ip().is_some()) {
            add_flag("listen-peer-urls", list(own), "");
        }
        command
    }
}

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ServeArgs {
    #[command(flatten)]
    founding: FoundingArgs,
    /// Read all settings from this file, in etcd's format, and none from flags or the environment
    // `etcd_flags` replaces it by the file's settings before the grammar sees it.
    #[arg(long = "config-file", value_name = "FILE")]
    _config_file: Option<PathBuf>,
    /// URLs to listen at for clients, comma-separated
    #[arg(
        long,
        value_name = "URL",
        value_delimiter = ',',
        value_parser = parse::<Url>,
        default_value = "http://localhost:2379"
    )]
    listen_client_urls: Vec<Url>,
    /// URLs to listen at for other members, comma-separated
    #[arg(
        long,
        value_name = "URL",
        value_delimiter = ',',
        value_parser = parse::<Url>,
        default_value = "http://localhost:2380"
    )]
    listen_peer_urls: Vec<Url>,
    /// The URLs at which clients reach this member, comma-separated [default: --listen-client-urls]
    #[arg(long, value_name = "URL", value_delimiter = ',', value_parser = parse::<Url>)]
    advertise_client_urls: Vec<Url>,
    /// URLs that serve only health checks and metrics, comma-separated
    #[arg(long, value_name = "URL", value_delimiter = ',', value_parser = parse::<Url>)]
    listen_metrics_urls: Vec<Url>,
    /// Whether the members found a new cluster, or this one joins an existing one that has added it
    #[arg(long, value_name = "STATE", default_value = "new")]
    initial_cluster_state: ClusterState,
    /// How often a leader sends heartbeats, in milliseconds
    #[arg(long, value_name = "MS", default_value = "100", value_parser = parse_number::<u32>)]
    #[arg(help_heading = "Timing")]
    heartbeat_interval: u32,
    /// How long members wait for a heartbeat before they elect a leader, in milliseconds; the same
    /// for all members
    #[arg(long, value_name = "MS", default_value = "1000", value_parser = parse_number::<u32>)]
    #[arg(help_heading = "Timing")]
    election_timeout: u32,
    /// Take a snapshot, which shortens the log, after this many writes
    #[arg(long, value_name = "N", default_value = "10000", value_parser = parse_count::<NonZeroU64>)]
    #[arg(help_heading = "Storage")]
    snapshot_count: NonZeroU64,
    /// The quota for the keys, values, history, leases and users; beyond it the member refuses
    /// writes and raises an alarm [0: 2 GiB; below 0: no limit]
    #[arg(long, value_name = "BYTES", default_value = "0", allow_negative_numbers = true,
          value_parser = parse_quota)]
    #[arg(help_heading = "Storage")]
    quota_backend_bytes: i64,
    /// The maximum size of one response, at least 2 MiB; a request for more is refused [default:
    /// 256 MiB for writes, no limit for reads]
    #[arg(long, value_name = "BYTES", value_parser = parse_answer_bytes, help_heading = "Limits")]
    max_answer_bytes: Option<u64>,
    /// The memory budget of all large read responses together, at least 2 MiB; they are streamed,
    /// so each may be larger
    #[arg(long, value_name = "BYTES", default_value = "268435456", value_parser = parse_answer_bytes)]
    #[arg(help_heading = "Limits")]
    list_memory_bytes: u64,
    /// Compact automatically, and keep this much history: a number of hours (24), a duration (30m),
    /// or a number of revisions [0: never compact automatically]
    #[arg(long, value_name = "LENGTH", default_value = "0", help_heading = "Storage")]
    auto_compaction_retention: String,
    /// What --auto-compaction-retention counts: time or revisions
    #[arg(long, value_name = "MODE", default_value = "periodic", help_heading = "Storage")]
    auto_compaction_mode: CompactionMode,
    /// The largest request that a client may send
    #[arg(long, value_name = "BYTES", default_value = "1572864", value_parser = parse_bytes)]
    #[arg(help_heading = "Limits")]
    max_request_bytes: u64,
    /// How many operations each branch of a transaction may have
    #[arg(long, value_name = "N", default_value = "128", value_parser = parse_number::<usize>)]
    #[arg(help_heading = "Limits")]
    max_txn_ops: usize,
    /// How many learners, which are members without a vote, the cluster may have
    #[arg(long, value_name = "N", default_value = "1", value_parser = parse_number::<usize>)]
    #[arg(help_heading = "Limits")]
    max_learners: usize,
    /// The tokens that clients get when they log in: `simple`, or
    /// `jwt,pub-key=FILE,priv-key=FILE,sign-method=RS256,ttl=10m`
    #[arg(long, value_name = "KIND", default_value = "simple", help_heading = "Authentication")]
    auth_token: LoginTokens,
    /// How long an unused simple token stays valid, in seconds
    #[arg(long, value_name = "SECONDS", default_value = "300", value_parser = parse_count::<NonZeroU32>)]
    #[arg(help_heading = "Authentication")]
    auth_token_ttl: NonZeroU32,
    /// How often a watch without events is notified of its progress
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = parse_duration)]
    #[arg(help_heading = "Timing")]
    watch_progress_notify_interval: Duration,
    /// How often members compare their data
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = parse_duration)]
    #[arg(help_heading = "Storage")]
    compact_hash_check_time: Duration,
    /// How often the member reads all of its files from the disk, to find damage [0: never]
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = parse_interval)]
    #[arg(help_heading = "Storage")]
    scrub_interval: Duration,
    /// The size of each file of the log, from 4 KiB to 1 GiB
    #[arg(long, value_name = "BYTES", default_value = "64MiB", value_parser = parse_segment_bytes)]
    #[arg(help_heading = "Storage")]
    wal_segment_bytes: u64,
    /// How many log entries to keep before a snapshot's index, for members that lag a little
    /// [default: half of --snapshot-count]
    #[arg(long, value_name = "N", value_parser = parse_number::<u64>, help_heading = "Storage")]
    snapshot_catchup_entries: Option<u64>,
    /// Log events of this level and above
    #[arg(long, value_name = "LEVEL", default_value = "info", help_heading = "Logging")]
    log_level: LogLevel,
    /// The format of the log: lines for people, or JSON with etcd's fields
    #[arg(long, value_name = "FORMAT", default_value = "console", help_heading = "Logging")]
    log_format: LogFormat,
    /// Log each request that takes longer than this, with its keys and its client
    #[arg(long, value_name = "DURATION", default_value = "300ms", value_parser = parse_duration)]
    #[arg(help_heading = "Logging")]
    warning_unary_request_duration: Duration,
    /// Log each read of keys, and each step of the member, that takes longer than this
    #[arg(long, value_name = "DURATION", default_value = "100ms", value_parser = parse_duration)]
    #[arg(help_heading = "Logging")]
    warning_apply_duration: Duration,
    /// The cost of the hashes of new passwords, from 4 to 31
    #[arg(long, value_name = "N", default_value = "10", value_parser = parse_number::<u32>)]
    #[arg(help_heading = "Authentication")]
    bcrypt_cost: u32,
    /// Refuse a membership change that may leave the cluster without a quorum
    #[arg(long, value_name = "BOOL", default_value = "true", action = ArgAction::Set)]
    #[arg(help_heading = "Unsafe")]
    strict_reconfig_check: bool,
    /// Make this member the only one of its cluster, after a majority is lost for good
    #[arg(long, help_heading = "Unsafe")]
    force_new_cluster: bool,
    /// Acknowledge writes without waiting for the disk: a crash of the machine loses them
    #[arg(long, help_heading = "Unsafe")]
    unsafe_no_fsync: bool,
    #[command(flatten)]
    connections: ConnectionArgs,
    #[command(flatten)]
    tls: TlsArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum CompactionMode {
    Periodic,
    Revision,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ClusterState {
    New,
    Existing,
}

/// Serves until the process gets a signal to stop.
pub(crate) fn run(args: &ServeArgs, output: &Output) -> Result<Exit, Error> {
    logging::init(args.log_level, args.log_format);
    let settings = to_settings(args)?;
    let started = |about: &About| {
        // Clients see only the version of etcd's API, so the log has to say which release runs.
        let program = quorate_cli_core::build_info::current();
        tracing::info!("starts member {:x} ({}), release {program}", about.member_id, about.name);
        warn(about, output);
    };
    let ready = |about: &About| announce(about, &settings.options, output);
    match quorate_server::serve_with(&settings, started, ready) {
        Ok(()) => Ok(Exit::Success),
        // The member was removed from its cluster, as its operator wanted.
        Err(ServeError::Run(error @ RunError::Removed)) => {
            output.message(format_args!("{error}; {}", error.remedy().unwrap_or_default()));
            Ok(Exit::Success)
        }
        Err(error) => Err(to_error(&error)),
    }
}

/// Parses the store's quota: 0 means the default, and a negative number no limit.
fn parse_quota(text: &str) -> Result<i64, String> {
    text.parse()
        .or_else(|_| parse_bytes(text).map(|bytes| i64::try_from(bytes).unwrap_or(i64::MAX)))
}

/// Parses the interval of a task that zero turns off.
fn parse_interval(text: &str) -> Result<Duration, String> {
    if matches!(text, "0" | "0s") { Ok(Duration::ZERO) } else { parse_duration(text) }
}

fn parse_answer_bytes(text: &str) -> Result<u64, String> {
    const MIN_BYTES: u64 = 2 << 20;
    let bytes = parse_bytes(text)?;
    if bytes < MIN_BYTES { Err("give at least 2MiB".to_owned()) } else { Ok(bytes) }
}

/// The bounds are those that the simulator's scenarios have.
fn parse_segment_bytes(text: &str) -> Result<u64, String> {
    let bytes = parse_bytes(text)?;
    let is_valid = (4 << 10..=1 << 30).contains(&bytes);
    if is_valid { Ok(bytes) } else { Err("give 4KiB to 1GiB".to_owned()) }
}

/// Parses a value, and appends the remedy to the error message.
fn parse<T: FromStr<Err = OptionsError>>(text: &str) -> Result<T, String> {
    text.parse().map_err(|error: OptionsError| match error.remedy() {
        Some(remedy) => format!("{error}; {remedy}"),
        None => error.to_string(),
    })
}

/// How much history to keep; `None` for all of it.
fn retention(args: &ServeArgs) -> Result<Option<Retention>, Error> {
    let length = &args.auto_compaction_retention;
    let (hours, number) = (length.parse().ok(), length.parse::<u64>().ok());
    if number == Some(0) {
        return Ok(None);
    }
    let hours = hours.map(|hours: u32| Duration::from_secs(u64::from(hours) * 3_600));
    // etcd accepts a duration in revision mode, and takes its nanoseconds as the count.
    let nanoseconds = || {
        let count = u64::try_from(parse_duration(length).ok()?.as_nanos()).ok()?;
        tracing::warn!(
            "--auto-compaction-retention={length} keeps {count} revisions; for a time, use \
             --auto-compaction-mode periodic"
        );
        Some(count)
    };
    Ok(Some(match args.auto_compaction_mode {
        CompactionMode::Revision => {
            Retention::Revisions(number.or_else(nanoseconds).ok_or_else(|| {
                let what =
                    format!("--auto-compaction-retention: '{length}' is not a number of revisions");
                Error::with_remedy(what, "write a number, or use --auto-compaction-mode periodic")
            })?)
        }
        CompactionMode::Periodic => {
            let length = match hours {
                Some(length) => length,
                None => parse_duration(length).map_err(Error::new)?,
            };
            Retention::Time(u64::try_from(length.as_nanos()).unwrap_or(u64::MAX / 4))
        }
    }))
}

/// Turns the flags into the server's settings.
fn to_settings(args: &ServeArgs) -> Result<Settings, Error> {
    let mut settings = Settings::new(to_options(args)?);
    settings.strict_reconfig_check = args.strict_reconfig_check;
    settings.force_new_cluster = args.force_new_cluster;
    settings.unsafe_no_fsync = args.unsafe_no_fsync;
    settings.scrub_interval = Some(args.scrub_interval).filter(|interval| !interval.is_zero());
    settings.wal_segment_bytes = args.wal_segment_bytes;
    settings.list_memory_bytes = args.list_memory_bytes;
    settings.max_list_bytes = args.max_answer_bytes;
    settings.etcd_wal_dir = args.founding.wal_dir.clone();
    settings.warning_unary_request_duration = args.warning_unary_request_duration;
    settings.warning_apply_duration = args.warning_apply_duration;
    settings.bcrypt_cost = args.bcrypt_cost;
    let advertised =
        [&args.founding.initial_advertise_peer_urls[..], &args.listen_peer_urls].concat();
    args.connections.apply(&mut settings, &advertised);
    args.tls.apply(&mut settings);
    Ok(settings)
}

/// Turns the flags into the server's options.
fn to_options(args: &ServeArgs) -> Result<Options, Error> {
    let FoundingArgs {
        name,
        data_dir,
        wal_dir: _,
        initial_cluster,
        initial_cluster_token,
        initial_advertise_peer_urls,
    } = args.founding.clone();
    let advertised = match &initial_advertise_peer_urls[..] {
        [] => &args.listen_peer_urls,
        advertised => advertised,
    };
    let alone = || InitialCluster::alone(&name, advertised);
    let millis = |millis: u32| Duration::from_millis(u64::from(millis));
    let options = Options {
        data_dir: data_dir.unwrap_or_else(|| format!("{name}.quorate").into()),
        listen_client_urls: args.listen_client_urls.clone(),
        listen_peer_urls: args.listen_peer_urls.clone(),
        initial_cluster: initial_cluster.unwrap_or_else(alone),
        name,
        initial_state: match args.initial_cluster_state {
            ClusterState::New => InitialState::New,
            ClusterState::Existing => InitialState::Existing,
        },
        initial_cluster_token,
        timing: Timing {
            heartbeat_interval: millis(args.heartbeat_interval),
            election_timeout: millis(args.election_timeout),
        },
        snapshot_count: args.snapshot_count.get(),
        quota_bytes: match args.quota_backend_bytes {
            0 => Some(DEFAULT_QUOTA_BYTES),
            bytes => u64::try_from(bytes).ok(),
        },
        max_answer_bytes: args.max_answer_bytes.unwrap_or(Options::DEFAULT_MAX_ANSWER_BYTES),
        advertise_client_urls: args.advertise_client_urls.clone(),
        listen_metrics_urls: args.listen_metrics_urls.clone(),
        limits: Limits {
            max_request_bytes: usize::try_from(args.max_request_bytes).unwrap_or(usize::MAX / 4),
            max_txn_operations: args.max_txn_ops,
            max_learners: args.max_learners,
            login_tokens: args.auth_token.clone(),
            auth_token_ttl: Duration::from_secs(args.auth_token_ttl.get().into()),
            watch_progress: args.watch_progress_notify_interval,
            comparison: args.compact_hash_check_time,
            snapshot_keep: args.snapshot_catchup_entries,
            retention: retention(args)?,
        },
        client_tls: args.tls.of_clients(),
        peer_tls: args.tls.of_peers(),
    };
    let own = options.initial_cluster.urls_of(&options.name);
    if let (Some(own), [_, ..]) = (own, &initial_advertise_peer_urls[..])
        && !options.has_data()
        && !Url::resolve_alike(own, &initial_advertise_peer_urls)
    {
        let what = "--initial-advertise-peer-urls and --initial-cluster give different URLs for this member";
        return Err(Error::with_remedy(what, "name the same URLs in both"));
    }
    Ok(options)
}

/// The server's options for `restore` and `migrate`: `founding`, and defaults for the rest.
pub(crate) fn founding_options(founding: &FoundingArgs) -> Result<Options, Error> {
    let default = ServeArgs::augment_args(Command::new("serve")).get_matches_from(["serve"]);
    let default = ServeArgs::from_arg_matches(&default).expect("every flag has a default");
    to_options(&ServeArgs { founding: founding.clone(), ..default })
}

/// Warns of addresses without a listener, and of damage that recovery found on the disk.
fn warn(about: &About, output: &Output) {
    for url in &about.unheard_peer_urls {
        output.warning(format_args!(
            "the others reach this member at {url}, where it does not listen \
             (--listen-peer-urls): this works only if a proxy forwards the connections"
        ));
    }
    let recovery = &about.recovery;
    if let Some(tail) = &recovery.torn_tail {
        output.warning(format_args!(
            "{} ended in {} half-written bytes at offset {}, which a power loss leaves; \
             they are cut off",
            tail.segment, tail.bytes, tail.offset
        ));
    }
    for bit in &recovery.flipped_bits {
        output.warning(format_args!(
            "{}: a bit had flipped in byte {}; it is set right, and nothing is lost",
            bit.segment, bit.offset
        ));
    }
    let meaning = if about.in_doubt {
        "the member gets what is lost from the others, and until then votes only for a log that has it"
    } else {
        "nothing that the member needs was in it"
    };
    if let Some((last, others)) = recovery.log_damage.split_last() {
        for damage in others {
            output.warning(damage);
        }
        output.warning(format_args!("{last}; {meaning}"));
    }
    for (index, error) in &recovery.damaged_stores {
        let from = match recovery.snapshot {
            Some(older) => format!("an older snapshot, as of entry {older}, and its log"),
            None => "its log alone".to_owned(),
        };
        output.warning(format_args!(
            "the store as of entry {index} cannot be opened: {error}; the member goes on \
             from {from}"
        ));
    }
    if let Some(why) = &recovery.started_over {
        output.warning(format_args!(
            "{why}; the member has started over: it gets everything from the others, and \
             until then votes only for a log that has it"
        ));
    } else {
        for damaged in &recovery.damaged_snapshots {
            output.warning(damaged);
        }
    }
    for file in &recovery.set_aside {
        output.message(format_args!("set aside: {file}"));
    }
    for segment in &recovery.store.rebuilt {
        output.warning(format_args!(
            "segment {segment} of the store: its keys file was damaged, and is written \
             anew from its data"
        ));
    }
}

/// Announces that the member serves clients.
fn announce(about: &About, options: &Options, output: &Output) {
    let urls = |urls: &[Url]| urls.iter().map(Url::to_string).collect::<Vec<_>>();
    let (clients, peers) = (urls(&about.client_urls), urls(&about.peer_urls));
    if output.logs_json() {
        // The names of the fields are etcd's.
        tracing::info!(
            "local-member-id" = format!("{:x}", about.member_id),
            "cluster-id" = format!("{:x}", about.cluster_id),
            "name" = about.name,
            "listen-client-urls" = clients.join(","),
            "listen-peer-urls" = peers.join(","),
            "data-dir" = options.data_dir.display().to_string(),
            "ready: member {:x} ({})",
            about.member_id,
            about.name,
        );
    }
    if output.is_json() {
        output.json(&json!({
            "ready": true,
            "name": about.name,
            "member_id": format!("{:x}", about.member_id),
            "cluster_id": format!("{:x}", about.cluster_id),
            "client_urls": clients,
            "peer_urls": peers,
            "metrics_urls": urls(&about.metrics_urls),
            "data_dir": options.data_dir,
            "recovered_entries": about.recovery.entries,
        }));
        return;
    }
    output.data(format_args!(
        "ready: member {:x} ({}) of cluster {:x}, clients at {}, peers at {}, data in {}",
        about.member_id,
        about.name,
        about.cluster_id,
        clients.join(" "),
        peers.join(" "),
        options.data_dir.display(),
    ));
}

fn to_error(error: &ServeError) -> Error {
    let what = error.to_string();
    match error.remedy() {
        Some(remedy) => Error::with_remedy(what, remedy),
        None => Error::new(what),
    }
}
