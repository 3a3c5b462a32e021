//! Combines an image with the settings of a service into a container, as Docker does. A group of a
//! cluster file is a service without any settings.
//!
//! `docs/reference/containers.md` has the rules that users need, and `tests/docker` compares what a
//! container sees with a real engine.
//!
//! # What a container sees
//!
//! - Of the host, it sees only its bind mounts and the executable `{quorate}`.
//! - `/etc/hosts`, `/etc/hostname` and `/etc/resolv.conf` are generated at each start. The first
//!   has only the container's own name and its `extra_hosts`. A `domainname` completes the name
//!   there, but other containers do not know the full name.
//! - `/proc`, `/sys` and `/dev` have the files that runtimes and tools such as `ps`, `free` and
//!   `ss` read. `processors` and `memory_size` also show as limits of cgroup v2. Half of the memory
//!   is reported as used, and 32 MiB for each process. `boot_id` changes after a power loss.

mod files;
mod lifecycle;
mod process;
mod sysctls;
mod volumes;

use std::path::Path;
use std::sync::Arc;

use quorate_base::Error;
use quorate_compose::{Problem, Service};
use quorate_engine::document::Misfit;
use quorate_image::{Config, Image};
use quorate_linux::SHELL;
use quorate_linux::container::{Container, Volume, VolumeSource};

pub(crate) use self::files::ContainerFiles;
pub(crate) use self::sysctls::{ignored_sysctls, sysctls_of};
use crate::plan::containers::{ContainerPlan, PROJECT_FOLDER};
use crate::plan::images::ImageRef;

/// Blames an error on a key of a service.
pub(crate) fn problem_at(service: &Service, key: &str, error: Error) -> Problem {
    let Misfit { what, remedy, .. } = Misfit::of_error(key, error);
    service.place_of(key).problem(what, remedy)
}

/// A service together with its image.
#[derive(Clone, Debug)]
pub(crate) struct ContainerSpec<'a> {
    pub(crate) service: &'a Service,
    /// Without one, it has the host's files.
    pub(crate) image: Option<(ImageRef, Arc<Image>)>,
    /// The directory of the plans.
    pub(crate) directory: &'a Path,
}

impl ContainerSpec<'_> {
    pub(crate) fn reference(&self) -> Option<ImageRef> {
        self.image.as_ref().map(|(reference, _)| reference.clone())
    }

    fn config(&self) -> Option<&Config> {
        self.image.as_ref().map(|(_, image)| &image.config)
    }

    pub(crate) fn files<'a>(&'a self, volumes: &'a [Volume]) -> ContainerFiles<'a> {
        let image = self.image.as_ref().map(|(_, image)| &**image);
        ContainerFiles { image, volumes, directory: self.directory }
    }

    /// A container that is on no network of its own.
    pub(crate) fn container(
        &self,
        hostname: Option<String>,
        volumes: Vec<Volume>,
    ) -> Result<ContainerPlan, Problem> {
        let service = self.service;
        let files = self.files(&volumes);
        let mut main = self.main_process(files)?;
        if let Some(hostname) = &hostname {
            main.environment.entry("HOSTNAME".to_owned()).or_insert_with(|| hostname.clone());
        }
        let has_shell = files.is_executable(SHELL.as_ref());
        let machine = Container {
            is_read_only: service.read_only,
            volumes,
            hostname,
            domainname: service.domainname.clone(),
            networks: Vec::new(),
            is_isolated: false,
            published: Vec::new(),
            extra_hosts: service.extra_hosts.clone(),
            sysctls: sysctls_of(service)?,
            cap_add: if service.privileged {
                vec!["ALL".to_owned()]
            } else {
                service.cap_add.clone()
            },
            cap_drop: if service.privileged { Vec::new() } else { service.cap_drop.clone() },
            ulimits: service.ulimits.clone(),
        };
        Ok(ContainerPlan { has_shell, machine, main })
    }
}

/// The volume by which the user's own commands find their scripts.
pub(crate) fn project_volume() -> Volume {
    let source = VolumeSource::Bind { path: ".".into() };
    Volume { target: PROJECT_FOLDER.into(), source, is_read_only: true }
}
