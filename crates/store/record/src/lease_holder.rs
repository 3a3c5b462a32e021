//! The task of a client that keeps one lease for the whole run, as the owner of a lock does.
//!
//! The leases of the request loop last for seconds, so after an outage a lost one looks like one
//! that has expired. That loop also gives up on a request before the member does. A holder's lease
//! outlasts all faults, and the holder waits until the member says why it cannot answer.

use std::sync::Arc;
use std::time::Duration;

use quorate_history::{ClientId, EtcdOp, EtcdResponse, LeaseId, Step};
use tokio::time::{sleep, timeout};

use crate::connections::Connections;
use crate::error_classification::Failure;
use crate::operation_mix::{Rng, around};
use crate::protobuf_conversion;
use crate::shared_state::Client;

const TTL_SECONDS: i64 = 600;
/// Far shorter than the lease needs, so that most faults meet a renewal.
const MEAN_RENEWAL_INTERVAL: Duration = Duration::from_millis(500);
/// With its default settings, etcd gives up on a request after 7 s.
const MIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Each start of a process has 2³¹ lease ids. The request loop takes its own from the lower half.
const LEASE_ID_OFFSET: i64 = 1 << 30;
/// The faults may have left a dead connection and an invalid token, and each costs an attempt.
const FINAL_ATTEMPTS: u32 = 3;
/// No other task of the client uses this stream of random numbers.
const RNG_PURPOSE: u8 = u8::MAX - 1;

pub(crate) struct LeaseHolder {
    client: Arc<Client>,
    session: ClientId,
    rng: Rng,
    connections: Connections,
    /// A holder stays with one member, so that it is there when that member is cut off.
    member: usize,
    lease: Option<LeaseId>,
    grants: i64,
}

impl LeaseHolder {
    pub(crate) fn new(client: &Arc<Client>) -> Self {
        let cluster = &client.run.cluster;
        let patient = cluster.with_timeout(cluster.access.timeout.max(MIN_TIMEOUT));
        Self {
            client: Arc::clone(client),
            session: client.run.log.new_client(),
            rng: client.rng(RNG_PURPOSE),
            connections: Connections::new(&patient),
            member: client.number as usize % cluster.members(),
            lease: None,
            grants: 0,
        }
    }

    /// Holds a lease until the run is finishing, and renews it once more after the final round.
    pub(crate) async fn run(mut self) {
        let think = self.client.run.mix.think;
        let mut is_finishing = self.client.run.is_finishing.subscribe();
        let mut wait = think;
        while timeout(wait, is_finishing.wait_for(|it| *it)).await.is_err() {
            match self.lease {
                Some(id) => self.lease = (self.renew(id).await != Some(false)).then_some(id),
                None => self.lease = self.grant().await,
            }
            wait = around(&mut self.rng, MEAN_RENEWAL_INTERVAL.max(think));
        }
        let Some(id) = self.lease else { return };
        wait_for_final_write(&self.client).await;
        for _ in 0..FINAL_ATTEMPTS {
            if self.renew(id).await.is_some() {
                break;
            }
        }
    }

    /// Each attempt has a new id, since an earlier one may still take effect.
    async fn grant(&mut self) -> Option<LeaseId> {
        let ids = self.client.unique_ids();
        let id = LeaseId(ids.first_lease + LEASE_ID_OFFSET + self.grants * ids.lease_step);
        self.grants += 1;
        self.request(EtcdOp::LeaseGrant { id, ttl: TTL_SECONDS }).await.map(|_| id)
    }

    /// Whether the lease still exists; `None` without an answer.
    async fn renew(&mut self, id: LeaseId) -> Option<bool> {
        match self.request(EtcdOp::LeaseKeepAlive { id }).await? {
            EtcdResponse::Lease(lease) => lease.ttl.map(|ttl| ttl > 0),
            _ => None,
        }
    }

    /// Sends one request, and records it with its outcome.
    async fn request(&mut self, op: EtcdOp) -> Option<EtcdResponse> {
        let log = &self.client.run.log;
        let invocation = log.invoke(self.session, op.clone());
        let call = protobuf_conversion::call(&op, false);
        let answer = tokio::select! {
            biased;
            answer = self.connections.call(self.member, call) => answer,
            failure = time_out_after_final_write(&self.client) => Err(failure),
        };
        let outcome = answer.and_then(|answer| {
            protobuf_conversion::result(&op, answer).map_err(|error| Failure::of_transport(&error))
        });
        match outcome {
            Ok(result) => {
                log.step(invocation, Step::Ok(result.clone().into()));
                Some(result.response)
            }
            Err(failure) => {
                self.connections.recover(self.member, &failure);
                let step = if failure.may_take_effect() { Step::Info } else { Step::Fail };
                log.step(invocation, step(failure.message.into()));
                None
            }
        }
    }
}

async fn wait_for_final_write(client: &Client) {
    // The client owns the sender, so the channel stays open.
    let _ = client.final_revision.subscribe().wait_for(Option::is_some).await;
}

/// Once the cluster works again, the usual timeout applies, so that a holder does not delay the end.
async fn time_out_after_final_write(client: &Client) -> Failure {
    wait_for_final_write(client).await;
    let limit = client.run.cluster.access.timeout;
    sleep(limit).await;
    Failure::disconnected(format!("no answer within {limit:?}"))
}
