//! Turns the tables of a cluster file into a description. It refuses only what a description cannot
//! express, such as fields of different kinds of clients side by side.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_engine::document::{Misfit, misfit};
use quorate_history::Model;

use super::toml_tables::{ClientsTable, ClusterFile, NodeNumber, NodesTable};
use crate::cluster::{
    Checked, ClientKind, ClientsSpec, Description, Group, HistorySpec, MachinesSpec, require,
};
use crate::plan::Protocol;
use crate::plan::project_folder::resolved;
use crate::workloads::test_template::Template;

impl ClusterFile {
    /// Where the commands start, if the file lies in this folder.
    pub(crate) fn directory_from(&self, folder: &Path) -> Result<PathBuf, Misfit> {
        let directory = resolved(&folder.join(self.directory.as_deref().unwrap_or(".")));
        require(
            self.directory.is_none() || directory.is_dir(),
            "directory",
            format!("there is no folder {}", directory.display()),
            "name one, from the folder of this file on",
        )?;
        Ok(directory)
    }

    /// `directory` is where the commands start, and `usual` has the defaults.
    pub(crate) fn describe(
        self,
        directory: &Path,
        usual: Description,
    ) -> Result<Description, Misfit> {
        let nameless = match self.has_only_commands_of_clients() {
            true => Some(idle_node()),
            false => self.nodes.group(!self.group.is_empty())?,
        };
        let named = self.group.into_iter().map(|(name, it)| Group { name: Some(name), ..it });
        let nodes = self.nodes;
        Ok(Description {
            length: self.length.unwrap_or(usual.length),
            time_unit: self.time_unit.unwrap_or(usual.time_unit),
            start_timeout: self.start_timeout.unwrap_or(usual.start_timeout),
            recovery_timeout: self.recovery_timeout.unwrap_or(usual.recovery_timeout),
            command_timeout: self.command_timeout,
            spin_limit: self.spin_limit.unwrap_or(usual.spin_limit),
            settle: self.settle,
            setup: self.setup,
            check: self.check,
            fails_on: self.fails_on,
            control: self.control,
            known_failures: self.known_failures,
            machines: MachinesSpec {
                processors: nodes.processors.unwrap_or(usual.machines.processors),
                file_system: nodes.file_system,
                disk_bytes: nodes.disk_size.map_or(usual.machines.disk_bytes, |size| size.0),
                memory_bytes: nodes.memory_size.map_or(usual.machines.memory_bytes, |size| size.0),
                strict_disks: nodes.strict_disks,
                hooks: nodes.hooks,
                coverage: nodes.coverage.unwrap_or(true),
                user: self.user,
                year: self.year,
                today: usual.machines.today,
                environment: nodes.environment,
            },
            groups: nameless.into_iter().chain(named).collect(),
            overrides: self.node.into_iter().map(|(NodeNumber(id), it)| (id, it)).collect(),
            clients: self.clients.describe(
                self.maelstrom.is_some(),
                self.floors.operations,
                directory,
            )?,
            vary: values_as_text(self.vary)?,
            actions: self.actions,
            upgrade_strategy: self.upgrade_strategy.unwrap_or(usual.upgrade_strategy),
            has_rollback: false,
            faults: self.faults,
            triggered: self.triggered,
            leave_out: self.leave_out,
            error_answers: self.error_answers,
            has_random_request_faults: false,
            swarm: self.swarm,
            worlds: self.worlds,
            triggers: self.triggers,
            network: self.network,
            disk: self.disk,
            clocks: self.clocks,
        })
    }

    /// Such commands have the whole system in them, and need no server.
    fn has_only_commands_of_clients(&self) -> bool {
        let ClientsTable { command, model, workload, .. } = &self.clients;
        let has_nodes = self.nodes.group(true).map_or(true, |group| group.is_some());
        let has_history = model.is_some() || workload.is_some();
        command.is_some()
            && !has_history
            && !has_nodes
            && self.group.is_empty()
            && self.node.is_empty()
    }
}

/// Each cluster has a node, on which `setup` and `check` run.
fn idle_node() -> Group {
    Group {
        command: Some("echo idle; exec sleep 99999999".to_owned()),
        ready: Some("idle".to_owned()),
        ..Group::default()
    }
}

impl NodesTable {
    /// The group without a name. Beside other groups, the table may describe only the machines.
    fn group(&self, has_others: bool) -> Result<Option<Group>, Misfit> {
        let has_nodes = self.count.is_some() || self.command.is_some() || !self.program.is_empty();
        if has_others && !has_nodes {
            for (path, is_set) in [
                ("nodes.prepare", self.prepare.is_some()),
                ("nodes.ready", self.ready.is_some()),
                ("nodes.image", self.image.is_some()),
                ("nodes.kill_children", self.kill_children.is_some()),
                ("nodes.upgrade", self.upgrade.is_some()),
                ("nodes.interrupt_start", self.interrupt_start),
            ] {
                let what = "groups do not inherit this";
                require(!is_set, path, what, "move it into each group")?;
            }
            return Ok(None);
        }
        Ok(Some(Group {
            count: self.count,
            command: self.command.clone(),
            prepare: self.prepare.clone(),
            ready: self.ready.clone(),
            program: self.program.clone(),
            kill_children: self.kill_children,
            image: self.image.clone(),
            upgrade: self.upgrade.clone(),
            interrupt_start: self.interrupt_start,
            ..Group::default()
        }))
    }
}

