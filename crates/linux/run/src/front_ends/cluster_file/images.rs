//! Makes containers of the groups and the clients that name an image.

use std::path::{Path, PathBuf};

use quorate_compose::{Problem, Service};
use quorate_engine::document::{Misfit, misfit};
use quorate_image::{Finder, Request};

use crate::cluster::{Checked, ContainerChange, Description, Group, MAX_MACHINES, NodeContainer};
use crate::front_ends::containers::{ContainerSpec, project_volume};
use crate::plan::images::ImageRef;

/// Where images are looked for, beside the places that a file names.
#[derive(Clone, Copy)]
pub struct ImageSources<'a> {
    /// Archives, OCI layouts, or folders of those.
    pub paths: &'a [PathBuf],
    /// Gets a line for the user before each step that takes long.
    pub progress: &'a dyn Fn(&str),
}

impl Default for ImageSources<'_> {
    fn default() -> Self {
        ImageSources { paths: &[], progress: &|_| {} }
    }
}

impl<'a> ImageSources<'a> {
    /// `named` are the paths in a file, which begin at `directory`.
    pub(crate) fn finder(self, directory: &Path, named: &[PathBuf]) -> Result<Finder<'a>, Misfit> {
        let given =
            self.paths.iter().map(|it| std::path::absolute(it).unwrap_or_else(|_| it.clone()));
        let paths = Vec::from_iter(given.chain(named.iter().cloned()));
        Finder::new(directory, &paths, self.progress)
            .map_err(|error| Misfit::of_error("images", error))
    }
}

impl Description {
    pub(super) fn names_images(&self) -> bool {
        self.clients.image.is_some() || self.groups.iter().any(|group| group.image.is_some())
    }

    pub(crate) fn find_images(&mut self, finder: &Finder<'_>, directory: &Path) -> Checked {
        let mut service = Service::default();
        "the group".clone_into(&mut service.name);
        let spec = |path: &str, reference: &String| {
            let request = Request { reference: reference.clone(), ..Request::default() };
            let found =
                ImageRef::find(finder, &request).map_err(|error| Misfit::of_error(path, error))?;
            Ok(ContainerSpec { service: &service, image: Some(found), directory })
        };
        for group in &mut self.groups {
            let Some(reference) = &group.image else { continue };
            let path = format!("{}.image", group.path());
            let is_overridden = self.overrides.values().any(|node| node.command.is_some());
            group.containers = containers_of(group, &spec(&path, reference)?, is_overridden)
                .or_else(|problem| misfit(&path, problem.what, problem.remedy))?;
            let Some(reference) = group.upgrade.as_ref().and_then(|it| it.image.as_ref()) else {
                continue;
            };
            let path = format!("{}.upgrade.image", group.path());
            let new = containers_of(group, &spec(&path, reference)?, is_overridden)
                .or_else(|problem| misfit(&path, problem.what, problem.remedy))?;
            let pairs = group.containers.iter().zip(new);
            let changes = pairs.map(|(old, new)| match old.is_like(&new) {
                true => ContainerChange::Keep,
                false => ContainerChange::Replace(Box::new(new)),
            });
            group.upgrade.get_or_insert_default().containers = changes.collect();
        }
        if let Some(reference) = &self.clients.image {
            let spec = spec("clients.image", reference)?;
            let container = spec
                .container(None, vec![project_volume()])
                .or_else(|problem| misfit("clients.image", problem.what, problem.remedy))?;
            self.clients.run_in(spec.reference(), container);
        }
        Ok(())
    }
}

/// A group without a command runs its image as Docker would.
fn containers_of(
    group: &Group,
    spec: &ContainerSpec<'_>,
    may_get_command: bool,
) -> Result<Vec<NodeContainer>, Problem> {
    let node = |position: u32| {
        let owner = format!("{}{position}", group.name.as_deref().unwrap_or("n"));
        let container = spec.container(None, spec.volumes(&owner, vec![project_volume()])?)?;
        let has_command = group.command.is_some()
            || !group.program.is_empty()
            || may_get_command && container.main.arguments.is_empty();
        let service = (!has_command).then(|| spec.lifecycle(&container, false)).transpose()?;
        Ok(NodeContainer {
            name: None,
            image: spec.reference(),
            container,
            service,
            unsimulated: [].into(),
        })
    };
    (0..group.count().min(MAX_MACHINES)).map(node).collect()
}
