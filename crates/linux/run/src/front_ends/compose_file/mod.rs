//! Compose files, which are another way to write a cluster: each service is a group.
//! `docs/guides/compose.md` explains it.

mod defaults;
mod image_requests;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod lifecycle;
mod networks;
mod requests;
#[cfg(test)]
mod schema_tests;
mod secrets;
mod services;
mod settings;
mod upgrade;
mod upgraded_images;
mod workload;

use std::path::{Path, PathBuf};

use quorate_base::Location;
use quorate_compose::{Options, Place, Problem, Project};
use quorate_engine::campaign::Shrinker;
use quorate_engine::document::{DocumentError, Misfit};
use quorate_image::TagPolicy;

use self::networks::Networks;
use self::services::Services;
use self::settings::Settings;
use self::upgrade::NextVersion;
use crate::cluster::{ClientKind, Cluster, Description, require, require_known};
use crate::front_ends::cluster_file::{ClusterFile, ImageSources, PlainCluster};
use crate::plan::project_folder::{resolved, way_between};
use crate::plan::{FrontEnd, Plan, RunSetup, Version};
use crate::shrinking;

/// Nodes that live as services. A group of a cluster file does so too, if it runs its image as it is.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ComposeProject;

impl FrontEnd for ComposeProject {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    fn set_up(&self, plan: &Plan) -> RunSetup {
        lifecycle::set_up(plan)
    }

    fn shrink(&self, shrinker: &mut Shrinker<Plan>) {
        shrinking::shrink(shrinker, shrinking::reduce_all);
    }

    fn ext4_setting(&self, plan: &Plan) -> &'static str {
        match plan.project.cluster_file.as_ref().is_some_and(|name| !name.ends_with(".toml")) {
            true => "`nodes: {file_system: ext4}` under x-quorate",
            false => PlainCluster.ext4_setting(plan),
        }
    }
}

/// What `docker compose` would be told on its command line.
#[derive(Clone, Copy, Debug, Default)]
pub struct ComposeFiles<'a> {
    /// Later ones override earlier ones. A folder stands for the files that Docker reads in it.
    pub files: &'a [PathBuf],
    /// The profiles to enable.
    pub profiles: &'a [String],
    /// These take the place of `.env`.
    pub env_files: &'a [PathBuf],
}

impl ComposeFiles<'_> {
    /// Whether a path names a Compose file, valid or not, or a folder that has one.
    #[must_use]
    pub fn is_meant_by(path: &Path) -> bool {
        let is_yaml = path
            .extension()
            .is_some_and(|it| it.eq_ignore_ascii_case("yaml") || it.eq_ignore_ascii_case("yml"));
        if path.is_dir() { !quorate_compose::default_files(path).is_empty() } else { is_yaml }
    }

    fn load(self, project_name: Option<String>) -> Result<Project, Problem> {
        let variables = std::env::vars_os();
        let as_text =
            variables.filter_map(|(name, it)| name.into_string().ok().zip(it.into_string().ok()));
        let project = quorate_compose::load(&Options {
            files: self.files.to_vec(),
            profiles: self.profiles.to_vec(),
            env_files: self.env_files.to_vec(),
            project_name,
            environment: as_text.collect(),
        })?;
        if project.services.iter().all(|service| service.replicas == 0) {
            let remedy = "add one to `services`, or enable a profile with --profile";
            return Err(Place::whole(&project.files[0]).problem("no service would run", remedy));
        }
        secrets::learn(&project);
        Ok(project)
    }
}

impl Cluster {
    /// Reads Compose files with the variables of this process, and finds or builds their images.
    ///
    /// # Errors
    /// The first mistake in the files, or an image that cannot be had.
    pub fn from_compose(
        files: ComposeFiles<'_>,
        images: ImageSources<'_>,
    ) -> Result<Cluster, DocumentError> {
        Cluster::from_compose_with(files, None, None, images)
    }

    /// Like [`Cluster::from_compose`], for runs that upgrade the services to those of other files.
    ///
    /// # Errors
    /// The same, or what cannot be upgraded, or that nothing changes.
    pub fn from_compose_with_upgrade(
        files: ComposeFiles<'_>,
        next: ComposeFiles<'_>,
        images: ImageSources<'_>,
    ) -> Result<Cluster, DocumentError> {
        Cluster::from_compose_with(files, Some(next), None, images)
    }

    /// `workload` is a command of end-to-end tests, which replaces the workload of the files.
    #[doc(hidden)]
    pub fn from_compose_with(
        files: ComposeFiles<'_>,
        next: Option<ComposeFiles<'_>>,
        workload: Option<&str>,
        images: ImageSources<'_>,
    ) -> Result<Cluster, DocumentError> {
        let project = files.load(None).map_err(document_error)?;
        // The name is part of those of its volumes and networks.
        let next = next.map(|it| it.load(Some(project.name.clone())));
        let next = next.transpose().map_err(document_error)?;
        cluster_of(&project, next.as_ref(), workload, images).map_err(document_error)
    }
}