impl ClientsTable {
    fn describe(
        self,
        has_maelstrom: bool,
        floor: Option<u32>,
        directory: &Path,
    ) -> Result<ClientsSpec, Misfit> {
        let has_history = self.model.is_some() || self.workload.is_some();
        require(
            !has_maelstrom || !has_history && self.command.is_none() && self.templates.is_none(),
            "clients",
            "`maelstrom` has clients of its own",
            "leave `clients` out",
        )?;
        require(
            self.service.is_none(),
            "clients.service",
            "only a Compose file has services",
            "name an `image`",
        )?;
        let history = HistorySpec {
            model: self.model,
            workload: self.workload,
            consistency: self.consistency,
        };
        history.check()?;
        let kind = if has_history {
            self.kind_with_history(history)?
        } else {
            self.refuse_fields_for_histories(floor)?;
            match has_maelstrom {
                true => ClientKind::OfFrontEnd("maelstrom"),
                false => self.kind_without_history(directory)?,
            }
        };
        let usual = ClientsSpec::default();
        Ok(ClientsSpec {
            kind,
            count: self.count,
            share_files: self.share_files,
            environment: self.environment,
            keys: self.keys.unwrap_or(usual.keys),
            think: self.think,
            timeout: self.timeout.unwrap_or(usual.timeout),
            floor,
            image: self.image,
            ..usual
        })
    }

    fn kind_with_history(&self, history: HistorySpec) -> Result<ClientKind, Misfit> {
        require(
            self.templates.is_none(),
            "clients.templates",
            "the commands of a template record no history",
            "leave `model` and `workload` out",
        )?;
        let kind = match (self.command.clone(), self.model.unwrap_or(Model::Kv), self.protocol) {
            (None, Model::Etcd, _) => ClientKind::Etcd {
                endpoints: self.endpoints.clone(),
                options: self.options.clone(),
            },
            (None, model, _) => misfit(
                "clients",
                format!("clients of the model {model} need a command"),
                "add a `command`; only those of etcd are built in",
            )?,
            (Some(_), ..) if self.endpoints.is_some() || self.options.is_some() => misfit(
                "clients.command",
                "`endpoints` and `options` are for the built-in clients",
                "put them into the command",
            )?,
            (Some(command), _, Protocol::Operations) => {
                ClientKind::Operations { command, history, operations: self.operations.clone() }
            }
            (Some(command), _, Protocol::Events) => ClientKind::Events { command, history },
        };
        require(
            self.operations.is_none() || matches!(kind, ClientKind::Operations { .. }),
            "clients.operations",
            "these clients draw their own operations",
            "leave the list out",
        )?;
        Ok(kind)
    }

    fn kind_without_history(&self, directory: &Path) -> Result<ClientKind, Misfit> {
        let command = self.command.clone();
        let Some(folder) = &self.templates else {
            return Ok(command.map_or(ClientKind::None, ClientKind::Command));
        };
        let templates = Template::read_all(directory, folder)
            .or_else(|[what, remedy]| misfit("clients.templates", what, remedy))?;
        Ok(ClientKind::Template { templates, command })
    }

    fn refuse_fields_for_histories(&self, floor: Option<u32>) -> Checked {
        let fields = [
            ("clients.operations", self.operations.is_some()),
            ("clients.protocol", self.protocol != Protocol::default()),
            ("clients.endpoints", self.endpoints.is_some()),
            ("clients.options", self.options.is_some()),
            ("floors.operations", floor.is_some()),
        ];
        let remedy = "add `model` to [clients], or leave the field out";
        fields.into_iter().try_for_each(|(path, is_given)| {
            require(!is_given, path, "this field is for clients that record a history", remedy)
        })
    }
}

/// The values of `[vary]`, as a command gets them.
fn values_as_text(
    vary: BTreeMap<String, Vec<toml::Value>>,
) -> Result<BTreeMap<String, Vec<String>>, Misfit> {
    let as_text = |name: &str, value| match value {
        toml::Value::String(text) => Ok(text),
        toml::Value::Array(_) | toml::Value::Table(_) => misfit(
            &format!("vary.{name}"),
            "a command cannot take these values",
            "give a list of strings or numbers",
        ),
        plain => Ok(plain.to_string()),
    };
    let mut all = BTreeMap::new();
    for (name, values) in vary {
        let texts = values.into_iter().map(|it| as_text(&name, it)).collect::<Result<_, _>>()?;
        all.insert(name, texts);
    }
    Ok(all)
}
