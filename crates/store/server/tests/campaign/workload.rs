//! The clients of `quorate record`: keys, transactions, leases and watches, in a mix that the seed
//! draws. The checker judges all that they see.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_history::{EtcdOp, EtcdResponse, EtcdResult, Put, PutResponse, Range, Revision};
use quorate_proto::etcdserverpb::watch_request::RequestUnion;
use quorate_proto::etcdserverpb::{PutRequest, WatchCreateRequest, WatchRequest};
use quorate_record::{Access, ClientProcess, Feature, User, Workload, run_client_until};
use quorate_server::client::{KvClient, WatchClient};
use tokio_stream::StreamExt as _;
use tonic::{Response, Status};

use crate::client::{Client, Connection, PASSWORD, USER};
use crate::cluster::{Cluster, MEMBERS, choose, client_url};
use crate::violation::violated;

const CLIENTS: u32 = 3;
/// The workload's keys and ranges begin here. Other clients keep their keys before it.
const FIRST_KEY: &str = "k";
/// In the history, this key stands for those of all other clients.
const OTHER_KEY: &str = "another-client";

pub(crate) fn all_keys() -> Range {
    Range { key: FIRST_KEY.into(), range_end: Some("\0".into()), ..Range::default() }
}

/// Ends after the final round, in which each client reads at each member, writes, and lets its
/// watches catch up. `shares_store`: other clients write too.
pub(crate) async fn run(cluster: &Cluster, has_users: bool, shares_store: bool) {
    let endpoints = (0..MEMBERS).map(|member| client_url(member).parse().expect("it is a URL"));
    let mut access = Access::new(endpoints.collect(), Duration::from_secs(choose(&[2, 2, 10])));
    access.user = has_users.then(|| User::new(USER, PASSWORD));
    let mut workload = Workload::new(rand::random(), CLIENTS, Duration::from_millis(150));
    workload.with.push(Feature::Watches);
    // `add_writes_of_others` reads the whole history of the store.
    workload.without.extend(shares_store.then_some(Feature::Compaction));

    let client = |number| {
        let mut is_finishing = cluster.is_finishing.subscribe();
        let finish = async move { drop(is_finishing.wait_for(|it| *it).await) };
        let mut process = ClientProcess::default();
        process.number = number;
        let (events, notes) = (cluster.journal.clone(), cluster.journal.clone());
        let event = move |event| events.record(number, event);
        let status = move |status: &str| notes.note(status.to_owned());
        run_client_until(finish, access.clone(), workload.clone(), process, event, status)
    };
    for ended in join_all((0..CLIENTS).map(client)).await {
        if !ended.expect("the clients have no certificates") {
            violated("Liveness", "a watch has not reached the last write; a note says which");
        }
    }
}

/// The checker wants to know the writer of each revision. So each revision that has changed another
/// client's key enters the history as a put, at some time during the run.
pub(crate) async fn add_writes_of_others(cluster: &Cluster) {
    let mut client = Client::new(cluster);
    let put = PutRequest { key: OTHER_KEY.into(), ..PutRequest::default() };
    let last = client.fail_over(async |to| KvClient::new(to).put(put.clone()).await).await;
    let last = last.header.map_or(0, |header| header.revision);
    for revision in client.fail_over(async |to| revisions_of_others(to, last).await).await {
        let put =
            Put { key: OTHER_KEY.into(), value: revision.to_string().into(), ..Put::default() };
        let response = EtcdResponse::Put(PutResponse::default());
        let revision = Some(Revision(revision as u64));
        let result = EtcdResult { revision, member: None, term: None, response };
        cluster.journal.add(Duration::ZERO, EtcdOp::Put(put), result);
    }
}

async fn revisions_of_others(to: Connection, last: i64) -> Result<Response<Vec<i64>>, Status> {
    let (key, range_end) = ("\0".into(), FIRST_KEY.into());
    let create = WatchCreateRequest { key, range_end, start_revision: 1, ..Default::default() };
    let create = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    let requests = tokio_stream::once(create).chain(tokio_stream::pending());
    let mut responses = WatchClient::new(to).watch(requests).await?.into_inner();
    let mut revisions = Vec::new();
    while revisions.last() < Some(&last) {
        let response = responses.message().await?.filter(|response| !response.canceled);
        // The usual cause is a token that has expired.
        let ended = || Status::unauthenticated("etcdserver: invalid auth token");
        let events = response.ok_or_else(ended)?.events.into_iter();
        revisions.extend(events.filter_map(|event| Some(event.kv?.mod_revision)));
    }
    revisions.dedup();
    Ok(Response::new(revisions))
}
