//! Makes the containers of each service.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use quorate_compose::{Condition, Hook, NetworkMode, Problem, Project, Protocol, Service};
use quorate_image::Finder;
use quorate_linux::container::{PublishedPort, RESOURCE_NAMES, Volume, VolumeSource};

use super::image_requests::{build_order, is_foreign, request};
use super::networks::Networks;
use super::settings::is_declared_job;
use crate::cluster::{MAX_MACHINES, NodeContainer};
use crate::front_ends::containers::{ContainerSpec, ignored_sysctls, problem_at, sysctls_of};
use crate::plan::Version;
use crate::plan::containers::{self, ServicePlan, is_service_name};
use crate::plan::images::ImageRef;

/// Linux's limit.
const HOST_NAME_MAX: usize = 64;

/// The services of a project with their images.
pub(super) struct Services<'a> {
    pub(super) project: &'a Project,
    pub(super) specs: BTreeMap<&'a str, ContainerSpec<'a>>,
    /// Those whose images have just been built for an upgrade.
    pub(super) built: BTreeSet<&'a str>,
}

/// Refuses what needs no image to be seen, since building those may take minutes.
pub(super) fn check(project: &Project) -> Result<(), Problem> {
    let mut networks = Networks::of(project);
    let mut total = 0;
    for service in &project.services {
        total = service.replicas.saturating_add(total);
        if total > MAX_MACHINES {
            let what = format!("there cannot be {total} containers");
            let remedy =
                format!("give at most {MAX_MACHINES} `replicas`, in all services together");
            return Err(service.place_of("deploy.replicas").problem(what, remedy));
        }
        check_names(service)?;
        check_ulimits(service)?;
        sysctls_of(service)?;
        networks.attach(service, std::slice::from_ref(&service.name))?;
        let spec = ContainerSpec { service, image: None, directory: &project.directory };
        spec.volumes(&service.name, Vec::new())?;
    }
    Ok(())
}

/// The keys whose meaning a run does not follow in full.
pub(super) fn warnings(service: &Service) -> Vec<Problem> {
    let has_optional =
        service.depends_on.values().any(|it| !it.required && it.condition != Condition::Started);
    let is_privileged = |hooks: &[Hook]| hooks.iter().any(|hook| hook.privileged);
    let of_hook = ["`privileged` gives a hook no further rights", "give the service `cap_add`"];
    let all = [
        (
            has_optional,
            "depends_on",
            [
                "a service that fails also fails the run, in spite of `required: false`",
                "leave it out by a profile if it may fail",
            ],
        ),
        (
            service.platform.as_deref().is_some_and(is_foreign),
            "platform",
            ["the service runs on linux/amd64, whatever its `platform`", "remove the key"],
        ),
        (is_privileged(&service.post_start), "post_start", of_hook),
        (is_privileged(&service.pre_stop), "pre_stop", of_hook),
    ];
    let found = all.into_iter().filter(|(applies, ..)| *applies);
    let found = found.map(|(_, key, [what, remedy])| service.place_of(key).problem(what, remedy));
    found.chain(ignored_sysctls(service)).collect()
}

fn check_names(service: &Service) -> Result<(), Problem> {
    if !is_service_name(&service.name) {
        let what = format!("'{}' cannot be the name of a service", service.name);
        return Err(service.place.problem(what, "use letters, digits, ., - and _"));
    }
    for (key, name) in [("hostname", &service.hostname), ("domainname", &service.domainname)] {
        if name.as_ref().is_some_and(|name| name.len() > HOST_NAME_MAX) {
            let remedy = format!("give at most {HOST_NAME_MAX} bytes");
            return Err(service.place_of(key).problem(format!("the `{key}` is too long"), remedy));
        }
    }
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    for (key, names) in [("cap_add", &service.cap_add), ("cap_drop", &service.cap_drop)] {
        if let Some(name) = names.iter().find(|name| !quorate_linux::kernel::is_capability(name)) {
            let what = format!("there is no capability '{name}'");
            return Err(service.place_of(key).problem(what, "give one such as NET_ADMIN, or ALL"));
        }
    }
    Ok(())
}

fn check_ulimits(service: &Service) -> Result<(), Problem> {
    for (name, [soft, hard]) in &service.ulimits {
        let place = service.place_of(&format!("ulimits.{name}"));
        if !RESOURCE_NAMES.contains(&name.as_str()) {
            let remedy = format!("give one of {}", RESOURCE_NAMES.join(", "));
            return Err(place.problem(format!("there is no limit '{name}'"), remedy));
        } else if *soft as u64 > *hard as u64 {
            let what = format!("the soft limit of '{name}' is above the hard one");
            return Err(place.problem(what, "lower it"));
        }
    }
    Ok(())
}

