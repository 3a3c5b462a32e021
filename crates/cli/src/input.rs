//! The arguments that name histories, their formats and their models.

use std::path::Path;

use clap::ValueEnum;
use quorate_history::{FileFormat, Model};

/// The models of histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ModelName {
    Register,
    Kv,
    Etcd,
}

impl From<ModelName> for Model {
    fn from(name: ModelName) -> Self {
        match name {
            ModelName::Register => Self::Register,
            ModelName::Kv => Self::Kv,
            ModelName::Etcd => Self::Etcd,
        }
    }
}

/// The formats of histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum FormatName {
    /// Quorate's own format: JSON Lines after a header
    Quorate,
    /// The log of a Jepsen test, or its history.txt
    JepsenLog,
    /// Jepsen's history.edn: registers, counters, locks, queues, lists, sets
    JepsenEdn,
    /// The same events in JSON, as elle-cli takes them
    JepsenJson,
    /// The kv histories of Porcupine's test data
    PorcupineKv,
    /// The folder that a robustness test of etcd leaves
    EtcdReport,
}

impl From<FormatName> for FileFormat {
    fn from(name: FormatName) -> Self {
        match name {
            FormatName::Quorate => Self::Quorate,
            FormatName::JepsenLog => Self::JepsenLog,
            FormatName::JepsenEdn => Self::JepsenEdn,
            FormatName::JepsenJson => Self::JepsenJson,
            FormatName::PorcupineKv => Self::PorcupineKv,
            FormatName::EtcdReport => Self::EtcdReport,
        }
    }
}

/// Whether two paths lead to the same file.
pub(crate) fn is_same(one: &Path, other: &Path) -> bool {
    matches!((one.canonicalize(), other.canonicalize()), (Ok(one), Ok(other)) if one == other)
}
