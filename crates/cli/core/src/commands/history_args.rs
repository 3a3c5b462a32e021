//! The arguments that name histories, their formats and their models.

use std::path::Path;

use clap::ValueEnum;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use quorate_history::{FileFormat, Model, WorkloadKind};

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

/// The value of `check --model`: a model or a workload.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ModelChoice {
    pub(crate) model: Option<Model>,
    pub(crate) workload: Option<WorkloadKind>,
}

impl ModelChoice {
    pub(crate) fn parser() -> impl TypedValueParser<Value = Self> {
        let models = [Model::Register, Model::Kv, Model::Etcd];
        let names = models
            .into_iter()
            .map(|model| PossibleValue::new(model.name()))
            .chain(workload_names());
        PossibleValuesParser::new(names).map(move |name| Self {
            model: models.into_iter().find(|model| model.name() == name),
            workload: workload_named(&name),
        })
    }
}

/// Parses a `--model` that can only be a workload.
pub(crate) fn workload_parser() -> impl TypedValueParser<Value = WorkloadKind> {
    PossibleValuesParser::new(workload_names())
        .map(|name| workload_named(&name).expect("it is one of the names"))
}

/// To Jepsen and elle-cli, `set` is the check of the final read, so a linearizable set has another
/// name here than in a header.
fn workload_names() -> impl Iterator<Item = PossibleValue> {
    WorkloadKind::ALL.iter().map(|workload| match workload {
        WorkloadKind::Set => PossibleValue::new("linearizable-set"),
        WorkloadKind::SetFinal => PossibleValue::new(workload.name()).alias("set"),
        _ => PossibleValue::new(workload.name()).aliases(workload.alias()),
    })
}

fn workload_named(name: &str) -> Option<WorkloadKind> {
    match name {
        "set" => Some(WorkloadKind::SetFinal),
        "linearizable-set" => Some(WorkloadKind::Set),
        _ => WorkloadKind::named(name),
    }
}

/// The formats of histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum FormatName {
    /// Quorate's own format: JSON Lines after a header
    Quorate,
    /// The log of a Jepsen test, or its history.txt
    JepsenLog,
    /// Jepsen's history.edn: any workload that --model lists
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
pub(crate) fn is_same_file(one: &Path, other: &Path) -> bool {
    matches!((one.canonicalize(), other.canonicalize()), (Ok(one), Ok(other)) if one == other)
}
