//! Records what programs ask for in vain, since that may be why a run fails.

use quorate_world::trace::Kind;

use super::Kernel;
use super::notices::{RequestKind, UnmetRequest};

/// A program may make up names without end.
const MAX_REQUESTS_OF_KIND: usize = 64;

impl Kernel {
    /// Notes a request of the running thread.
    pub(crate) fn note_unmet(&mut self, kind: RequestKind, what: String) {
        let Some(thread) = self.running.and_then(|id| self.processes.thread(id)) else { return };
        let program = self.processes[thread.process].name.clone();
        let request = UnmetRequest { kind, what, node: thread.node, program };
        let world = &mut self.world;
        let requests = &mut world.unmet_requests;
        if let Some(at) = requests.iter().position(|it| *it == request) {
            requests[at..].rotate_left(1);
        } else if requests.iter().filter(|it| it.kind == kind).count() < MAX_REQUESTS_OF_KIND {
            world.trace.step(world.now, request.node, Kind::Run, |step| {
                step.note(format!("`{}` {}", request.program, request.action()), Vec::new());
            });
            requests.push(request);
        }
    }
}
