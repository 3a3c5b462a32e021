//! The Lock and Election services.

pub(crate) mod elections;
pub(crate) mod locks;

use bytes::Bytes;
use quorate_member::Error;
use quorate_member::calls::{self, CallError};
use quorate_member::recipes::LockKey;
use quorate_mvcc::LeaseId;
use quorate_proto::etcdserverpb::ResponseHeader;
use tokio::sync::oneshot;
use tonic::{Code, Status};

use super::{Api, Caller, error_codes};

impl Api {
    /// Waits until the client holds the name. The call has a task of its own, since it cleans up
    /// after its client has left.
    async fn acquire(
        &self,
        caller: Caller,
        name: Bytes,
        lease: i64,
        value: Bytes,
    ) -> Result<(Option<ResponseHeader>, LockKey), Status> {
        let mut driver = self.driver(caller);
        let _client = driver.follow_client();
        let (answer, answered) = oneshot::channel();
        tokio::spawn(async move {
            let answer = |outcome| answer.send(outcome).is_ok();
            calls::acquire(&mut driver, name, LeaseId::from_wire(lease), value, answer).await;
        });
        let outcome = answered.await.unwrap_or(Err(CallError::Interrupted));
        let (header, place) = outcome.map_err(from_call)?;
        Ok((Some(self.header_of(header)), place))
    }
}

/// etcd's services for locks and elections pass on the text of an error without its code. The codes
/// on which clients try another member are kept.
fn from_call(error: CallError) -> Status {
    let status = error_codes::from_call(error);
    let keeps_code = status.code() == Code::Unavailable || error == Error::Learner.into();
    if keeps_code { status } else { Status::unknown(status.message()) }
}
