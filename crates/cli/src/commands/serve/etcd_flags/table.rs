//! The table of etcd's flags, and how `quorate serve` handles each. It passes on the flags that it
//! supports. It ignores a flag without an effect, with a warning unless the value matches quorate's
//! behaviour. It refuses a flag that it cannot safely ignore.

/// How a flag of etcd's is handled.
#[derive(Clone, Copy)]
pub(super) enum Meaning {
    /// `quorate serve` has the flag, and it takes a value.
    Ours,
    /// Like `Supported`, but zero means the default.
    OursUnlessZero,
    /// `quorate serve` has the flag as a switch: `true` sets it.
    Switch,
    /// Like `Switch`, but on unless it is set to `false`.
    DefaultSwitch,
    /// The flag has no effect. Holds the values that need no warning, and the reason.
    Idle(&'static [&'static str], &'static str),
    /// Like `Ignored`, for a switch.
    IdleSwitch(&'static str, &'static str),
    /// The flag is refused. Holds the values that are accepted anyway, and the reason.
    Refused(&'static [&'static str], &'static str),
    /// The flag has no effect, and its value is optional. Holds the reason.
    Obsolete(&'static str),
    /// A list of experimental features, each on or off.
    FeatureGates,
}

use Meaning::{
    DefaultSwitch, FeatureGates, Idle, IdleSwitch, Obsolete, Ours, OursUnlessZero, Refused, Switch,
};

const NO_BBOLT: &str = "the store has files of its own, which it keeps in order by itself";
const NO_DISCOVERY: &str = "there is no discovery service: name the members in --initial-cluster";
const NO_V2: &str = "there is no v2 store";
const NO_EXPERIMENTS: &str = "there are no experimental features";
const COMPARED: &str = "members compare their data every --compact-hash-check-time";
const TIMES: &str = "connections have etcd's usual times";
const NO_TRACING: &str = "requests are not traced";
const LOGS: &str = "events go to standard error, a line each";

pub(super) const FLAGS: &[(&str, Meaning)] = &[
    ("name", Ours),
    ("data-dir", Ours),
    ("wal-dir", Idle(&[], "the log lies in --data-dir")),
    ("snapshot-count", OursUnlessZero),
    ("heartbeat-interval", Ours),
    ("election-timeout", Ours),
    ("initial-election-tick-advance", IdleSwitch("true", "elections have their usual time")),
    ("listen-peer-urls", Ours),
    ("listen-client-urls", Ours),
    ("listen-client-http-urls", Ours),
    ("max-snapshots", Idle(&[], "two are kept")),
    ("max-wals", Idle(&[], "the log keeps what it needs")),
    ("memory-mlock", IdleSwitch("false", "memory is not locked")),
    ("quota-backend-bytes", Ours),
    ("backend-bbolt-freelist-type", Idle(&["map"], NO_BBOLT)),
    ("backend-batch-interval", Idle(&["0", "0s"], NO_BBOLT)),
    ("backend-batch-limit", Idle(&["0"], NO_BBOLT)),
    ("max-txn-ops", Ours),
    ("max-request-bytes", Ours),
    ("max-concurrent-streams", OursUnlessZero),
    (
        "grpc-keepalive-min-time",
        Idle(&["5s", "5000000000ns"], "clients may ping as often as they like"),
    ),
    ("grpc-keepalive-interval", OursUnlessZero),
    ("grpc-keepalive-timeout", OursUnlessZero),
    ("socket-reuse-port", Switch),
    ("socket-reuse-address", IdleSwitch("true", "addresses can be used again at once")),
    ("enable-grpc-gateway", DefaultSwitch),
    ("raft-read-timeout", Idle(&["5s", "5000000000"], TIMES)),
    ("raft-write-timeout", Idle(&["5s", "5000000000"], TIMES)),
    ("feature-gates", FeatureGates),
    ("initial-advertise-peer-urls", Ours),
    ("initial-cluster", Ours),
    ("initial-cluster-state", Ours),
    ("initial-cluster-token", Ours),
    ("advertise-client-urls", Ours),
    ("discovery", Refused(&[], NO_DISCOVERY)),
    ("discovery-token", Refused(&[], NO_DISCOVERY)),
    ("discovery-endpoints", Refused(&[], NO_DISCOVERY)),
    ("discovery-srv", Refused(&[], NO_DISCOVERY)),
    ("discovery-srv-name", Idle(&[], NO_DISCOVERY)),
    ("discovery-dial-timeout", Idle(&["2s"], NO_DISCOVERY)),
    ("discovery-request-timeout", Idle(&["5s"], NO_DISCOVERY)),
    ("discovery-keepalive-time", Idle(&["2s"], NO_DISCOVERY)),
    ("discovery-keepalive-timeout", Idle(&["6s"], NO_DISCOVERY)),
    ("discovery-insecure-transport", IdleSwitch("true", NO_DISCOVERY)),
    ("discovery-insecure-skip-tls-verify", IdleSwitch("false", NO_DISCOVERY)),
    ("discovery-cert", Idle(&[], NO_DISCOVERY)),
    ("discovery-key", Idle(&[], NO_DISCOVERY)),
    ("discovery-cacert", Idle(&[], NO_DISCOVERY)),
    ("discovery-user", Idle(&[], NO_DISCOVERY)),
    ("discovery-password", Idle(&[], NO_DISCOVERY)),
    ("discovery-fallback", Idle(&["exit", "proxy"], NO_DISCOVERY)),
    ("discovery-proxy", Idle(&[], NO_DISCOVERY)),
    ("strict-reconfig-check", DefaultSwitch),
    ("pre-vote", IdleSwitch("true", "members always ask before they stand for election")),
    ("auto-compaction-retention", OursUnlessZero),
    ("auto-compaction-mode", Ours),
    ("v2-deprecation", Idle(&["not-yet", "write-only", "gone"], NO_V2)),
    ("cert-file", Ours),
    ("key-file", Ours),
    ("client-cert-auth", Switch),
    ("client-cert-file", Idle(&[], "no server calls itself as a client")),
    ("client-key-file", Idle(&[], "no server calls itself as a client")),
    ("client-crl-file", Ours),
    ("client-cert-allowed-hostname", Ours),
    ("trusted-ca-file", Ours),
    ("auto-tls", Switch),
    ("peer-cert-file", Ours),
    ("peer-key-file", Ours),
    ("peer-client-cert-auth", Switch),
    ("peer-client-cert-file", Ours),
    ("peer-client-key-file", Ours),
    ("peer-trusted-ca-file", Ours),
    ("peer-cert-allowed-cn", Ours),
    ("peer-cert-allowed-hostname", Ours),
    ("peer-auto-tls", Switch),
    ("self-signed-cert-validity", Idle(&["1"], "a certificate is made at each start")),
    ("peer-crl-file", Ours),
    ("cipher-suites", Ours),
    ("cors", Ours),
    ("host-whitelist", Ours),
    ("tls-min-version", Ours),
    ("tls-max-version", Ours),
    ("auth-token", Ours),
    ("bcrypt-cost", Ours),
    ("auth-token-ttl", OursUnlessZero),
    ("enable-pprof", IdleSwitch("false", "there are no profiles")),
    ("metrics", Idle(&["basic"], "there are the basic ones")),
    ("listen-metrics-urls", Ours),
    ("logger", Idle(&["zap"], LOGS)),
    ("log-outputs", Idle(&["default", "stderr"], LOGS)),
    ("log-level", Ours),
    ("log-format", Ours),
    ("enable-log-rotation", IdleSwitch("false", LOGS)),
    ("log-rotation-config-json", Idle(&[], LOGS)),
    ("warning-unary-request-duration", Idle(&["300ms"], "slow requests are not logged")),
    ("warning-apply-duration", Idle(&["100ms"], "slow requests are not logged")),
    ("enable-distributed-tracing", IdleSwitch("false", NO_TRACING)),
    ("distributed-tracing-address", Idle(&["localhost:4317"], NO_TRACING)),
    ("distributed-tracing-service-name", Idle(&["etcd"], NO_TRACING)),
    ("distributed-tracing-instance-id", Idle(&[], NO_TRACING)),
    ("distributed-tracing-sampling-rate", Idle(&["0"], NO_TRACING)),
    ("corrupt-check-time", Idle(&["0s", "0", "0ns"], COMPARED)),
    ("compact-hash-check-time", OursUnlessZero),
    ("compaction-batch-limit", Idle(&["1000"], NO_BBOLT)),
    ("compaction-sleep-interval", Idle(&["10ms"], NO_BBOLT)),
    ("peer-skip-client-san-verification", Switch),
    ("watch-progress-notify-interval", OursUnlessZero),
    ("bootstrap-defrag-threshold-megabytes", Idle(&["0"], NO_BBOLT)),
    ("max-learners", Ours),
    ("downgrade-check-time", Idle(&["5s"], "clusters do not go back to an older version")),
    ("snapshot-catchup-entries", Ours),
    ("force-new-cluster", Switch),
    ("unsafe-no-fsync", Switch),
    // Flags that only quorate has.
    ("list-memory-bytes", Ours),
    ("max-answer-bytes", Ours),
    ("max-client-connections", Ours),
    ("client-cert-allowed-cn", Ours),
    ("set-member-local-addr", Switch),
    // Flags of etcd 3.4 to 3.6.
    ("debug", IdleSwitch("false", "--log-level says what is logged")),
    ("log-package-levels", Idle(&[], "--log-level says what is logged")),
    ("log-output", Idle(&["default", "stderr"], LOGS)),
    ("enable-v2", IdleSwitch("false", NO_V2)),
    ("proxy", Refused(&["off", "false"], "there is no proxy; give clients the members' URLs")),
    ("proxy-failure-wait", Idle(&["5000"], NO_V2)),
    ("proxy-refresh-interval", Idle(&["30000"], NO_V2)),
    ("proxy-dial-timeout", Idle(&["1000"], NO_V2)),
    ("proxy-write-timeout", Idle(&["5000"], NO_V2)),
    ("proxy-read-timeout", Idle(&["0"], NO_V2)),
    ("experimental-initial-corrupt-check", Obsolete(COMPARED)),
    ("experimental-compact-hash-check-enabled", Obsolete(COMPARED)),
];

/// Flags that etcd itself accepts and ignores.
const IGNORED_BY_ETCD: &[&str] = &[
    "cluster-active-size",
    "cluster-remove-delay",
    "cluster-sync-interval",
    "config",
    "force",
    "max-result-buffer",
    "max-retry-attempts",
    "peer-election-timeout",
    "peer-heartbeat-interval",
    "retry-interval",
    "snapshot",
    "test.coverprofile",
    "test.outputdir",
    "v",
    "vv",
];

/// The flag that a misspelt one most likely stands for.
pub(super) fn closest(name: &str) -> Option<&'static str> {
    quorate_history::closest(name, FLAGS.iter().map(|(known, _)| *known))
}

/// Why a feature gate has no effect.
pub(super) fn of_feature_gate(gate: &str) -> &'static str {
    match gate {
        "InitialCorruptCheck" | "CompactHashCheck" => COMPARED,
        _ => NO_EXPERIMENTS,
    }
}

impl Meaning {
    pub(super) fn of(name: &str) -> Option<Meaning> {
        let known = FLAGS.iter().find(|(known, _)| *known == name).map(|(_, meaning)| *meaning);
        let ignored = IGNORED_BY_ETCD.contains(&name).then_some(Obsolete("etcd ignores it too"));
        let experimental = || {
            // Some experimental flags have become regular ones, without this prefix.
            let rest = name.strip_prefix("experimental-")?;
            Some(Meaning::of(rest).unwrap_or(Obsolete(NO_EXPERIMENTS)))
        };
        known.or(ignored).or_else(experimental)
    }

    pub(super) fn is_switch(self) -> bool {
        matches!(self, Switch | DefaultSwitch | IdleSwitch(..))
    }
}
