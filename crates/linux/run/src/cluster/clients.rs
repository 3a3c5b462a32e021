//! The clients of a description.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use quorate_engine::quantity::Within;
use quorate_engine::{Nanos, NodeId};
use quorate_history::{Consistency, Model};

use crate::plan::Protocol;
use crate::plan::containers::{ContainerPlan, PROJECT_FOLDER};
use crate::plan::images::ImageRef;
use crate::workloads::maelstrom::ClientWorkload;
use crate::workloads::requests::Requests;
use crate::workloads::test_template::Template;

const DEFAULT_ENDPOINTS: &str = "{each:{address}:2379}";

#[derive(Clone, Debug)]
pub struct ClientsSpec {
    pub(crate) kind: ClientKind,
    /// The number of their machines. Each kind has a default.
    pub(crate) count: Option<u32>,
    pub(crate) share_files: bool,
    pub(crate) environment: BTreeMap<String, String>,
    pub(crate) keys: Within<u32>,
    /// The longest pause between two operations or commands. Each kind has a default.
    pub(crate) think: Option<Within<Nanos>>,
    pub(crate) timeout: Nanos,
    /// A run is empty if fewer operations are answered while faults strike.
    pub(crate) floor: Option<u32>,
    /// As the user has named it. The front end finds it, and calls [`ClientsSpec::run_in`].
    pub(crate) image: Option<String>,
    pub(crate) found_image: Option<ImageRef>,
    pub(crate) container: Option<ContainerPlan>,
    /// The nodes that have each command of the templates, if those are part of images.
    pub(crate) template_nodes: BTreeMap<String, Vec<NodeId>>,
    /// Whether `setup` and `check` run on the first client's machine.
    pub(crate) run_checks: bool,
}

/// What puts load on a cluster, and how that is judged.
#[derive(Clone, Debug)]
pub(crate) enum ClientKind {
    /// The nodes run alone.
    None,
    /// A command runs on each machine, and is judged by its exit code.
    Command(String),
    /// End-to-end tests, which have to pass before and after the faults.
    Suite(String),
    /// quorate sends these, and compares what the reads show with what the writes leave without faults.
    Requests(Arc<Requests>),
    /// Each run has the commands of one of Antithesis' test templates.
    Template {
        templates: Vec<Template>,
        /// It prepares each machine.
        command: Option<String>,
    },
    /// A program is handed operations, and prints the answers.
    Operations {
        command: String,
        history: HistorySpec,
        /// The kinds of operations, if not the model's usual ones.
        operations: Option<Vec<String>>,
    },
    /// A program draws its own operations, and prints the events of a history.
    Events { command: String, history: HistorySpec },
    /// quorate's own client of etcd's API, with more of its options.
    Etcd { endpoints: Option<String>, options: Option<String> },
    /// The front end of this name simulates them, so they need no machines.
    OfFrontEnd(&'static str),
}

/// What a history holds. There is one only if this has a model or a workload.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HistorySpec {
    pub(crate) model: Option<Model>,
    pub(crate) workload: Option<ClientWorkload>,
    pub(crate) consistency: Option<Consistency>,
}

impl Default for ClientsSpec {
    fn default() -> ClientsSpec {
        ClientsSpec {
            kind: ClientKind::None,
            count: None,
            share_files: false,
            environment: BTreeMap::new(),
            keys: Within::new(1, 8),
            think: None,
            timeout: Nanos::from_secs(3),
            floor: None,
            image: None,
            found_image: None,
            container: None,
            template_nodes: BTreeMap::new(),
            run_checks: false,
        }
    }
}

impl ClientsSpec {
    /// Makes their machines containers, which have the project's folder as a volume.
    pub(crate) fn run_in(&mut self, image: Option<ImageRef>, container: ContainerPlan) {
        if let ClientKind::Template { templates, .. } = &mut self.kind {
            for path in templates.iter_mut().flat_map(|template| &mut template.0) {
                *path = Path::new(PROJECT_FOLDER)
                    .join(path.trim_start_matches("./"))
                    .display()
                    .to_string();
            }
        }
        self.found_image = image;
        self.container = Some(container);
    }

