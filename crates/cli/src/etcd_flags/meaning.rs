//! What each of etcd's flags means here. Flags that `quorate serve` has are passed on. A flag
//! without an effect is accepted, with a warning unless it asks for what is the case anyway. A flag
//! that would weaken the cluster's guarantees or its access control is refused.

/// How a flag of etcd's is handled.
#[derive(Clone, Copy)]
pub(super) enum Meaning {
    /// `quorate serve` has the flag, and it takes a value.
    Ours,
    /// `quorate serve` has the flag as a switch: `true` sets it.
    Switch,
    /// The same for a switch that is on unless it is set to `false`.
    DefaultSwitch,
    /// The flag has no effect, for the reason given; these values cause no warning.
    Idle(&'static [&'static str], &'static str),
    /// The same for a switch.
    IdleSwitch(&'static str, &'static str),
    /// The flag is refused for the reason given, unless it has one of these values.
    Refused(&'static [&'static str], &'static str),
    RefusedSwitch(&'static str, &'static str),
}

use Meaning::{DefaultSwitch, Idle, IdleSwitch, Ours, Refused, RefusedSwitch, Switch};

const NO_BBOLT: &str = "the store has files of its own, which it keeps in order by itself";
const NO_DISCOVERY: &str = "there is no discovery service: name the members in --initial-cluster";
const SECURITY: &str = "it would not keep out whom it is meant to keep out";
const TIMES: &str = "connections have etcd's usual times";
const NO_TRACING: &str = "requests are not traced";
const LOGS: &str = "events go to standard error, a line each";