fn cluster_of(
    project: &Project,
    next: Option<&Project>,
    workload: Option<&str>,
    images: ImageSources<'_>,
) -> Result<Cluster, Problem> {
    let settings = Settings::of(project)?;
    let locate = |misfit: Misfit| match settings::own_field(project, &misfit.path) {
        Some(entry) => entry.place.problem(misfit.what, misfit.remedy),
        None => settings.locate(misfit),
    };
    let mut file = settings.read()?;
    let service_of_clients = file.clients.service.take();
    let folder = resolved(&project.directory);
    let directory = file.directory_from(&folder).map_err(locate)?;
    let mut description =
        file.clone().describe(&directory, defaults::description()).map_err(locate)?;
    description.check_single_values().map_err(locate)?;
    let mut text = settings.text.clone() + &workload::use_own(&mut description, project, workload)?;
    let names = Vec::from_iter(project.services.iter().map(|it| it.name.as_str()));
    if let Some(name) = &service_of_clients {
        let what = "the clients have an `image` too";
        require(
            description.clients.image.is_none(),
            "clients.service",
            what,
            "remove one of the two",
        )
        .map_err(locate)?;
        require_known("clients.service", "enabled service", name, &names).map_err(locate)?;
        workload::check_faults_of_clients(&description, project, name).map_err(locate)?;
    }
    services::check(project)?;
    let next = next.map(NextVersion::read).transpose()?;

    // The old version is what is deployed, and today's source is that of the new one.
    let tags = if next.is_some() { TagPolicy::Reuse } else { TagPolicy::Replace };
    let finder = images.finder(&directory, &file.images).map_err(locate)?.with_tag_policy(tags);
    let mut services = Services::find(project, &finder, &directory)?;
    description.find_images(&finder, &directory).map_err(locate)?;
    add_containers(&mut description, &services)?;
    let mut warnings = project.warnings.clone();
    if let Some(next) = &next {
        let finder = images.finder(&directory, &next.image_paths(&file)).map_err(locate)?;
        let finder = finder.with_tag_policy(TagPolicy::Keep);
        let mut new = Services::find(next.project, &finder, &directory)?;
        if let Some(name) = &service_of_clients {
            upgraded_images::use_new_build(name, &mut services, &new);
        }
        warnings.extend(upgraded_images::compare(
            &services,
            &mut new,
            service_of_clients.as_deref(),
        )?);
        next.add_to(&mut description, &new)?;
        description.upgrade_strategy = next.strategy(project, &file);
        warnings.extend(next.warnings(project));
        text += &next.source(&description);
    }
    apply_defaults(&mut description, &file);
    if let Some(name) = &service_of_clients {
        workload::run_clients_as(&mut description, &services, name)?;
    }
    warnings.extend(project.services.iter().flat_map(services::warnings));
    let scope = match description.clients.kind {
        ClientKind::None => {
            let names = workload::use_templates(&mut description, &services, &mut warnings);
            scope(&description, &names)
        }
        _ => None,
    };
    description.check().map_err(locate)?;
    let planner = file.planner().map_err(locate)?;
    warnings.extend(description.warnings().into_iter().map(locate));

    let way_to_file = way_between(&directory, &project.files[0]);
    let mut cluster = Cluster::new(description, planner, &text, directory, &way_to_file);
    cluster.warnings = warnings.into_iter().map(document_error).collect();
    cluster.scope = scope;
    Ok(cluster)
}

fn add_containers(description: &mut Description, services: &Services<'_>) -> Result<(), Problem> {
    let mut containers = services.containers(Networks::of(services.project), Version::Old)?;
    description.groups.retain_mut(|group| {
        let Some(own) = group.name.as_deref().and_then(|name| containers.remove(name)) else {
            return true;
        };
        group.count = Some(own.len() as u32);
        group.containers = own;
        !group.containers.is_empty()
    });
    Ok(())
}

fn apply_defaults(description: &mut Description, file: &ClusterFile) {
    description.start_timeout =
        file.start_timeout.unwrap_or_else(|| defaults::start_timeout(&description.groups));
    description.recovery_timeout =
        file.recovery_timeout.unwrap_or_else(|| defaults::recovery_timeout(&description.groups));
    description.clients.run_checks = description.setup.is_some() || description.check.is_some();
    defaults::choose_faults(description);
}

/// What is tested, where `x-quorate` has no clients. The services with these names have templates.
fn scope(description: &Description, names: &[String]) -> Option<String> {
    if !names.is_empty() {
        return Some(format!("the workload is the test templates of {}", names.join(", ")));
    }
    description.check.is_none().then(|| {
        "there is no workload, so quorate only checks that each service becomes healthy again after \
         the faults, and fails none of its own assertions; to test more, add `requests` to \
         `x-quorate`, or give --workload"
            .to_owned()
    })
}

fn document_error(Problem { place, what, remedy }: Problem) -> DocumentError {
    let place = Location {
        file: place.file.display().to_string(),
        line: place.line.max(1) as usize,
        column: place.column.max(1) as usize,
    };
    DocumentError { place, what, remedy, others: Vec::new() }
}
