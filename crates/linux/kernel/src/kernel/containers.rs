//! The beginning and the end of a container's commands.

use std::sync::Arc;

use quorate_image::Image;
use quorate_world::NodeId;

use super::credentials::Credentials;
use super::ids::{JobId, ProcessId};
use super::ipc::Ipc;
use super::notices::{ExitStatus, Notice};
use super::processes::MainProcess;
use super::signals::{Recipient, SignalInfo};
use super::{Kernel, capabilities};
use crate::container::{Container, Identity, ProcessRole};

impl Kernel {
    /// Gives the process of a job that has just been started its user and its place in the container.
    pub(crate) fn enter_container(
        &mut self,
        id: ProcessId,
        identity: &Identity,
        role: ProcessRole,
    ) {
        let process = &mut self.processes[id];
        let node = process.node;
        let usual = Container::default();
        let container =
            self.world.config.machines[node.index()].container.as_ref().unwrap_or(&usual);
        let bounding = capabilities::of_container(container);
        process.credentials = Credentials::new(identity, bounding);
        process.limits.adapt_to(container);
        process.role = Some(role);
        let mut files_of_init = Vec::new();
        match role {
            ProcessRole::Exec => return,
            ProcessRole::Init => self.signals.protect(id),
            ProcessRole::UnderInit => {
                files_of_init.extend((0..3).filter_map(|number| self.descriptors.get(id, number)));
                files_of_init.iter().for_each(|file| self.descriptors.retain(*file));
            }
        }
        let first_credentials = self.processes[id].credentials.clone();
        let is_init = role == ProcessRole::Init;
        let main = MainProcess { id, is_init, files_of_init, first_credentials };
        self.processes.renew_namespace(node, &main);
        self.with_network(|net, world| net.renew_namespace(world, node));
        self.processes.set_main(node, main);
    }

    /// Removes a machine's container with whatever still runs in it, and creates another one. Only
    /// the volumes keep their files.
    pub fn replace_container(
        &mut self,
        node: NodeId,
        container: Container,
        image: Option<Arc<Image>>,
    ) {
        assert!(self.is_container(node), "only containers have a storage with volumes");
        self.kill_jobs_on(node);
        self.ipc[node.index()] = Ipc::default();
        let machine = &mut Arc::make_mut(&mut self.world.config).machines[node.index()];
        machine.container = Some(container);
        machine.image = image;
        self.storage.create_container(&self.world.config, node, &mut self.mounts);
    }

    /// Sends a signal to the first process of a job, as `docker kill` does.
    pub fn signal_main_process(&mut self, job: JobId, number: i32) {
        if let Some(first) = self.processes.first_of(job) {
            let info = SignalInfo::new(number, nix::libc::SI_USER, 0, 0);
            self.raise(Recipient::Process(first), SignalInfo { user: Some(0), ..info });
        }
    }

    pub(crate) fn is_container(&self, node: NodeId) -> bool {
        self.world.config.machines[node.index()].container.is_some()
    }

    /// Ends a job whose first process has ended. What it leaves behind goes on.
    pub(super) fn end_command(&mut self, job: JobId, status: ExitStatus) {
        if self.processes.has_job(job) {
            self.world.notices.extend(self.descriptors.flush_outputs(job));
            self.world.notices.push_back(Notice::Ended { job, status });
            self.processes.remove_job(job).into_iter().for_each(|input| self.release_file(input));
        }
    }

    /// Ends all that a container has had in memory, since its main process has ended.
    pub(super) fn stop_container(&mut self, node: NodeId) {
        let files = self.processes.remove_main(node).into_iter().flat_map(|it| it.files_of_init);
        files.for_each(|file| self.release_file(file));
        // The first process of a job is its oldest, so the others end without a notice.
        for process in Vec::from_iter(self.processes.on(node).map(|(id, _)| id)) {
            self.end_process(process, ExitStatus::KILLED);
        }
        self.ipc[node.index()] = Ipc::default();
    }
}
