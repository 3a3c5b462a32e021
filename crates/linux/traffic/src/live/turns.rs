//! TLS and unknown protocols. Nothing says where their messages end, so the first write of each
//! turn stands for the request or the answer.

use std::sync::Arc;

use quorate_trace::capture::Side;

use super::protocol::{Answer, Output, Protocol};
use super::units::Unit;
use crate::unknown::is_tls;

#[derive(Clone, Debug)]
pub(super) struct Turns {
    port: u16,
    shape: Option<Arc<str>>,
    awaited: Option<Answer>,
}

impl Turns {
    pub(super) fn new(port: u16) -> Turns {
        Turns { port, shape: None, awaited: None }
    }
}

impl Protocol for Turns {
    fn next_unit(&self, _: Side) -> Unit {
        Unit::RestOfWrite
    }

    fn handle_client(&mut self, write: &[u8], output: &mut Output<'_>) -> Option<()> {
        if self.shape.is_none() {
            let kind = if is_tls(write) { "TLS" } else { "bytes" };
            self.shape = Some(format!("{kind} on port {}", self.port).into());
        }
        if self.awaited.is_none() {
            output.start_message();
            self.awaited = Some(output.whole_request(self.shape.clone()));
        }
        Some(())
    }

    fn handle_server(&mut self, _: &[u8], output: &mut Output<'_>) -> Option<()> {
        output.start_message();
        output.end_answer(self.awaited.take().unwrap_or_default());
        Some(())
    }
}
