//! Clients that contend for one name, through the service for locks or the one for elections. They
//! give up calls, and repeat them at another member with the same lease.

use std::cell::RefCell;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use quorate_proto::etcdserverpb::RangeRequest;
use quorate_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use quorate_proto::mvccpb::KeyValue;
use quorate_proto::v3electionpb::{CampaignRequest, LeaderKey, ProclaimRequest, ResignRequest};
use quorate_proto::v3lockpb::{LockRequest, UnlockRequest};
use quorate_server::client::{ElectionClient, KvClient, LockClient};
use tokio::time::sleep;
use tonic::{Response, Status};

use crate::client::{Client, Connection, millis};
use crate::cluster::{Cluster, MEMBERS};
use crate::violation::violated;

/// The workload's ranges begin after this.
const NAME: &str = "a-name";
const CONTENDERS: usize = 3;
/// It outlasts the run, so only its holder can end a hold.
const LONG_TTL: i64 = 600;
const SHORT_TTL: i64 = 2;

pub(crate) struct Contest<'a> {
    cluster: &'a Cluster,
    is_election: bool,
    /// The key of the client that has acquired the name, and has not begun to release it.
    holder: RefCell<Option<Bytes>>,
}

impl<'a> Contest<'a> {
    pub(crate) fn new(cluster: &'a Cluster) -> Contest<'a> {
        Contest { cluster, is_election: rand::random_ratio(1, 3), holder: RefCell::new(None) }
    }

    /// Ends once each contender has held the name after the faults.
    pub(crate) async fn run(&self) {
        tokio::join!(join_all((0..CONTENDERS).map(|_| self.contend())), self.die_as_holder());
        self.check_clean_up().await;
    }

    async fn contend(&self) {
        let mut client = Client::new(self.cluster);
        let mut lease = client.grant(LONG_TTL).await;
        loop {
            let is_last = self.cluster.is_finishing();
            client.member = rand::random_range(0..MEMBERS);
            let place = client.fail_over(async |to| self.acquire(to, lease).await).await;
            self.hold(&mut client, &place).await;
            let released =
                client.call(millis(300..2_500), async |to| self.release(to, place).await);
            let is_released = released.await.is_ok();
            // A release that is still on its way could not be told from a new one.
            if is_last || !is_released {
                client.revoke(lease).await;
                if is_last {
                    return;
                }
                lease = client.grant(LONG_TTL).await;
            }
        }
    }

    async fn hold(&self, client: &mut Client<'_>, place: &LeaderKey) {
        let key = &place.key;
        self.cluster.journal.note(format!("{key:?} holds the name"));
        if let Some(other) = self.holder.replace(Some(key.clone())) {
            violated("OneHolder", format!("{key:?} has got the name, which {other:?} holds"));
        }
        if !self.cluster.is_finishing() {
            sleep(millis(0..3_000)).await;
        }
        if self.is_election {
            let request = ProclaimRequest { leader: Some(place.clone()), value: "new".into() };
            let proclaim = async |to| ElectionClient::new(to).proclaim(request).await;
            let answer = client.call(millis(300..1_000), proclaim).await;
            if answer.is_err_and(|status| status.message() == "election: not leader") {
                violated("OneHolder", format!("{key:?} leads, and may not proclaim"));
            }
        }
        let first = queue(client).await.into_iter().next().map(|first| first.key);
        if first.as_ref() != Some(key) {
            violated(
                "OneHolder",
                format!("{key:?} holds the name, but the first key is {first:?}"),
            );
        }
        self.holder.take();
        self.cluster.journal.note(format!("{key:?} releases the name"));
    }

    /// A client that never releases the name or renews its lease. The others go on only if that expires.
    async fn die_as_holder(&self) {
        sleep(millis(0..15_000)).await;
        let mut client = Client::new(self.cluster);
        let lease = client.grant(SHORT_TTL).await;
        self.cluster.journal.note(format!("nobody renews the lease {lease:x}"));
        let _ = client.call(Duration::from_secs(3), async |to| self.acquire(to, lease).await).await;
    }

    /// In a healthy cluster, a call that is given up leaves the queue.
    async fn check_clean_up(&self) {
        let mut client = Client::new(self.cluster);
        let holder = client.grant(LONG_TTL).await;
        let waiter = client.grant(LONG_TTL).await;
        client.fail_over(async |to| self.acquire(to, holder).await).await;
        let waited = client.call(millis(200..400), async |to| self.acquire(to, waiter).await).await;
        if waited.is_ok() {
            violated("OneHolder", "a second client has got the name after the faults");
        }
        while queue(&mut client).await.iter().any(|place| place.lease == waiter) {
            sleep(millis(100..200)).await;
        }
    }

    async fn acquire(&self, to: Connection, lease: i64) -> Result<Response<LeaderKey>, Status> {
        let name = Bytes::from(NAME);
        if self.is_election {
            let request = CampaignRequest { name, lease, value: "first".into() };
            let won = ElectionClient::new(to).campaign(request).await?;
            return Ok(won.map(|won| won.leader.expect("a campaign is answered with a key")));
        }
        let locked = LockClient::new(to).lock(LockRequest { name, lease }).await?;
        Ok(locked.map(|locked| LeaderKey { key: locked.key, ..LeaderKey::default() }))
    }

    async fn release(&self, to: Connection, place: LeaderKey) -> Result<Response<()>, Status> {
        Ok(if self.is_election {
            ElectionClient::new(to).resign(ResignRequest { leader: Some(place) }).await?.map(drop)
        } else {
            LockClient::new(to).unlock(UnlockRequest { key: place.key }).await?.map(drop)
        })
    }
}

/// The keys under the name, the oldest first.
async fn queue(client: &mut Client<'_>) -> Vec<KeyValue> {
    let request = RangeRequest {
        key: format!("{NAME}/").into(),
        range_end: format!("{NAME}0").into(),
        sort_target: SortTarget::Create.into(),
        sort_order: SortOrder::Ascend.into(),
        ..RangeRequest::default()
    };
    client.fail_over(async |to| KvClient::new(to).range(request.clone()).await).await.kvs
}
