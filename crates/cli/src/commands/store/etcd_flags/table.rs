//! The table of etcd's flags, and how `quorate serve` handles each. It passes on the flags that it
//! supports. It ignores a flag without an effect, with a warning unless the value matches quorate's
//! behaviour. It refuses a flag that it cannot safely ignore.
//!
//! `restore` and `migrate` accept all of them, so that an operator can give them the server's flags.

/// How a flag of etcd's is handled.
#[derive(Clone, Copy)]
pub(super) enum Handling {
    /// `quorate serve` has the flag, and it takes a value.
    Supported,
    /// Like `Supported`, and `restore` and `migrate` have it too.
    Founding,
    /// Like `Supported`, but zero means the default.
    SupportedUnlessZero,
    /// `quorate serve` has the flag as a switch: `true` sets it.
    Switch,
    /// Like `Switch`, but on unless it is set to `false`.
    DefaultSwitch,
    /// The flag has no effect. Holds the values that need no warning, and the reason.
    Ignored(&'static [&'static str], &'static str),
    /// Like `Ignored`, for a switch.
    IgnoredSwitch(&'static str, &'static str),
    /// The flag is refused. Holds the values that are accepted anyway, and the reason.
    Refused(&'static [&'static str], &'static str),
    /// The flag has no effect, and its value is optional. Holds the reason.
    Obsolete(&'static str),
    /// A list of experimental features, each on or off.
    FeatureGates,
}

use Handling::{
    DefaultSwitch, FeatureGates, Founding, Ignored, IgnoredSwitch, Obsolete, Refused, Supported,
    SupportedUnlessZero, Switch,
};

const NO_BBOLT: &str = "the store does not use bbolt, and maintains its own files";
const NO_DISCOVERY: &str = "there is no discovery service: name the members in --initial-cluster";
const NO_V2: &str = "there is no v2 store";
const NO_EXPERIMENTS: &str = "there are no experimental features";
const HASH_CHECK_INSTEAD: &str = "members compare their data every --compact-hash-check-time";
const FIXED_TIMEOUTS: &str = "connections use etcd's default timeouts";
const NO_TRACING: &str = "requests are not traced";
const LOGS_TO_STDERR: &str = "events go to standard error, a line each";

pub(super) const FLAGS: &[(&str, Handling)] = &[
    ("name", Founding),
    ("data-dir", Founding),
    ("wal-dir", Founding),
    ("snapshot-count", SupportedUnlessZero),
    ("heartbeat-interval", Supported),
    ("election-timeout", Supported),
    (
        "initial-election-tick-advance",
        IgnoredSwitch("true", "the first election is never advanced"),
    ),
    ("listen-peer-urls", Supported),
    ("listen-client-urls", Supported),
    ("listen-client-http-urls", Supported),
    ("max-snapshots", Ignored(&[], "two are kept")),
    ("max-wals", Ignored(&[], "the log keeps what it needs")),
    ("memory-mlock", IgnoredSwitch("false", "memory is not locked")),
    ("quota-backend-bytes", Supported),
    ("backend-bbolt-freelist-type", Ignored(&["map"], NO_BBOLT)),
    ("backend-batch-interval", Ignored(&["0", "0s"], NO_BBOLT)),
    ("backend-batch-limit", Ignored(&["0"], NO_BBOLT)),
    ("max-txn-ops", Supported),
    ("max-request-bytes", Supported),
    ("max-concurrent-streams", SupportedUnlessZero),
    (
        "grpc-keepalive-min-time",
        Ignored(&["5s", "5000000000ns"], "clients may ping as often as they like"),
    ),
    ("grpc-keepalive-interval", SupportedUnlessZero),
    ("grpc-keepalive-timeout", SupportedUnlessZero),
    ("socket-reuse-port", Switch),
    ("socket-reuse-address", IgnoredSwitch("true", "addresses can be used again at once")),
    ("enable-grpc-gateway", DefaultSwitch),
    ("raft-read-timeout", Ignored(&["5s", "5000000000"], FIXED_TIMEOUTS)),
    ("raft-write-timeout", Ignored(&["5s", "5000000000"], FIXED_TIMEOUTS)),
    ("feature-gates", FeatureGates),
    ("initial-advertise-peer-urls", Founding),
    ("initial-cluster", Founding),
    ("initial-cluster-state", Supported),
    ("initial-cluster-token", Founding),
    ("advertise-client-urls", Supported),
    ("discovery", Refused(&[], NO_DISCOVERY)),
    ("discovery-token", Refused(&[], NO_DISCOVERY)),
    ("discovery-endpoints", Refused(&[], NO_DISCOVERY)),
    ("discovery-srv", Refused(&[], NO_DISCOVERY)),
    ("discovery-srv-name", Ignored(&[], NO_DISCOVERY)),
    ("discovery-dial-timeout", Ignored(&["2s"], NO_DISCOVERY)),
    ("discovery-request-timeout", Ignored(&["5s"], NO_DISCOVERY)),
    ("discovery-keepalive-time", Ignored(&["2s"], NO_DISCOVERY)),
    ("discovery-keepalive-timeout", Ignored(&["6s"], NO_DISCOVERY)),
    ("discovery-insecure-transport", IgnoredSwitch("true", NO_DISCOVERY)),
    ("discovery-insecure-skip-tls-verify", IgnoredSwitch("false", NO_DISCOVERY)),
    ("discovery-cert", Ignored(&[], NO_DISCOVERY)),
    ("discovery-key", Ignored(&[], NO_DISCOVERY)),
    ("discovery-cacert", Ignored(&[], NO_DISCOVERY)),
    ("discovery-user", Ignored(&[], NO_DISCOVERY)),
    ("discovery-password", Ignored(&[], NO_DISCOVERY)),
    ("discovery-fallback", Ignored(&["exit", "proxy"], NO_DISCOVERY)),
    ("discovery-proxy", Ignored(&[], NO_DISCOVERY)),
    ("strict-reconfig-check", DefaultSwitch),
    ("pre-vote", IgnoredSwitch("true", "pre-vote is always on")),
    ("auto-compaction-retention", SupportedUnlessZero),
    ("auto-compaction-mode", Supported),
    ("v2-deprecation", Ignored(&["not-yet", "write-only", "gone"], NO_V2)),
    ("cert-file", Supported),
    ("key-file", Supported),
    ("client-cert-auth", Switch),
    ("client-cert-file", Ignored(&[], "no server calls itself as a client")),
    ("client-key-file", Ignored(&[], "no server calls itself as a client")),
    ("client-crl-file", Supported),
    ("client-cert-allowed-hostname", Supported),
    ("trusted-ca-file", Supported),
    ("auto-tls", Switch),
    ("peer-cert-file", Supported),
    ("peer-key-file", Supported),
    ("peer-client-cert-auth", Switch),
    ("peer-client-cert-file", Supported),
    ("peer-client-key-file", Supported),
    ("peer-trusted-ca-file", Supported),
    ("peer-cert-allowed-cn", Supported),
    ("peer-cert-allowed-hostname", Supported),
    ("peer-auto-tls", Switch),
    ("self-signed-cert-validity", Ignored(&["1"], "a certificate is made at each start")),
    ("peer-crl-file", Supported),
    ("cipher-suites", Supported),
    ("cors", Supported),
    ("host-whitelist", Supported),
    ("tls-min-version", Supported),
    ("tls-max-version", Supported),
    ("auth-token", Supported),
    ("bcrypt-cost", Supported),
    ("auth-token-ttl", SupportedUnlessZero),
    ("enable-pprof", IgnoredSwitch("false", "there are no profiles")),
    ("metrics", Ignored(&["basic"], "only the basic metrics exist")),
    ("listen-metrics-urls", Supported),
    ("logger", Ignored(&["zap"], LOGS_TO_STDERR)),
    ("log-outputs", Ignored(&["default", "stderr"], LOGS_TO_STDERR)),
    ("log-level", Supported),
    ("log-format", Supported),
    ("enable-log-rotation", IgnoredSwitch("false", LOGS_TO_STDERR)),
    ("log-rotation-config-json", Ignored(&[], LOGS_TO_STDERR)),
    ("warning-unary-request-duration", SupportedUnlessZero),
    ("warning-apply-duration", SupportedUnlessZero),
    ("enable-distributed-tracing", IgnoredSwitch("false", NO_TRACING)),
    ("distributed-tracing-address", Ignored(&["localhost:4317"], NO_TRACING)),
    ("distributed-tracing-service-name", Ignored(&["etcd"], NO_TRACING)),
    ("distributed-tracing-instance-id", Ignored(&[], NO_TRACING)),
    ("distributed-tracing-sampling-rate", Ignored(&["0"], NO_TRACING)),
    ("corrupt-check-time", Ignored(&["0s", "0", "0ns"], HASH_CHECK_INSTEAD)),
    ("compact-hash-check-time", SupportedUnlessZero),
    ("compaction-batch-limit", Ignored(&["1000"], NO_BBOLT)),
    ("compaction-sleep-interval", Ignored(&["10ms"], NO_BBOLT)),
    ("peer-skip-client-san-verification", Switch),
    ("watch-progress-notify-interval", SupportedUnlessZero),
    ("bootstrap-defrag-threshold-megabytes", Ignored(&["0"], NO_BBOLT)),
    ("max-learners", Supported),
    ("downgrade-check-time", Ignored(&["5s"], "clusters do not go back to an older version")),
    ("snapshot-catchup-entries", Supported),
    ("force-new-cluster", Switch),
    ("unsafe-no-fsync", Switch),
    // Flags that only quorate has.
    ("list-memory-bytes", Supported),
    ("scrub-interval", Supported),
    ("wal-segment-bytes", Supported),
    ("max-answer-bytes", Supported),
    ("max-client-connections", Supported),
    ("client-cert-allowed-cn", Supported),
    ("set-member-local-addr", Switch),
    // Flags of etcd 3.4 to 3.6.
    ("debug", IgnoredSwitch("false", "--log-level says what is logged")),
    ("log-package-levels", Ignored(&[], "--log-level says what is logged")),
    ("log-output", Ignored(&["default", "stderr"], LOGS_TO_STDERR)),
    ("enable-v2", IgnoredSwitch("false", NO_V2)),
    ("proxy", Refused(&["off", "false"], "there is no proxy; give clients the members' URLs")),
    ("proxy-failure-wait", Ignored(&["5000"], NO_V2)),
    ("proxy-refresh-interval", Ignored(&["30000"], NO_V2)),
    ("proxy-dial-timeout", Ignored(&["1000"], NO_V2)),
    ("proxy-write-timeout", Ignored(&["5000"], NO_V2)),
    ("proxy-read-timeout", Ignored(&["0"], NO_V2)),
    ("experimental-initial-corrupt-check", Obsolete(HASH_CHECK_INSTEAD)),
    ("experimental-compact-hash-check-enabled", Obsolete(HASH_CHECK_INSTEAD)),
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
    quorate_base::spelling::closest(name, FLAGS.iter().map(|(known, _)| *known))
}

/// Why a feature gate has no effect.
pub(super) fn of_feature_gate(gate: &str) -> &'static str {
    match gate {
        "InitialCorruptCheck" | "CompactHashCheck" => HASH_CHECK_INSTEAD,
        _ => NO_EXPERIMENTS,
    }
}

impl Handling {
    pub(super) fn of(name: &str) -> Option<Handling> {
        let known = FLAGS.iter().find(|(known, _)| *known == name).map(|(_, handling)| *handling);
        let ignored = IGNORED_BY_ETCD.contains(&name).then_some(Obsolete("etcd ignores it too"));
        let experimental = || {
            // Some experimental flags have become regular ones, without this prefix.
            let rest = name.strip_prefix("experimental-")?;
            Some(Handling::of(rest).unwrap_or(Obsolete(NO_EXPERIMENTS)))
        };
        known.or(ignored).or_else(experimental)
    }

    pub(super) fn is_switch(self) -> bool {
        matches!(self, Switch | DefaultSwitch | IgnoredSwitch(..))
    }
}
