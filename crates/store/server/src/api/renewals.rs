//! Carries a client's renewals to the member, and their answers back.
//!
//! It reads on when the member has no room for the stream, so that a renewal behind thousands of others
//! still extends its lease in time. A client that sends even more, or reads no answers, meets the flow
//! control of its connection.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use quorate_member::RenewalResponse;
use quorate_member::calls::{self, Header};
use quorate_mvcc::{LeaseId, Ttl};
use quorate_proto::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};
use tokio::sync::mpsc;
use tonic::{Status, Streaming};

use super::{Api, Caller, to_refusal};
use crate::member_channel::{Refusal, RenewalStream};

/// How many renewals go to the member at once, so that other clients of this thread get their turn.
const MAX_BATCH_RENEWALS: usize = 512;
/// How many renewals may wait for room in the stream. They take half a megabyte.
const MAX_BACKLOG_RENEWALS: usize = 65_536;

type Requests = Streaming<LeaseKeepAliveRequest>;
/// Whether further requests may follow, or else how they have ended.
type Reading = ControlFlow<Result<(), Status>>;

/// Serves a stream until its requests have ended, and all before that are answered.
pub(super) async fn serve(
    api: Api,
    caller: Caller,
    mut requests: Requests,
    answers: mpsc::Sender<Result<LeaseKeepAliveResponse, Status>>,
) -> Result<(), Status> {
    let mut stream = RenewalStream::open(&api.member).await?;
    let mut reading = Reading::Continue(());
    let mut backlog = VecDeque::new();
    while reading.is_continue() || stream.is_waiting() || !backlog.is_empty() {
        let may_read =
            reading.is_continue() && backlog.len() + MAX_BATCH_RENEWALS <= MAX_BACKLOG_RENEWALS;
        tokio::select! {
            biased;
            answer = stream.next(), if stream.is_waiting() => {
                if answers.send(Ok(to_client(&api, answer?))).await.is_err() {
                    return Ok(());
                }
            }
            () = async {}, if !backlog.is_empty() && stream.room() > 0 => {
                let count = backlog.len().min(stream.room()).min(MAX_BATCH_RENEWALS);
                let leases = backlog.drain(..count).collect();
                if let Err(refusal) = forward(&api, &caller, leases, &mut stream).await {
                    reading = Reading::Break(Err(refusal.into()));
                    backlog.clear();
                }
            }
            first = requests.message(), if may_read => {
                let mut leases = Vec::new();
                reading = read_batch(first, &mut requests, &mut leases).await;
                let held_back = Vec::from_iter(leases.iter().skip(stream.room()).flatten().copied());
                if !held_back.is_empty() {
                    stream.extend(caller.clone().into_token(), held_back).await?;
                }
                backlog.extend(leases);
            }
        }
    }
    reading.break_value().unwrap_or(Ok(()))
}

/// Adds the first request to `leases`, and those that have arrived with it.
async fn read_batch(
    first: Result<Option<LeaseKeepAliveRequest>, Status>,
    requests: &mut Requests,
    leases: &mut Vec<Option<LeaseId>>,
) -> Reading {
    let mut next = first;
    loop {
        match next {
            Ok(Some(request)) => leases.push(LeaseId::from_wire(request.id)),
            ended => return Reading::Break(ended.map(drop)),
        }
        next = tokio::select! {
            biased;
            next = requests.message(), if leases.len() < MAX_BATCH_RENEWALS => next,
            () = async {} => return Reading::Continue(()),
        };
    }
}

async fn forward(
    api: &Api,
    caller: &Caller,
    leases: Vec<Option<LeaseId>>,
    stream: &mut RenewalStream,
) -> Result<(), Refusal> {
    calls::admit_renewals(&mut api.driver(caller.clone()), &leases).await.map_err(to_refusal)?;
    stream.renew(caller.clone().into_token(), leases).await
}

/// A missing lease yields a TTL of zero, not an error.
fn to_client(api: &Api, answer: RenewalResponse) -> LeaseKeepAliveResponse {
    let RenewalResponse { member, term, revision, lease, ttl } = answer;
    if ttl.is_some() {
        api.metrics.lease_renewed();
    }
    LeaseKeepAliveResponse {
        header: Some(api.header_of(Header { member, term, revision })),
        id: LeaseId::to_wire(lease),
        ttl: ttl.map_or(0, Ttl::to_wire),
    }
}
