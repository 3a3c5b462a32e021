//! Finds the workload of a project: its tests or requests, the clients of `x-quorate`, or the
//! templates in its images.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use quorate_compose::{Problem, Project};
use quorate_engine::{Nanos, NodeId};

use super::requests;
use super::services::Services;
use super::settings::{REQUESTS, WORKLOAD, command_of, own_field};
use crate::cluster::{
    Checked, ClientKind, ContainerChange, Description, FaultTables, Group, require,
};
use crate::front_ends::containers::project_volume;
use crate::workloads::test_template::{CommandKind, Template, is_leftover};

/// Antithesis looks for templates here, in each container.
const TEMPLATES: &str = "/opt/antithesis/test/v1";

/// Makes the project's tests or requests the workload, if it has any. `flag` is a command that takes the
/// place of each other workload. Returns what a resumed campaign has to compare.
pub(super) fn use_own(
    description: &mut Description,
    project: &Project,
    flag: Option<&str>,
) -> Result<String, Problem> {
    let of_requests = own_field(project, REQUESTS);
    let of_suite = own_field(project, WORKLOAD);
    let has_other = !matches!(description.clients.kind, ClientKind::None);
    if let Some(entry) = of_suite.or(of_requests).filter(|_| flag.is_none())
        && (has_other || of_suite.and(of_requests).is_some())
    {
        let other = if has_other { "`clients`" } else { "`requests`" };
        let what = format!("`{}` and {other} are two workloads", entry.key);
        return Err(entry
            .place
            .problem(what, "put each into a file of its own, and name one at a time"));
    }
    let command = of_suite.map(command_of).transpose()?;
    if let Some(used) = flag.map(str::to_owned).or(command.clone()) {
        let source = format!("\n# workload {command:?} {used:?}");
        description.clients.kind = ClientKind::Suite(used);
        return Ok(source);
    }
    let Some(entry) = of_requests else { return Ok(String::new()) };
    let settle = description.settle.map_or(Nanos::ZERO, |it| it.most);
    let requests = requests::read(entry, project, settle)?;
    let mut compared = requests.clone();
    compared.all_mut().for_each(|it| it.place.clear());
    description.clients.kind = ClientKind::Requests(Arc::new(requests));
    Ok(format!("\n# requests {}", serde_json::json!(compared)))
}

/// The faults of the service that the clients run as apply only to its own containers.
pub(super) fn check_faults_of_clients(
    description: &Description,
    project: &Project,
    name: &str,
) -> Checked {
    let group = description.groups.iter().find(|group| group.name.as_deref() == Some(name));
    let names_faults = group.is_some_and(|group| group.faults.is_some() && !group.is_spared());
    require(
        !names_faults || project.service(name).is_some_and(|service| service.replicas > 0),
        &format!("group.{name}.faults"),
        format!("only the clients run as {name}, and they get no such faults"),
        "remove these faults, or raise its `scale`",
    )
}

/// Makes each client a further container of a service, as `docker compose run` does.
pub(super) fn run_clients_as(
    description: &mut Description,
    services: &Services<'_>,
    name: &str,
) -> Result<(), Problem> {
    let spec = &services.specs[name];
    let mut volumes = services.volumes(spec, "clients")?;
    volumes.push(project_volume());
    description.clients.run_in(spec.reference(), spec.container(None, volumes)?);
    Ok(())
}

/// Makes the templates in the services' files the workload. Returns the names of the services that
/// run them, and adds a warning for each command that cannot run.
pub(super) fn use_templates(
    description: &mut Description,
    services: &Services<'_>,
    warnings: &mut Vec<Problem>,
) -> Vec<String> {
    let mut groups_by_command = BTreeMap::<String, Vec<usize>>::new();
    for (position, group) in description.groups.iter().enumerate() {
        for command in commands_of(group, services, warnings) {
            groups_by_command.entry(command).or_default().push(position);
        }
    }
    // Where the tested services share an image with the workload, they should not be taken for it.
    let is_leaf = |position: &usize| {
        let name = description.groups[*position].name.as_deref().unwrap_or_default();
        services.specs.values().all(|it| !it.service.depends_on.contains_key(name))
    };
    for groups in groups_by_command.values_mut().filter(|groups| groups.iter().any(is_leaf)) {
        groups.retain(is_leaf);
    }

    let mut templates = BTreeMap::<_, Vec<String>>::new();
    for (command, groups) in &groups_by_command {
        templates.entry(Path::new(command).parent()).or_default().push(command.clone());
        let nodes = groups.iter().flat_map(|position| nodes_of(&description.groups, *position));
        description.clients.template_nodes.insert(command.clone(), nodes.collect());
    }
    if !templates.is_empty() {
        let templates = templates.into_values().map(Template).collect();
        description.clients.kind = ClientKind::Template { templates, command: None };
    }

    let is_workload = |position| groups_by_command.values().any(|it| it.contains(&position));
    let mut groups = description.groups.iter().enumerate();
    let has_others = groups.any(|(position, it)| !is_workload(position) && !it.is_spared());
    let mut names = Vec::new();
    for (_, group) in description.groups.iter_mut().enumerate().filter(|it| is_workload(it.0)) {
        names.extend(group.name.clone());
        if has_others && group.leave_out.is_empty() {
            group.faults.get_or_insert_with(FaultTables::default);
        }
    }
    names
}

fn nodes_of(groups: &[Group], position: usize) -> impl Iterator<Item = NodeId> + use<> {
    let first: u32 = groups[..position].iter().map(Group::count).sum();
    (first..first + lasting_count(&groups[position])).map(NodeId)
}

/// How many of a group's nodes exist both before and after an upgrade. They are the first ones.
fn lasting_count(group: &Group) -> u32 {
    let changes = group.container_changes().iter();
    let passing = changes.filter(|it| matches!(it, ContainerChange::Add | ContainerChange::Remove));
    group.count() - passing.count() as u32
}

/// The paths of the commands that a service has in its templates. A job is over before they begin.
fn commands_of(group: &Group, services: &Services<'_>, warnings: &mut Vec<Problem>) -> Vec<String> {
    let spec = group.name.as_deref().and_then(|name| services.specs.get(name));
    let node = group.containers.first().filter(|_| !group.is_job() && lasting_count(group) > 0);
    let Some((spec, node)) = spec.zip(node) else { return Vec::new() };
    let files = spec.files(&node.container.machine.volumes);
    let is_meant = |path: &Path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        !name.starts_with("helper_") && !is_leftover(&name)
    };
    let folders = files.entries(TEMPLATES.as_ref()).into_iter().filter(|it| is_meant(it));
    let paths = folders.flat_map(|folder| files.entries(&folder)).filter(|it| is_meant(it));
    let mut commands = Vec::new();
    for path in paths.map(|it| it.to_string_lossy().into_owned()) {
        let remedy = match (CommandKind::of(&path), files.is_executable(path.as_ref())) {
            (Some(_), true) => {
                commands.push(path);
                continue;
            }
            (None, false) => continue,
            (Some(_), false) => "make it executable",
            (None, true) => "begin its name as in parallel_driver_, or with helper_",
        };
        warnings.push(spec.service.place.problem(format!("{path} never runs"), remedy));
    }
    commands
}
