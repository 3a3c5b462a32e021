//! The arguments, the user and the environment of a container's commands.
//!
//! Users exist only in the simulation, so root in a container has no further rights on the host. A
//! container has Docker's fourteen capabilities, adjusted by `cap_add` and `cap_drop`. Any user may
//! listen on any port. Without `ulimits`, a process may open 16,384 files, and raise that to
//! 1,048,576.
//!
//! The command is process 1, so a signal without a handler is dropped, and orphans stay zombies
//! until it waits for them. With `init`, a simulated `docker-init` takes that place. When process 1
//! exits, the container's other processes are killed, and its System V objects are removed.
//!
//! Health checks and hooks run as with `docker exec`: they are over when their first process exits,
//! and what that has started keeps running.

use std::path::Path;

use quorate_compose::{Hook, Problem};
use quorate_image::resolve_user;
use quorate_linux::container::Identity;

use super::{ContainerFiles, ContainerSpec, problem_at};
use crate::plan::containers::{ContainerPlan, ProcessPlan};
use crate::plan::project_folder::SHOWN_FOLDER;

/// What Docker gives an image that has none.
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

impl ContainerSpec<'_> {
    pub(super) fn main_process(&self, files: ContainerFiles<'_>) -> Result<ProcessPlan, Problem> {
        let service = self.service;
        let config = self.config();
        let user = service.user.as_deref().filter(|user| !user.is_empty());
        let user = user.or(config.and_then(|it| it.user.as_deref())).unwrap_or_default();
        let (identity, home) = self.identity(files, user, "user")?;

        let mut environment = config.map(|it| it.environment.clone()).unwrap_or_default();
        environment.extend(service.environment.clone());
        environment.retain(|name, _| !service.unset_environment.contains(name));
        let defaults = [
            Some(("HOME", home.as_str())),
            config.map(|_| ("PATH", DEFAULT_PATH)),
            service.tty.then_some(("TERM", "xterm")),
        ];
        for (name, value) in defaults.into_iter().flatten() {
            environment.entry(name.to_owned()).or_insert_with(|| value.to_owned());
        }

        let base = Path::new(if config.is_some() { "/" } else { SHOWN_FOLDER });
        let chosen =
            service.working_dir.as_ref().or(config.and_then(|it| it.working_directory.as_ref()));
        let directory = chosen.map_or_else(|| base.to_owned(), |it| base.join(it));
        Ok(ProcessPlan { arguments: self.arguments(), directory, identity, environment })
    }

    fn arguments(&self) -> Vec<String> {
        let service = self.service;
        let config = self.config();
        let entrypoint = service.entrypoint.as_ref().or(config.map(|it| &it.entrypoint));
        // An entrypoint of the service's own makes the image's command meaningless.
        let keeps_command = service.entrypoint.as_ref().is_none_or(Vec::is_empty);
        let of_image = config.map(|it| &it.command).filter(|_| keeps_command);
        let command = service.command.as_ref().filter(|it| !it.is_empty()).or(of_image);
        let entrypoint = entrypoint.filter(|words| **words != [""]);
        entrypoint.into_iter().chain(command).flatten().cloned().collect()
    }

    /// The ids and the home of a user, which the service names by this key.
    fn identity(
        &self,
        files: ContainerFiles<'_>,
        user: &str,
        key: &str,
    ) -> Result<(Identity, String), Problem> {
        let passwd = files.text("/etc/passwd".as_ref());
        let group = files.text("/etc/group".as_ref());
        let found = resolve_user(user, &self.service.group_add, &passwd, &group)
            .map_err(|error| problem_at(self.service, key, error))?;
        Ok((Identity { user: found.user, group: found.group, groups: found.groups }, found.home))
    }

    /// The commands of `post_start` or `pre_stop`, whichever `key` is.
    pub(super) fn hooks(
        &self,
        container: &ContainerPlan,
        key: &str,
        hooks: &[Hook],
    ) -> Result<Vec<ProcessPlan>, Problem> {
        let process = |hook: &Hook| {
            let mut process = container.main.with_arguments(hook.command.clone());
            if let Some(user) = &hook.user {
                (process.identity, _) =
                    self.identity(self.files(&container.machine.volumes), user, key)?;
            }
            process.directory.extend(&hook.working_dir);
            process.environment.extend(hook.environment.clone());
            Ok(process)
        };
        hooks.iter().map(process).collect()
    }
}
