//! The options that `quorate record` and `quorate etcd-client` share, and the remedies that name
//! them.

use std::env;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use quorate_base::Error;
use quorate_cli_core::flag_value_parsers::parse_duration;
use quorate_engine::Seed;
use quorate_record::{Access, Endpoint, Feature, User, Workload};

/// Every client lists all keys, and writes them all at the end.
const MAX_KEYS: i64 = 10_000;

/// The options for connecting to a cluster, with etcdctl's names.
#[derive(Debug, Args)]
#[command(next_help_heading = "Cluster")]
pub(crate) struct AccessArgs {
    /// The members' addresses for clients, separated by commas
    #[arg(long, required = true, value_name = "HOST:PORT", value_delimiter = ',')]
    endpoints: Vec<Endpoint>,
    /// Give up on a request, and on its connection, after this time
    #[arg(long, value_name = "DURATION", default_value = "2s")]
    #[arg(value_parser = parse_duration)]
    request_timeout: Duration,
    /// The CA certificates that verify the members [default: the system's]
    #[arg(long, value_name = "FILE")]
    cacert: Option<PathBuf>,
    /// The clients' certificate
    #[arg(long, value_name = "FILE", requires = "key")]
    cert: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert")]
    key: Option<PathBuf>,
    /// Accept any certificate of a member
    #[arg(long)]
    insecure_skip_tls_verify: bool,
    /// Log in as this user
    #[arg(long, value_name = "NAME[:PASSWORD]")]
    user: Option<String>,
    /// The user's password [default: the variable ETCDCTL_PASSWORD]
    #[arg(long, value_name = "PASSWORD", requires = "user")]
    password: Option<String>,
}

impl AccessArgs {
    pub(crate) fn access(&self) -> Result<Access, Error> {
        let mut access = Access::new(self.endpoints.clone(), self.request_timeout);
        access.cacert.clone_from(&self.cacert);
        access.identity = self.cert.clone().zip(self.key.clone());
        access.insecure_skip_tls_verify = self.insecure_skip_tls_verify;
        access.user = self.user.as_deref().map(|user| self.user(user)).transpose()?;
        Ok(access)
    }

    fn user(&self, user: &str) -> Result<User, Error> {
        let variable = env::var_os("ETCDCTL_PASSWORD").and_then(|it| it.into_string().ok());
        match (&self.password, user.split_once(':'), &variable) {
            (Some(password), ..) | (None, None, Some(password)) => Ok(User::new(user, password)),
            (None, Some((name, password)), _) => Ok(User::new(name, password)),
            (None, None, None) => Err(Error::with_remedy(
                format!("the user {user} has no password"),
                "write --user NAME:PASSWORD, add --password, or set ETCDCTL_PASSWORD",
            )),
        }
    }
}

/// The options that bound the clients' workload.
#[derive(Debug, Args)]
#[command(next_help_heading = "Workload")]
pub(crate) struct WorkloadArgs {
    /// The mean time between an answer and the client's next request
    #[arg(long, value_name = "DURATION", default_value = "20ms", value_parser = parse_duration)]
    think: Duration,
    /// How many keys there are [default: the seed chooses, up to 40]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=MAX_KEYS))]
    keys: Option<u32>,
    /// Never use these features, separated by commas
    #[arg(long, value_name = "FEATURES", value_delimiter = ',')]
    #[arg(value_parser = PossibleValuesParser::new(Feature::names()).try_map(|it| it.parse::<Feature>()))]
    without: Vec<Feature>,
}

impl WorkloadArgs {
    pub(crate) fn workload(&self, seed: Seed, clients: u32, prefix: &str) -> Workload {
        let mut workload = Workload::new(seed.0, clients, self.think);
        workload.keys = self.keys;
        prefix.clone_into(&mut workload.prefix);
        workload.without.clone_from(&self.without);
        workload
    }
}

/// Adds the remedy to an error of the clients.
pub(super) fn with_remedy(error: quorate_record::Error) -> Error {
    use quorate_record::Error::{Certificate, Denied, TwoClusters, Unreachable};
    let remedy = match error {
        Certificate { .. } => "--cacert, --cert and --key take files in the format PEM",
        Unreachable(_) => "check --endpoints and the options of TLS, and that there is a leader",
        Denied { .. } => "name a --user who may read and write all keys under --prefix",
        TwoClusters { .. } => "pass the members of one cluster to --endpoints",
        _ => return Error::new(error.to_string()),
    };
    Error::with_remedy(error.to_string(), remedy)
}
