//! Checks the clients of a description.

use quorate_engine::document::misfit;
use quorate_history::Model;

use super::clients::{ClientKind, ClientsSpec, HistorySpec};
use super::validate::{Checked, MAX_MACHINES, require, require_known};
use crate::plan::containers::PROJECT_FOLDER;
use crate::workloads::maelstrom::ClientWorkload;

const MAX_KEYS: u32 = 10_000;

impl ClientsSpec {
    pub(super) fn check(&self) -> Checked {
        self.kind.history().check()?;
        let count = self.count();
        require(
            self.count.is_none() || (1..=MAX_MACHINES).contains(&count),
            "clients.count",
            format!("there cannot be {count} clients"),
            format!("give 1 to {MAX_MACHINES}"),
        )?;
        require(
            self.keys.least > 0 && self.keys.most <= MAX_KEYS,
            "clients.keys",
            "the number is out of range",
            format!("give 1 to {MAX_KEYS}"),
        )?;
        if self.container.is_some() {
            self.check_in_container()?;
        }
        match &self.kind {
            ClientKind::None => require(
                count == u32::from(self.run_checks),
                "clients",
                "the clients have nothing to do",
                "add `command`, `templates` or `model`",
            ),
            ClientKind::Operations { history, .. } if history.model == Some(Model::Etcd) => misfit(
                "clients.command",
                "a client of the model etcd has to draw its own operations",
                "leave the command out for the built-in clients, or set `protocol` to \"events\"",
            ),
            ClientKind::Operations { history, operations: Some(operations), .. } => {
                history.check_operations(operations)
            }
            ClientKind::Events { history, .. } => require(
                history.workload.and_then(ClientWorkload::of_maelstrom).is_none(),
                "clients.protocol",
                "quorate draws the operations of this workload",
                "leave the protocol out",
            ),
            ClientKind::Suite(_) | ClientKind::Requests(_) => require(
                count == 1,
                "clients.count",
                "`workload` and `requests` have one client",
                "leave the number out",
            ),
            ClientKind::OfFrontEnd(name) => {
                let what = format!("`{name}` has clients of its own");
                require(count == 0, "clients", what, "leave `clients` out")
            }
            _ => Ok(()),
        }
    }

    fn check_in_container(&self) -> Checked {
        let what = "containers share only volumes";
        require(!self.share_files, "clients.share_files", what, "give their service a volume")?;
        let mut paths = self.kind.templates().iter().flat_map(|template| &template.0);
        require(
            !self.template_nodes.is_empty()
                || paths.all(|it| it.starts_with(PROJECT_FOLDER) && !it.contains("/../")),
            "clients.templates",
            "the clients' containers see only the folder of this file",
            "name a folder within it, or set `directory` to one that has both",
        )
    }
}

impl HistorySpec {
    pub(crate) fn check(self) -> Checked {
        require(
            self.consistency.is_none()
                || self.workload.is_some_and(ClientWorkload::has_transactions),
            "clients.consistency",
            "only a workload of transactions has a level",
            "set `workload` to \"list-append\" or \"rw-register\"",
        )?;
        require(
            self.workload.is_none() || self.model.is_none_or(|model| model == Model::Kv),
            "clients.model",
            "a workload has the model kv",
            "set `model` to \"kv\"",
        )
    }

    fn check_operations(self, operations: &[String]) -> Checked {
        let path = "clients.operations";
        let what = "the workload chooses the operations";
        require(self.workload.is_none(), path, what, "leave the list out")?;
        let (known, _) = self.known_operations();
        operations.iter().try_for_each(|name| require_known(path, "operation", name, known))?;
        require(
            operations.iter().any(|name| name == known[0]),
            path,
            "without reads nothing can be judged",
            format!("add \"{}\"", known[0]),
        )
    }
}
