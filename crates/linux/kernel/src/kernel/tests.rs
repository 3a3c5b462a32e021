//! Tests of the parts together.

use nix::fcntl::OFlag;
use nix::libc;
use quorate_world::NodeId;

use super::descriptors::FileKind;
use super::epoll::{Epoll, Interest};
use super::ids::ProcessId;
use super::signals::bit;
use super::{Config, ExitStatus, Kernel, Notice};

fn with_job() -> (Kernel, ProcessId) {
    let mut kernel = Kernel::new(Config::for_tests(1));
    let process = kernel.start_job(NodeId(0), "/".into(), true);
    (kernel, process)
}

#[test]
fn a_parent_learns_of_its_childs_end_and_the_simulation_of_the_jobs() {
    let (mut kernel, parent) = with_job();
    let (job, child) = (kernel.processes[parent].job, kernel.fork(parent, false));
    kernel.end_process(child, ExitStatus::of_code(1));
    assert_eq!(kernel.signals.pending(parent.first_thread(), parent), bit(libc::SIGCHLD));
    assert!(kernel.world.notices.is_empty());

    let status = ExitStatus::of_code(0);
    kernel.end_process(parent, status);
    assert_eq!(kernel.world.notices, [Notice::Ended { job, status }]);
    let ended = Vec::from_iter(kernel.to_kill.iter().map(|it| it.threads.clone()));
    assert_eq!(ended, [[child.first_thread()], [parent.first_thread()]]);
    assert_eq!((kernel.processes.all().count(), kernel.choose_thread()), (0, None));
}

#[test]
fn an_epoll_learns_of_the_end_of_a_process() {
    let (mut kernel, parent) = with_job();
    let child = kernel.fork(parent, false);
    let [pidfd, epoll] = [FileKind::Process(child), FileKind::Epoll(Epoll::default())]
        .map(|kind| kernel.open(NodeId(0), kind, OFlag::O_RDWR));
    kernel.watch(epoll, (pidfd, 3), Interest { events: libc::EPOLLIN, data: 7 });
    assert_eq!(kernel.take_events(epoll, 1).unwrap().len(), 0);
    kernel.end_process(child, ExitStatus::KILLED);
    assert_eq!(kernel.take_events(epoll, 1).unwrap().len(), 1);
}

#[test]
fn a_clone_goes_on_by_itself() {
    let (mut kernel, process) = with_job();
    let (job, stdin) = (kernel.processes[process].job, kernel.descriptors.get(process, 0).unwrap());
    let clone = kernel.clone();
    kernel.write_input(job, b"only here");
    assert_ne!(kernel.readiness(stdin), 0);
    kernel.kill_job(job);
    assert_eq!(clone.readiness(stdin), 0);
    assert!(clone.processes[process].is_alive());
}
