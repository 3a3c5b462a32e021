//! A cluster: which programs run, and what may happen to them.
//!
//! A front end, such as `cluster_file`, builds a [`Description`] and has it checked. Its [`Planner`]
//! then draws a plan for each seed. Nothing here depends on the format that the user has written.

mod aimed_faults;
mod bursts;
mod clients;
pub(crate) mod conditions;
mod description;
mod disruptions;
mod fault_tables;
mod fault_targets;
mod fork_plan;
mod generate_plan;
mod groups;
mod mixture;
mod node_specs;
mod planner;
mod request_faults;
mod rollouts;
mod settling;
mod start_faults;
mod triggered_faults;
mod upgraded_nodes;
mod validate;
mod validate_clients;
mod validate_commands;
mod validate_nodes;
mod validate_placeholders;
mod validate_targets;
mod warnings;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_base::Error;
use quorate_engine::document::DocumentError;

pub(crate) use self::clients::{ClientKind, ClientsSpec, HistorySpec};
pub use self::description::{ControlSetting, Description, MachinesSpec};
pub(crate) use self::disruptions::ActionSpec;
pub(crate) use self::fault_tables::FaultTables;
pub use self::fork_plan::GOLDEN_RATIO;
pub(crate) use self::groups::LINK_FAULTS;
pub(crate) use self::node_specs::{
    ContainerChange, Group, NodeContainer, NodeOverride, UpgradeSpec,
};
pub use self::planner::{Exploration, Planner};
pub(crate) use self::triggered_faults::TriggeredSpec;
pub(crate) use self::validate::{Checked, MAX_MACHINES, require, require_known};
use crate::plan::Project;
use crate::plan::project_folder::resolved_above;
use crate::plan::today::Today;
use crate::workloads::maelstrom::FiguresLog;

/// A cluster file that has been read and checked.
#[derive(Clone, Debug)]
pub struct Cluster {
    #[doc(hidden)]
    pub name: String,
    #[doc(hidden)]
    pub text: String,
    #[doc(hidden)]
    pub project: Project,
    #[doc(hidden)]
    pub description: Description,
    figures: FiguresLog,
    #[doc(hidden)]
    pub planner: Arc<dyn Planner>,
    pub(crate) warnings: Vec<DocumentError>,
    pub(crate) scope: Option<String>,
}

impl Cluster {
    /// `description` has been checked, and `text` is its source. The commands
    /// start in `directory`, from which `file` leads to that source, and find programs by the present
    /// `PATH`.
    #[doc(hidden)]
    pub fn new(
        description: Description,
        planner: Arc<dyn Planner>,
        text: &str,
        directory: PathBuf,
        file: &Path,
    ) -> Cluster {
        let cluster = Cluster {
            name: file.file_stem().unwrap_or_default().to_string_lossy().into_owned(),
            text: text.to_owned(),
            project: Project::new(directory, file),
            description,
            figures: FiguresLog::default(),
            planner,
            warnings: Vec::new(),
            scope: None,
        };
        cluster.without_listing(Path::new("out"))
    }

    /// What is valid in its file, but probably not meant.
    #[doc(hidden)]
    #[must_use]
    pub fn warnings(&self) -> &[DocumentError] {
        &self.warnings
    }

    /// A sentence on what its runs test, if its file does not say that.
    #[doc(hidden)]
    #[must_use]
    pub fn scope(&self) -> Option<&str> {
        self.scope.as_deref()
    }

    /// The figures of its runs so far, if its nodes are Maelstrom's.
    #[must_use]
    pub fn figures(&self) -> &FiguresLog {
        &self.figures
    }

    /// Gives a placeholder of `[vary]` one value in all runs. Returns false if the file has no such
    /// placeholder.
    pub fn set(&mut self, name: &str, value: &str) -> bool {
        let Some(values) = self.description.vary.get_mut(name) else { return false };
        *values = vec![value.into()];
        // A resumed campaign compares this source to detect a changed cluster.
        self.text += &format!("\n# {name} = {value:?}");
        true
    }

    /// Lets the clocks start on another day than the real one, unless the file has a `year`.
    pub fn set_today(&mut self, today: Today) {
        self.description.machines.today = today;
    }

    /// Sets the failures of a name aside, as an entry of `known_failures` in the file does. Runs
    /// then only count them, and go on if they can.
    ///
    /// # Errors
    /// If the name is empty.
    pub fn add_known_failure(&mut self, name: &str) -> Result<(), Error> {
        crate::failures::known_failures::check_name(name).map_err(|[what, remedy]| {
            Error::with_remedy(format!("the known failure '{name}': {what}"), remedy)
        })?;
        self.description.known_failures.push(name.to_owned());
        Ok(())
    }

    /// Keeps a folder out of the programs' listings, since the caller will write to it. A program
    /// that lists its own folder, as Python does, would otherwise not repeat.
    #[must_use]
    pub fn without_listing(mut self, folder: &Path) -> Cluster {
        let folder = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
        self.planner.unlist(&mut self.project, &folder);
        self
    }

    /// The same for one file, whose folder stays in the listings.
    #[doc(hidden)]
    #[must_use]
    pub fn without_listing_file(mut self, file: &Path) -> Cluster {
        let file = resolved_above(&std::path::absolute(file).unwrap_or_else(|_| file.to_owned()));
        let within = file.strip_prefix(&self.project.directory);
        self.project.unlisted.extend(within.map(|it| PathBuf::from(it.display().to_string())));
        self
    }
}