const FLAGS: &[(&str, Meaning)] = &[
    ("name", Ours),
    ("data-dir", Ours),
    ("wal-dir", Idle(&[""], "the log lies in --data-dir")),
    ("snapshot-count", Ours),
    ("heartbeat-interval", Ours),
    ("election-timeout", Ours),
    ("initial-election-tick-advance", IdleSwitch("true", "elections have their usual time")),
    ("listen-peer-urls", Ours),
    ("listen-client-urls", Ours),
    ("listen-client-http-urls", Refused(&[""], "--listen-client-urls speak HTTP as well")),
    ("max-snapshots", Idle(&[], "two are kept")),
    ("max-wals", Idle(&[], "the log keeps what it needs")),
    ("memory-mlock", IdleSwitch("false", "memory is not locked")),
    ("quota-backend-bytes", Ours),
    ("backend-bbolt-freelist-type", Idle(&["map", ""], NO_BBOLT)),
    ("backend-batch-interval", Idle(&["", "0", "0s"], NO_BBOLT)),
    ("backend-batch-limit", Idle(&["0"], NO_BBOLT)),
    ("max-txn-ops", Ours),
    ("max-request-bytes", Ours),
    ("max-concurrent-streams", Idle(&["4294967295"], "their number has no limit")),
    ("grpc-keepalive-min-time", Idle(&["5s", "5000000000"], TIMES)),
    ("grpc-keepalive-interval", Idle(&["2h", "2h0m0s", "7200000000000"], TIMES)),
    ("grpc-keepalive-timeout", Idle(&["20s", "20000000000"], TIMES)),
    ("socket-reuse-port", IdleSwitch("false", "ports are not shared")),
    ("socket-reuse-address", IdleSwitch("true", "addresses can be used again at once")),
    ("enable-grpc-gateway", IdleSwitch("true", "the gateway is always there")),
    ("raft-read-timeout", Idle(&["5s", "5000000000"], TIMES)),
    ("raft-write-timeout", Idle(&["5s", "5000000000"], TIMES)),
    ("feature-gates", Idle(&[""], "there are no experimental features")),
    ("initial-advertise-peer-urls", Ours),
    ("initial-cluster", Ours),
    ("initial-cluster-state", Ours),
    ("initial-cluster-token", Ours),
    ("advertise-client-urls", Ours),
    ("discovery", Refused(&[""], NO_DISCOVERY)),
    ("discovery-token", Refused(&[""], NO_DISCOVERY)),
    ("discovery-endpoints", Refused(&[""], NO_DISCOVERY)),
    ("discovery-srv", Refused(&[""], NO_DISCOVERY)),
    ("discovery-srv-name", Idle(&[""], NO_DISCOVERY)),
    ("discovery-dial-timeout", Idle(&["2s"], NO_DISCOVERY)),
    ("discovery-request-timeout", Idle(&["5s"], NO_DISCOVERY)),
    ("discovery-keepalive-time", Idle(&["2s"], NO_DISCOVERY)),
    ("discovery-keepalive-timeout", Idle(&["6s"], NO_DISCOVERY)),
    ("discovery-insecure-transport", IdleSwitch("true", NO_DISCOVERY)),
    ("discovery-insecure-skip-tls-verify", IdleSwitch("false", NO_DISCOVERY)),
    ("discovery-cert", Idle(&[""], NO_DISCOVERY)),
    ("discovery-key", Idle(&[""], NO_DISCOVERY)),
    ("discovery-cacert", Idle(&[""], NO_DISCOVERY)),
    ("discovery-user", Idle(&[""], NO_DISCOVERY)),
    ("discovery-password", Idle(&[""], NO_DISCOVERY)),
    ("discovery-fallback", Idle(&["exit", ""], NO_DISCOVERY)),
    ("discovery-proxy", Idle(&[""], NO_DISCOVERY)),
    ("strict-reconfig-check", DefaultSwitch),
    ("pre-vote", IdleSwitch("true", "members always ask before they stand for election")),
    ("auto-compaction-retention", Ours),
    ("auto-compaction-mode", Ours),
    ("v2-deprecation", Idle(&["not-yet", "write-only", "gone", ""], "there is no v2 store")),
    ("cert-file", Ours),
    ("key-file", Ours),
    ("client-cert-auth", Switch),
    ("client-cert-file", Idle(&[""], "no server calls itself as a client")),
    ("client-key-file", Idle(&[""], "no server calls itself as a client")),
    ("client-crl-file", Refused(&[""], SECURITY)),
    ("client-cert-allowed-hostname", Refused(&[""], SECURITY)),
    ("trusted-ca-file", Ours),
    ("auto-tls", Switch),
    ("peer-cert-file", Ours),
    ("peer-key-file", Ours),
    ("peer-client-cert-auth", Switch),
    ("peer-client-cert-file", Refused(&[""], "members show --peer-cert-file")),
    ("peer-client-key-file", Refused(&[""], "members show --peer-cert-file")),
    ("peer-trusted-ca-file", Ours),
    ("peer-cert-allowed-cn", Refused(&[""], SECURITY)),
    ("peer-cert-allowed-hostname", Refused(&[""], SECURITY)),
    ("peer-auto-tls", Switch),
    ("self-signed-cert-validity", Idle(&["1"], "a certificate is made at each start")),
    ("peer-crl-file", Refused(&[""], SECURITY)),
    ("cipher-suites", Refused(&[""], "the suites are those that rustls takes for safe")),
    ("cors", Idle(&["*", ""], "the answers do not let pages of other sites ask")),
    ("host-whitelist", Refused(&["*", ""], SECURITY)),
    ("tls-min-version", Refused(&["TLS1.2", ""], "TLS 1.2 is spoken as well")),
    ("tls-max-version", Idle(&["TLS1.3", ""], "TLS 1.3 is spoken as well")),
    ("auth-token", Ours),
    ("bcrypt-cost", Idle(&["10"], "passwords are hashed at cost 10")),
    ("auth-token-ttl", Ours),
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
    ("distributed-tracing-instance-id", Idle(&[""], NO_TRACING)),
    ("distributed-tracing-sampling-rate", Idle(&["0"], NO_TRACING)),
    (
        "corrupt-check-time",
        Idle(&["0s", "0"], "--compact-hash-check-time says how often members are compared"),
    ),
    ("compact-hash-check-time", Ours),
    ("compaction-batch-limit", Idle(&["1000"], NO_BBOLT)),
    ("compaction-sleep-interval", Idle(&["10ms"], NO_BBOLT)),
    (
        "peer-skip-client-san-verification",
        IdleSwitch("false", "addresses in clients' certificates are not looked at"),
    ),
    ("watch-progress-notify-interval", Ours),
    ("bootstrap-defrag-threshold-megabytes", Idle(&["0"], NO_BBOLT)),
    ("max-learners", Ours),
    ("downgrade-check-time", Idle(&["5s"], "clusters do not go back to an older version")),
    ("snapshot-catchup-entries", Ours),
    ("force-new-cluster", Switch),
    ("unsafe-no-fsync", RefusedSwitch("false", "a loss of power would take what was promised")),
];

/// The flag that a misspelt one most likely stands for.
pub(super) fn closest(name: &str) -> Option<&'static str> {
    quorate_history::closest(name, FLAGS.iter().map(|(known, _)| *known))
}

impl Meaning {
    pub(super) fn of(name: &str) -> Option<Meaning> {
        let known = FLAGS.iter().find(|(known, _)| *known == name).map(|(_, meaning)| *meaning);
        let experimental = || {
            let rest = name.strip_prefix("experimental-")?;
            // Some have become regular flags, named without this prefix.
            Some(Meaning::of(rest).unwrap_or(Idle(&[], "there are no experimental features")))
        };
        known.or_else(experimental)
    }

    pub(super) fn takes_value(self) -> bool {
        matches!(self, Ours | Idle(..) | Refused(..))
    }
}
