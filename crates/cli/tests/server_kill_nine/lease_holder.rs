//! A client that attaches keys to leases, renews these, and ends them.

use std::sync::Arc;
use std::time::Duration;

use quorate_history as history;
use quorate_history::{ClientId, EtcdOp, EtcdResponse, EtcdResult, LeaseId};
use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, PutRequest,
};
use quorate_server::client::{self, KvClient, LeaseClient};
use tokio::time::sleep;
use tonic::Status;
use tonic::transport::Channel;

use crate::client::{Answer, from_put, is_definite};
use crate::recorder::{Outcome, SharedRecorder};

const TIMEOUT: Duration = Duration::from_secs(2);
/// Far longer than a test: no lease ends by itself.
const LEASE_TTL_SECONDS: i64 = 3_600;
/// After an unknown outcome, other clients have this time to see it.
const BACKOFF: Duration = Duration::from_millis(300);

/// Holds one lease after the other until the record is stopped.
pub(crate) async fn run(number: u64, urls: Vec<String>, record: Arc<SharedRecorder>) {
    let client = ClientId(number);
    for (lease, url) in (1..).zip(urls.iter().cycle()) {
        if record.is_stopped() {
            return;
        }
        let channel = client::connect(url, TIMEOUT).expect("the URL is fine");
        let id = LeaseId(lease);
        let put = history::Put {
            key: format!("k-leased-{}", lease % 3).into(),
            value: format!("lease-{lease}").into(),
            lease: Some(id),
            prev_kv: true,
            ..history::Put::default()
        };
        let steps = [
            EtcdOp::LeaseGrant { id, ttl: LEASE_TTL_SECONDS },
            EtcdOp::Put(put.clone()),
            EtcdOp::LeaseKeepAlive { id },
            EtcdOp::LeaseRevoke { id },
        ];
        for op in steps {
            let operation = record.invoke(client, op.clone());
            let outcome = match ask(&channel, &op).await {
                Ok(result) => Outcome::Ok(result),
                Err(status) if is_definite(&status) => Outcome::Failed(status.message().to_owned()),
                Err(status) => Outcome::Unknown(status.message().to_owned()),
            };
            let is_answered = matches!(outcome, Outcome::Ok(_));
            record.complete(operation, outcome);
            if !is_answered {
                sleep(BACKOFF).await;
                break;
            }
        }
    }
}

async fn ask(channel: &Channel, op: &EtcdOp) -> Result<EtcdResult, Status> {
    let mut leases = LeaseClient::new(channel.clone());
    let of_lease = |id, ttl| {
        EtcdResponse::Lease(history::LeaseResponse { id: Some(LeaseId(id)), ttl: Some(ttl) })
    };
    let answer = match op {
        EtcdOp::LeaseGrant { id, ttl } => {
            let grant = LeaseGrantRequest { id: id.0, ttl: *ttl };
            let granted = leases.lease_grant(grant).await?.into_inner();
            Answer::new(granted.header.as_ref(), of_lease(granted.id, granted.ttl))
        }
        EtcdOp::LeaseKeepAlive { id } => {
            let renew = tokio_stream::once(LeaseKeepAliveRequest { id: id.0 });
            let mut renewed = leases.lease_keep_alive(renew).await?.into_inner();
            let renewed = renewed.message().await?;
            let renewed = renewed.ok_or_else(|| Status::unavailable("the stream has ended"))?;
            Answer::new(renewed.header.as_ref(), of_lease(renewed.id, renewed.ttl))
        }
        EtcdOp::LeaseRevoke { id } => {
            let revoked = leases
                .lease_revoke(LeaseRevokeRequest { id: id.0, ..LeaseRevokeRequest::default() })
                .await?
                .into_inner();
            Answer::new(revoked.header.as_ref(), EtcdResponse::Done {})
        }
        EtcdOp::Put(put) => {
            let put = PutRequest {
                key: put.key.to_vec().into(),
                value: put.value.to_vec().into(),
                lease: put.lease.map_or(0, |lease| lease.0),
                prev_kv: true,
                ..PutRequest::default()
            };
            let put = KvClient::new(channel.clone()).put(put).await?.into_inner();
            Answer::new(put.header.as_ref(), from_put(&put))
        }
        other => unreachable!("a holder does not ask for {other:?}"),
    };
    Ok(answer.into_result())
}
