//! What a client and a member exchange about a call.

use quorate_engine::Nanos;
use quorate_member::calls::{CallError, CallResult};
pub(crate) use quorate_member_drills::call_task::{BackupSummary, Method, Outcome};

#[doc(hidden)]
#[derive(Clone, Debug)]
pub enum CallFrame {
    Begin(Invocation),
    Answer(CallResult<Outcome>),
    /// A member has started, and so a client's connection to it is up again.
    Listening,
}

#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Invocation {
    pub(crate) method: Method,
    pub(crate) credential: Option<String>,
    pub(crate) needs_leader: bool,
    /// When the member notices that the client has given the call up, counted from its arrival.
    pub(crate) noticed_after: Nanos,
}

impl CallFrame {
    pub(crate) fn in_words(&self) -> String {
        match self {
            CallFrame::Begin(invocation) => format!("call {}", invocation.method.name()),
            CallFrame::Answer(Ok(outcome)) => match outcome.header() {
                Some(header) => format!("ok at revision {}", header.revision),
                None => "ok".to_owned(),
            },
            CallFrame::Answer(Err(CallError::Refused(error))) => format!("error: {error}"),
            CallFrame::Answer(Err(CallError::Recipe(error))) => format!("error: {error}"),
            CallFrame::Answer(Err(CallError::Starting(_))) => "error: not caught up".to_owned(),
            CallFrame::Answer(Err(CallError::Interrupted)) => "error: interrupted".to_owned(),
            CallFrame::Listening => "has started".to_owned(),
        }
    }
}