impl<'a> Services<'a> {
    pub(super) fn find(
        project: &'a Project,
        finder: &Finder<'_>,
        directory: &'a Path,
    ) -> Result<Services<'a>, Problem> {
        let mut specs = BTreeMap::new();
        let mut built = BTreeSet::new();
        for service in build_order(project)? {
            let found = request(project, service).map(|it| ImageRef::find(finder, &it));
            let image = found.transpose().map_err(|error| {
                let key = if service.build.is_some() { "build" } else { "image" };
                problem_at(service, key, error)
            })?;
            if image.as_ref().is_some_and(|(it, _)| finder.has_built_privately(&it.name)) {
                built.insert(service.name.as_str());
            }
            specs.insert(service.name.as_str(), ContainerSpec { service, image, directory });
        }
        Ok(Services { project, specs, built })
    }

    /// The containers of all services, by the names of those. Their ids differ between versions.
    pub(super) fn containers(
        &self,
        mut networks: Networks<'_>,
        version: Version,
    ) -> Result<BTreeMap<&'a str, Vec<NodeContainer>>, Problem> {
        let mut all = BTreeMap::new();
        for (name, spec) in &self.specs {
            self.check_dependencies(spec.service)?;
            let replicas = (1..=spec.service.replicas)
                .map(|it| self.replica(spec, it, version, &mut networks));
            all.insert(*name, replicas.collect::<Result<_, _>>()?);
        }
        self.start_stock_servers_first(&mut all);
        Ok(all)
    }

    /// A JVM computes for seconds before it connects, so a file without `depends_on` may work in
    /// Docker. Here computing takes no time, and it would fail before any fault.
    fn start_stock_servers_first(&self, all: &mut BTreeMap<&str, Vec<NodeContainer>>) {
        let is_built = |name: &str| self.specs[name].service.build.is_some();
        let is_independent_server = |it: &ServicePlan| {
            !it.ports.is_empty() && it.depends_on.is_empty() && it.post_start.is_empty()
        };
        let servers = all.iter().filter(|(name, nodes)| {
            !is_built(name) && nodes.iter().flat_map(|it| &it.service).any(is_independent_server)
        });
        let servers = Vec::from_iter(servers.map(|(name, _)| (*name).to_owned()));
        let built = all.iter_mut().filter(|(name, _)| is_built(name)).flat_map(|(_, nodes)| nodes);
        for service in built.flat_map(|node| &mut node.service) {
            for server in &servers {
                service.depends_on.entry(server.clone()).or_insert(containers::Condition::Started);
            }
        }
    }

    fn check_dependencies(&self, service: &Service) -> Result<(), Problem> {
        for (name, dependency) in &service.depends_on {
            let other = &self.specs[name.as_str()];
            // Compose does not wait for a service without containers.
            if dependency.condition == Condition::Healthy
                && other.service.replicas > 0
                && other.health_check().is_none()
            {
                return Err(service.place_of(&format!("depends_on.{name}")).problem(
                    format!("{name} has no health check, so it would never be `service_healthy`"),
                    "give it a `healthcheck`, or wait for `service_started`",
                ));
            }
        }
        Ok(())
    }

    /// `number` counts from 1.
    fn replica(
        &self,
        spec: &ContainerSpec<'_>,
        number: u32,
        version: Version,
        networks: &mut Networks<'_>,
    ) -> Result<NodeContainer, Problem> {
        let service = spec.service;
        let numbered = format!("{}-{number}", service.name);
        let hostname = service.hostname.clone().unwrap_or_else(|| short_id(&numbered, version));
        let container_name = service
            .container_name
            .clone()
            .unwrap_or_else(|| format!("{}-{numbered}", self.project.name));
        let names = [container_name, hostname.clone()];

        let mut container = spec.container(Some(hostname), self.volumes(spec, &numbered)?)?;
        container.machine.networks = networks.attach(service, &names)?;
        container.machine.is_isolated = service.network_mode == Some(NetworkMode::None);
        if !container.machine.is_isolated {
            container.machine.published = published_ports(service, number);
        }
        let mut awaited =
            self.project.services.iter().filter_map(|it| it.depends_on.get(&service.name));
        let is_job = is_declared_job(service)?
            || awaited.any(|it| it.condition == Condition::CompletedSuccessfully);
        Ok(NodeContainer {
            name: Some(if service.replicas == 1 { service.name.clone() } else { numbered }),
            image: spec.reference(),
            service: Some(spec.lifecycle(&container, is_job)?),
            container,
            unsimulated: service.unsimulated.clone(),
        })
    }

    /// With those of `volumes_from`, which has no cycles.
    pub(super) fn volumes(
        &self,
        spec: &ContainerSpec<'_>,
        owner: &str,
    ) -> Result<Vec<Volume>, Problem> {
        let mut inherited = Vec::new();
        for from in &spec.service.volumes_from {
            let Some(other) = self.specs.get(from.service.as_str()) else { continue };
            let mut volumes = self.volumes(other, &format!("{}-1", from.service))?;
            volumes.retain(|it| {
                matches!(it.source, VolumeSource::Disk { .. } | VolumeSource::Bind { .. })
            });
            volumes.iter_mut().for_each(|it| it.is_read_only |= from.read_only);
            inherited.extend(volumes);
        }
        spec.volumes(owner, inherited)
    }
}

/// Those of the replica with this number. Each takes the next port of a range, so only the first one has
/// a single port. Docker would refuse to start the others.
fn published_ports(service: &Service, number: u32) -> Vec<PublishedPort> {
    let simulated = service.published.iter().filter(|it| it.target.protocol != Protocol::Sctp);
    let own = simulated.filter_map(|it| {
        Some(PublishedPort {
            address: it.address,
            port: it.numbers.clone().nth(number as usize - 1)?,
            target: it.target.number,
            is_udp: it.target.protocol == Protocol::Udp,
        })
    });
    own.collect()
}

/// Twelve hexadecimal digits, which Docker makes a container's host name.
fn short_id(name: &str, version: Version) -> String {
    let prefix = if version == Version::Old { "c0de" } else { "c1de" };
    format!("{prefix}{:08x}", crc32c::crc32c(name.as_bytes()))
}
