//! Compares the services of the next version with those that run, as `docker compose up` does.

use std::collections::BTreeMap;
use std::path::PathBuf;

use quorate_compose::{MountSource, Place, Problem, Project, Service};
use quorate_linux::container::Attachment;

use super::networks::Networks;
use super::services::{self, Services};
use super::settings::{OWN_FIELDS, Settings};
use crate::cluster::{ContainerChange, Description, Group, NodeContainer, UpgradeSpec};
use crate::front_ends::cluster_file::ClusterFile;
use crate::plan::{Strategy, Version};

/// The project to which the runs upgrade.
pub(super) struct NextVersion<'a> {
    pub(super) project: &'a Project,
    settings: Settings,
    file: ClusterFile,
}

impl<'a> NextVersion<'a> {
    pub(super) fn read(project: &'a Project) -> Result<NextVersion<'a>, Problem> {
        services::check(project)?;
        let settings = Settings::of(project)?;
        Ok(NextVersion { project, file: settings.read()?, settings })
    }

    /// Its own come first, since both versions may have the same name for their images.
    pub(super) fn image_paths(&self, old: &ClusterFile) -> Vec<PathBuf> {
        let own = self.file.images.iter().map(|path| self.project.directory.join(path));
        own.chain(old.images.iter().cloned()).collect()
    }

    /// The setting of either file, or else what the files show of how they are deployed.
    pub(super) fn strategy(&self, old: &Project, old_file: &ClusterFile) -> Strategy {
        let mut services = old.services.iter().chain(&self.project.services);
        let usual = match services.any(|it| it.has_update_config || it.replicas > 1) {
            true => Strategy::Rolling,
            false => Strategy::Recreate,
        };
        self.file.upgrade_strategy.or(old_file.upgrade_strategy).unwrap_or(usual)
    }

    /// Gives an upgrade to each group that changes, and adds the groups of new services.
    pub(super) fn add_to(
        &self,
        description: &mut Description,
        services: &Services<'_>,
    ) -> Result<(), Problem> {
        // A new container has a new id, which must not make it look changed.
        let mut compared = self.containers(services, description, Version::Old)?;
        let mut created = self.containers(services, description, Version::New)?;
        for (name, _) in created.iter().filter(|(_, containers)| !containers.is_empty()) {
            self.add_group_unless_present(description, name)?;
        }
        for group in description.groups.iter_mut().filter(|group| group.is_service()) {
            let name = group.name.clone().unwrap_or_default();
            let compared = compared.remove(&*name).unwrap_or_default();
            let created = created.remove(&*name).unwrap_or_default();
            group.upgrade = Some(UpgradeSpec {
                containers: change_containers(group, &compared, created),
                ..self.settings_of(&name)
            });
        }
        let mut changed = description.node_plans();
        changed.retain(|node| node.upgraded.is_some());
        for group in &mut description.groups {
            group.upgrade.take_if(|_| changed.iter().all(|node| node.group != group.name));
        }
        if changed.is_empty() {
            return Err(Place::whole(&self.project.files[0]).problem(
                "nothing would be upgraded: each service has the same image and settings as before",
                "name the Compose file of the next version, and check that the images of the old \
                 one are those of the old release",
            ));
        }
        Ok(())
    }

    /// Each has the addresses of the container that it replaces.
    fn containers<'s>(
        &self,
        services: &Services<'s>,
        old: &Description,
        ids: Version,
    ) -> Result<BTreeMap<&'s str, Vec<NodeContainer>>, Problem> {
        let mut networks = Networks::of(self.project);
        let running = old.groups.iter().flat_map(|group| &group.containers);
        networks.reserve(running.flat_map(|it| &it.container.machine.networks));
        let mut all = services.containers(networks, ids)?;
        for (name, containers) in &mut all {
            let running = group_named(old, name).into_iter().flat_map(|group| &group.containers);
            for (new, old) in containers.iter_mut().zip(running) {
                let attachments = &mut new.container.machine.networks;
                keep_addresses(
                    services.specs[name].service,
                    attachments,
                    &old.container.machine.networks,
                )?;
            }
        }
        Ok(all)
    }

    fn add_group_unless_present(
        &self,
        description: &mut Description,
        name: &str,
    ) -> Result<(), Problem> {
        match group_named(description, name).zip(self.project.service(name)) {
            Some((group, _)) if group.is_service() => {}
            Some((_, service)) => {
                let what = format!("{name} is a group of `x-quorate` in the old version");
                return Err(service.place.problem(what, "give the service another name"));
            }
            None => {
                let group = self.file.group[name].clone();
                description.groups.push(Group {
                    name: Some(name.to_owned()),
                    count: Some(0),
                    ..group
                });
            }
        }
        Ok(())
    }

    /// What a service's own `x-quorate` says about its program. Its faults stay the old ones.
    fn settings_of(&self, name: &str) -> UpgradeSpec {
        let Group { ready, environment, .. } =
            self.file.group.get(name).cloned().unwrap_or_default();
        UpgradeSpec { ready, environment, ..UpgradeSpec::default() }
    }

    /// What a resumed campaign has to compare, beside the containers.
    pub(super) fn source(&self, description: &Description) -> String {
        let nodes = description.node_plans();
        let versions = nodes.iter().flat_map(|node| node.versions());
        let absent = Vec::from_iter(versions.map(|node| node.is_absent));
        format!("\n# upgrade {} {absent:?}\n{}", description.upgrade_strategy, self.settings.text)
    }

    pub(super) fn warnings(&self, old: &Project) -> Vec<Problem> {
        let mut all = self.project.warnings.clone();
        all.extend(self.project.services.iter().flat_map(services::warnings));
        let mut known = old.warnings.clone();
        known.extend(old.services.iter().flat_map(services::warnings));
        all.retain(|warning| known.iter().all(|it| it.what != warning.what));
        all.extend(self.ignored_settings(old));
        for service in &old.services {
            let Some(new) = self.project.service(&service.name) else {
                all.push(Place::whole(&self.project.files[0]).problem(
                    format!("the upgrade removes {}, which this file lacks", service.name),
                    "if it only has the changes, give --upgrade-to twice: the old file, and then this one",
                ));
                continue;
            };
            all.extend(moved_bind(service, new, [old, self.project]));
        }
        all
    }

    fn ignored_settings(&self, old: &Project) -> Option<Problem> {
        let own = self.project.extension.as_ref()?;
        let heeded = ["images", "group", "upgrade_strategy"];
        let mut fields =
            ClusterFile::fields()[0].1.iter().chain(&OWN_FIELDS).filter(|it| !heeded.contains(it));
        fields.find_map(|field| {
            let value = own.get(field)?;
            let before = old.extension.as_ref().and_then(|it| it.get(field));
            (serde_json::json!(value) != serde_json::json!(before)).then(|| {
                let what =
                    format!("`{field}` is ignored: a run has the `x-quorate` of the old version");
                value.place.problem(what, "set it there")
            })
        })
    }
}