    pub(super) fn count(&self) -> u32 {
        self.count.unwrap_or(match self.kind {
            ClientKind::None | ClientKind::OfFrontEnd(_) => self.run_checks.into(),
            _ if !self.template_nodes.is_empty() => self.run_checks.into(),
            ClientKind::Template { .. } | ClientKind::Suite(_) | ClientKind::Requests(_) => 1,
            _ => 3,
        })
    }

    /// Whether they work on machines of their own during the faults.
    pub(super) fn have_working_machines(&self) -> bool {
        !matches!(self.kind, ClientKind::None | ClientKind::OfFrontEnd(_))
            && self.template_nodes.is_empty()
            && self.count() > 0
    }

    /// Each command of a template or a suite is a new process, which costs more than an operation.
    /// Each of the user's own writes makes all later reads longer.
    pub(super) fn think(&self) -> Within<Nanos> {
        let is_dear = matches!(
            self.kind,
            ClientKind::Template { .. } | ClientKind::Suite(_) | ClientKind::Requests(_)
        );
        let shortest = Nanos::from_millis(if is_dear { 100 } else { 10 });
        self.think.unwrap_or(Within::new(shortest, shortest * 10))
    }

    /// The command of quorate's own client of etcd, if they are of that kind.
    pub(super) fn built_in_command(&self, think: Nanos) -> Option<String> {
        let ClientKind::Etcd { endpoints, options } = &self.kind else { return None };
        let endpoints = endpoints.as_deref().unwrap_or(DEFAULT_ENDPOINTS);
        let options = options.as_deref().unwrap_or_default();
        let count = self.count();
        let think_us = think.as_nanos() / 1000;
        let timeout_ms = self.timeout.as_millis();
        let command = format!(
            "exec {{quorate}} etcd-client --endpoints {endpoints} --seed {{seed}} --number {{id}} --clients {count} \
             --start {{start}} --think {think_us}us --request-timeout {timeout_ms}ms {options}"
        );
        Some(command.trim_end().to_owned())
    }
}

impl ClientKind {
    /// The user's command, if they have one.
    pub(super) fn command(&self) -> Option<&String> {
        match self {
            ClientKind::Command(command)
            | ClientKind::Suite(command)
            | ClientKind::Operations { command, .. }
            | ClientKind::Events { command, .. } => Some(command),
            ClientKind::Template { command, .. } => command.as_ref(),
            ClientKind::None
            | ClientKind::Requests(_)
            | ClientKind::Etcd { .. }
            | ClientKind::OfFrontEnd(_) => None,
        }
    }

    /// What their programs record.
    pub(super) fn history(&self) -> HistorySpec {
        match self {
            ClientKind::Operations { history, .. } | ClientKind::Events { history, .. } => *history,
            ClientKind::Etcd { .. } => {
                HistorySpec { model: Some(Model::Etcd), ..HistorySpec::default() }
            }
            _ => HistorySpec::default(),
        }
    }

    pub(super) fn protocol(&self) -> Protocol {
        match self {
            ClientKind::Events { .. } | ClientKind::Etcd { .. } => Protocol::Events,
            _ => Protocol::Operations,
        }
    }

    /// The kinds of operations from which a run draws.
    pub(super) fn operations(&self) -> Vec<String> {
        if let ClientKind::Operations { operations: Some(chosen), .. } = self {
            return chosen.clone();
        }
        let (known, usual) = self.history().known_operations();
        known[..usual].iter().map(|&name| name.to_owned()).collect()
    }

    pub(crate) fn templates(&self) -> &[Template] {
        if let ClientKind::Template { templates, .. } = self { templates } else { &[] }
    }
}

impl HistorySpec {
    /// The kinds of operations that a run can draw for the model, and how many of them it does by
    /// default. The first is the read.
    pub(super) fn known_operations(self) -> (&'static [&'static str], usize) {
        match self.model {
            _ if self.workload.is_some() => (&[], 0),
            Some(Model::Register) => (&["read", "write", "cas", "add"], 3),
            Some(Model::Kv) => (&["get", "put", "append", "txn"], 3),
            Some(Model::Etcd) | None => (&[], 0),
        }
    }
}
