//! Records the writes that a member makes for its clients' calls. The checker has to know every
//! write, and no client sees these.

use std::collections::BTreeMap;

use quorate_history::{ClientId, EtcdOp, EtcdResult, OperationId, Recorder};
use quorate_member::{Error, Request, RequestToken, Response};

use super::message::Io;
use super::request_translation::{to_operation, to_result};
use crate::schedule::ROOT;

/// Each write has a client of its own, since a crash leaves it open for ever.
pub(super) const FIRST_CLIENT: ClientId = ClientId(2_000_000);

#[derive(Debug, Default)]
pub(crate) struct CallHistory {
    /// What the present step has to record.
    sent: Option<SentWrite>,
    answered: Vec<(RequestToken, Result<EtcdResult, Error>)>,
    open: BTreeMap<RequestToken, OperationId>,
}

#[derive(Debug)]
struct SentWrite {
    token: RequestToken,
    op: EtcdOp,
    has_credential: bool,
}

fn is_recorded(request: &Request) -> bool {
    !request.is_read_only() && !matches!(request, Request::Auth(_))
}

impl CallHistory {
    pub(super) fn note_request(
        &mut self,
        token: RequestToken,
        request: &Request,
        has_credential: bool,
    ) {
        let write = || SentWrite { token, op: to_operation(request), has_credential };
        self.sent = is_recorded(request).then(write);
    }

    pub(super) fn note_answer(
        &mut self,
        token: RequestToken,
        request: &Request,
        result: &Result<Response, Error>,
    ) {
        if is_recorded(request) {
            let result = result.as_ref().map(|response| to_result(request, response));
            self.answered.push((token, result.map_err(|error| *error)));
        }
    }

    /// Records what has happened in the member's last step.
    pub(crate) fn record(&mut self, recorder: &mut Recorder, io: &Io<'_>) {
        let now = io.recorded_at();
        if let Some(SentWrite { token, op, has_credential }) = self.sent.take() {
            let client = ClientId(FIRST_CLIENT.0 + recorder.events().len() as u64);
            if has_credential {
                // The checker takes this client for an unknown user. AsDocumented knows which it is.
                let login =
                    recorder.invoke(now, client, EtcdOp::Authenticate { name: ROOT.into() });
                recorder.info(now, login, "the call has its client's token");
            }
            self.open.insert(token, recorder.invoke(now, client, op));
        }
        for (token, result) in self.answered.drain(..) {
            let operation = self.open.remove(&token).expect("an answer follows its request");
            match result {
                Ok(result) => recorder.ok(now, operation, result),
                Err(error) if error.is_definite() => {
                    recorder.fail(now, operation, error.to_string())
                }
                Err(error) => recorder.info(now, operation, error.to_string()),
            }
        }
    }
}