fn group_named<'a>(description: &'a Description, name: &str) -> Option<&'a Group> {
    description.groups.iter().find(|group| group.name.as_deref() == Some(name))
}

/// Gives a group the containers that only the next version has. Returns what happens to each.
fn change_containers(
    group: &mut Group,
    compared: &[NodeContainer],
    created: Vec<NodeContainer>,
) -> Vec<ContainerChange> {
    let mut changes = Vec::new();
    for (position, new) in created.into_iter().enumerate() {
        changes.push(match group.containers.get_mut(position) {
            Some(old) if old.is_like(&compared[position]) => {
                if let Some((service, next)) = old.service.as_mut().zip(new.service) {
                    service.set_next_dependencies(next);
                }
                ContainerChange::Keep
            }
            Some(_) => ContainerChange::Replace(Box::new(new)),
            None => {
                group.containers.push(new);
                ContainerChange::Add
            }
        });
    }
    changes.resize(group.containers.len(), ContainerChange::Remove);
    group.count = Some(group.containers.len() as u32);
    changes
}

/// Docker gives a container the lowest free address, which is mostly that of the one just removed.
/// A machine's main address cannot change at all, since placeholders and reports have it.
fn keep_addresses(
    service: &Service,
    new: &mut [Attachment],
    old: &[Attachment],
) -> Result<(), Problem> {
    let Some(main) = old.first() else { return Ok(()) };
    for attachment in new.iter_mut() {
        let is_fixed =
            service.networks.iter().any(|it| it.ipv4_address == Some(attachment.address));
        if let Some(before) = old.iter().find(|it| it.network == attachment.network && !is_fixed) {
            attachment.address = before.address;
            attachment.prefix = before.prefix;
        }
    }
    new.sort_by_key(|it| it.network != main.network);
    if new.first().is_some_and(|it| it.network == main.network && it.address == main.address) {
        return Ok(());
    }
    Err(service.place_of("networks").problem(
        format!("an upgrade cannot take {} away from its address {} on {}", service.name, main.address, main.network),
        "keep that network and that address in both versions; the service may join further networks",
    ))
}

/// `./data` is another folder in a file that lies elsewhere. That is meant for a program, but not
/// for a folder that the service creates and fills.
fn moved_bind(old: &Service, new: &Service, [from, to]: [&Project; 2]) -> Option<Problem> {
    new.volumes.iter().filter(|mount| !mount.read_only).find_map(|mount| {
        let MountSource::Bind { path, .. } = &mount.source else { return None };
        let before = from.directory.join(path.strip_prefix(&to.directory).ok()?);
        let mut sources = old.volumes.iter().map(|it| &it.source);
        let was_bound =
            sources.any(|it| matches!(it, MountSource::Bind { path, .. } if *path == before));
        (was_bound && before != *path && !path.exists()).then(|| {
            let what = format!(
                "{} will not find the files that it has written to {}",
                new.name,
                before.display()
            );
            mount.place.problem(what, "bind that folder, or put both Compose files into one folder")
        })
    })
}
