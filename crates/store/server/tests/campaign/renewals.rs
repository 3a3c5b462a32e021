//! A client that renews several leases on one stream, in bursts, for as long as the stream lasts.

use quorate_proto::etcdserverpb::LeaseKeepAliveRequest;
use quorate_server::client::LeaseClient;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Response, Status};

use crate::client::{Client, Connection, millis};
use crate::cluster::{Cluster, MEMBERS, choose};
use crate::violation::violated;

/// Each lease outlasts the run, and has a TTL that tells it from the others.
const TTLS: [i64; 3] = [600, 601, 602];

pub(crate) async fn renew(cluster: &Cluster) {
    let mut client = Client::new(cluster);
    let mut leases = Vec::new();
    for ttl in TTLS {
        leases.push((client.grant(ttl).await, ttl));
    }
    // The client stays for longer than a member lets a renewal wait, so it meets the refusals too.
    let renew = async |to| renew_until_finishing(cluster, to, &leases).await;
    while client.call(millis(5_000..15_000), &renew).await.is_err() {
        client.member = rand::random_range(0..MEMBERS);
        sleep(millis(10..200)).await;
    }
}

/// Succeeds with the first burst that is answered after the faults.
async fn renew_until_finishing(
    cluster: &Cluster,
    to: Connection,
    leases: &[(i64, i64)],
) -> Result<Response<()>, Status> {
    let (requests, queued) = mpsc::unbounded_channel();
    let answers = LeaseClient::new(to).lease_keep_alive(UnboundedReceiverStream::new(queued)).await;
    let mut answers = answers?.into_inner();
    loop {
        let burst = Vec::from_iter((0..rand::random_range(1..6)).map(|_| choose(leases)));
        for &(id, _) in &burst {
            // If the stream has ended, its answers say why.
            let _ = requests.send(LeaseKeepAliveRequest { id });
        }
        for expected in burst {
            let answer = answers.message().await?;
            let answer = answer.ok_or_else(|| Status::unavailable("the stream has ended"))?;
            let got = (answer.id, answer.ttl);
            if got != expected {
                violated(
                    "Renewals",
                    format!("expected the lease and TTL {expected:?}, got {got:?}"),
                );
            }
        }
        if cluster.is_finishing() {
            return Ok(Response::new(()));
        }
        sleep(millis(100..1_000)).await;
    }
}
