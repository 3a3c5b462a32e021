//! A client that sends one operation after the other, to one member after the other, whatever
//! happens.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_history as history;
use quorate_history::{ClientId, Data, EtcdOp, EtcdResponse, EtcdResult};
use quorate_proto::etcdserverpb::compare::{CompareTarget, TargetUnion};
use quorate_proto::etcdserverpb::request_op::Request;
use quorate_proto::etcdserverpb::response_op::Response;
use quorate_proto::etcdserverpb::{
    CompactionRequest, Compare, DeleteRangeRequest, PutRequest, PutResponse, RangeRequest,
    RangeResponse, RequestOp, ResponseHeader, TxnRequest,
};
use quorate_proto::mvccpb::KeyValue;
use quorate_server::client::{self, KvClient};
use rand::RngExt;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::time::sleep;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::recorder::{Outcome, SharedRecorder};

/// Few keys, so that clients contend.
const KEYS: u64 = 5;
/// The client gives up on an answer after this time.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The wait between a refusal and the next attempt.
const BACKOFF: Duration = Duration::from_millis(20);
/// After a write with an unknown outcome, a client sends this many reads before its next write.
/// Nobody could tell the order of many writes that took effect unseen.
const READS_AFTER_UNKNOWN: u32 = 6;
/// How many revisions a compaction leaves readable.
const KEPT_REVISIONS: i64 = 30;
/// How long a member may take to answer after the last fault.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(20);

/// A client of all members, or of one.
pub(crate) struct Client {
    id: ClientId,
    chance: ChaCha8Rng,
    urls: Vec<String>,
    /// The member that gets the requests.
    member: usize,
    connection: Option<KvClient<Channel>>,
    record: Arc<SharedRecorder>,
    /// The number of values written, so that each value is different.
    values: u64,
    /// The number of reads before the client writes again.
    wary: u32,
    /// The revision of the last answer.
    revision: i64,
    mod_revisions: BTreeMap<String, i64>,
}

/// The operations that a client chooses from.
#[derive(Clone, Debug)]
enum Action {
    Put(String, String),
    Get(String),
    GetSerializable(String),
    List(i64),
    Delete(String),
    /// Writes if the key was last written at this revision, else reads.
    CompareAndSwap(String, i64, String),
    /// Writes two keys, reads one of them.
    WriteBoth(String, String, String),
    Compact(i64),
}

impl Client {
    pub(crate) fn new(
        number: u64,
        seed: u64,
        urls: Vec<String>,
        record: Arc<SharedRecorder>,
    ) -> Client {
        let mut chance = ChaCha8Rng::seed_from_u64(seed);
        // Stream 0 is the killer's.
        chance.set_stream(number + 1);
        Client {
            id: ClientId(number),
            chance,
            member: 0,
            urls,
            connection: None,
            record,
            values: 0,
            wary: 0,
            revision: 1,
            mod_revisions: BTreeMap::new(),
        }
    }

    /// Sends operations until the record is stopped.
    pub(crate) async fn run(mut self) {
        while !self.record.is_stopped() {
            if self.chance.random_range(0..20) == 0 {
                self.turn();
            }
            let action = self.choose();
            if !self.attempt(action).await {
                sleep(BACKOFF).await;
                self.turn();
            }
        }
    }

    /// Reads all keys, again and again until a member answers.
    pub(crate) async fn read_everything(mut self) {
        let begun = Instant::now();
        while !self.attempt(Action::List(0)).await {
            assert!(begun.elapsed() < RECOVERY_TIMEOUT, "{:?} does not answer", self.urls);
            sleep(BACKOFF).await;
        }
    }

    /// Switches to another member.
    fn turn(&mut self) {
        self.member = self.chance.random_range(0..self.urls.len());
        self.connection = None;
    }

    fn key(&mut self) -> String {
        format!("k{}", self.chance.random_range(0..KEYS))
    }

    fn value(&mut self) -> String {
        self.values += 1;
        format!("{}-{}", self.id.0, self.values)
    }

    fn choose(&mut self) -> Action {
        let key = self.key();
        let kind = self.chance.random_range(0..100);
        if self.wary > 0 {
            return if kind < 50 { Action::Get(key) } else { Action::List(0) };
        }
        match kind {
            0..30 => Action::Put(key, self.value()),
            30..50 => Action::Get(key),
            50..58 => Action::GetSerializable(key),
            58..66 => Action::List(self.chance.random_range(0..4)),
            66..74 => Action::Delete(key),
            74..88 => {
                let known = self.mod_revisions.get(&key).copied().unwrap_or(0);
                Action::CompareAndSwap(key, known, self.value())
            }
            88..98 => {
                let other = format!("{key}-other");
                Action::WriteBoth(key, other, self.value())
            }
            _ => Action::Compact((self.revision - KEPT_REVISIONS).max(1)),
        }
    }

    /// Carries out one operation, and returns whether it was answered.
    async fn attempt(&mut self, action: Action) -> bool {
        let id = self.record.invoke(self.id, action.operation());
        let answer = action.carry_out(self.connect()).await;
        self.wary = self.wary.saturating_sub(1);
        let outcome = match answer {
            Ok(answer) => {
                self.revision = self.revision.max(answer.revision);
                self.learn(&action, &answer);
                Outcome::Ok(answer.into_result())
            }
            Err(status) if is_definite(&status) => Outcome::Failed(status.message().to_owned()),
            Err(status) => {
                if !action.is_read() {
                    self.wary = READS_AFTER_UNKNOWN;
                }
                self.connection = None;
                Outcome::Unknown(status.message().to_owned())
            }
        };
        let answered = matches!(outcome, Outcome::Ok(_));
        self.record.complete(id, outcome);
        answered
    }

    fn connect(&mut self) -> &mut KvClient<Channel> {
        let url = &self.urls[self.member];
        self.connection.get_or_insert_with(|| {
            KvClient::new(client::connect(url, TIMEOUT).expect("the URL is fine"))
        })
    }

    fn learn(&mut self, action: &Action, answer: &Answer) {
        match action {
            Action::Put(key, _) | Action::WriteBoth(key, ..) => {
                self.mod_revisions.insert(key.clone(), answer.revision);
            }
            Action::Delete(key) => {
                self.mod_revisions.remove(key);
            }
            _ => {}
        }
        for (key, revision) in &answer.seen {
            self.mod_revisions.insert(key.clone(), *revision);
        }
    }
}

/// Whether the request certainly had no effect and never will.
pub(crate) fn is_definite(status: &Status) -> bool {
    match status.code() {
        Code::InvalidArgument | Code::ResourceExhausted | Code::OutOfRange => true,
        // The last text comes from the client itself: the request was never sent.
        _ => {
            let said = status.message();
            said == "etcdserver: no leader" || said.contains("tcp connect error")
        }
    }
}

/// An answer, with the keys and revisions that it showed.
pub(crate) struct Answer {
    revision: i64,
    member: u64,
    term: u64,
    response: EtcdResponse,
    seen: Vec<(String, i64)>,
}

impl Answer {
    pub(crate) fn new(header: Option<&ResponseHeader>, response: EtcdResponse) -> Answer {
        let header = header.expect("each answer has a header");
        Answer {
            revision: header.revision,
            member: header.member_id,
            term: header.raft_term,
            response,
            seen: Vec::new(),
        }
    }

    pub(crate) fn into_result(self) -> EtcdResult {
        EtcdResult {
            revision: Some(revision(self.revision)),
            member: Some(history::MemberId(self.member)),
            term: Some(history::Term(self.term)),
            response: self.response,
        }
    }
}

impl Action {
    fn is_read(&self) -> bool {
        matches!(self, Action::Get(_) | Action::GetSerializable(_) | Action::List(_))
    }

    /// The operation as the history records it.
    fn operation(&self) -> EtcdOp {
        let range = |key: &str| history::Range { key: key.into(), ..history::Range::default() };
        let put = |key: &str, value: &str| history::Put {
            key: key.into(),
            value: value.into(),
            prev_kv: true,
            ..history::Put::default()
        };
        match self {
            Action::Put(key, value) => EtcdOp::Put(put(key, value)),
            Action::Get(key) => EtcdOp::Range(range(key)),
            Action::GetSerializable(key) => {
                EtcdOp::Range(history::Range { serializable: true, ..range(key) })
            }
            Action::List(limit) => EtcdOp::Range(history::Range {
                range_end: Some("l".into()),
                limit: u64::try_from(*limit).expect("limits are not negative"),
                ..range("k")
            }),
            Action::Delete(key) => EtcdOp::DeleteRange(history::DeleteRange {
                key: key.as_str().into(),
                range_end: None,
                prev_kv: true,
            }),
            Action::CompareAndSwap(key, known, value) => EtcdOp::Txn(history::Txn {
                compare: vec![history::Compare {
                    key: key.as_str().into(),
                    range_end: None,
                    op: history::Relation::Equal,
                    target: history::CompareTarget::Mod(revision(*known)),
                }],
                then: vec![EtcdOp::Put(put(key, value))],
                or_else: vec![EtcdOp::Range(range(key))],
            }),
            Action::WriteBoth(one, other, value) => EtcdOp::Txn(history::Txn {
                compare: Vec::new(),
                then: vec![
                    EtcdOp::Put(put(one, value)),
                    EtcdOp::Put(put(other, value)),
                    EtcdOp::Range(range(one)),
                ],
                or_else: Vec::new(),
            }),
            Action::Compact(at) => EtcdOp::Compact { at: revision(*at) },
        }
    }

    async fn carry_out(&self, client: &mut KvClient<Channel>) -> Result<Answer, Status> {
        match self {
            Action::Put(key, value) => {
                let put = client.put(put(key, value)).await?.into_inner();
                Ok(Answer::new(put.header.as_ref(), from_put(&put)))
            }
            Action::Get(key) => read(client, get(key)).await,
            Action::GetSerializable(key) => {
                read(client, RangeRequest { serializable: true, ..get(key) }).await
            }
            Action::List(limit) => {
                let list = RangeRequest { range_end: "l".into(), limit: *limit, ..get("k") };
                read(client, list).await
            }
            Action::Delete(key) => {
                let delete = DeleteRangeRequest {
                    key: key.clone().into(),
                    prev_kv: true,
                    ..DeleteRangeRequest::default()
                };
                let deleted = client.delete_range(delete).await?.into_inner();
                let response = EtcdResponse::DeleteRange(history::DeleteRangeResponse {
                    deleted: Some(count(deleted.deleted)),
                    prev_kvs: Some(deleted.prev_kvs.iter().map(key_value).collect()),
                });
                Ok(Answer::new(deleted.header.as_ref(), response))
            }
            Action::CompareAndSwap(key, known, value) => {
                let is_known = Compare {
                    key: key.clone().into(),
                    target: CompareTarget::Mod.into(),
                    target_union: Some(TargetUnion::ModRevision(*known)),
                    ..Compare::default()
                };
                let txn = TxnRequest {
                    compare: vec![is_known],
                    success: branch([Request::RequestPut(put(key, value))]),
                    failure: branch([Request::RequestRange(get(key))]),
                };
                carry_out_txn(client, txn).await
            }
            Action::WriteBoth(one, other, value) => {
                let operations = [
                    Request::RequestPut(put(one, value)),
                    Request::RequestPut(put(other, value)),
                    Request::RequestRange(get(one)),
                ];
                let txn = TxnRequest { success: branch(operations), ..TxnRequest::default() };
                carry_out_txn(client, txn).await
            }
            Action::Compact(at) => {
                let request = CompactionRequest { revision: *at, physical: true };
                let compacted = client.compact(request).await?.into_inner();
                Ok(Answer::new(compacted.header.as_ref(), EtcdResponse::Done {}))
            }
        }
    }
}

fn put(key: &str, value: &str) -> PutRequest {
    let (key, value) = (key.to_owned().into(), value.to_owned().into());
    PutRequest { key, value, prev_kv: true, ..PutRequest::default() }
}

fn get(key: &str) -> RangeRequest {
    RangeRequest { key: key.to_owned().into(), ..RangeRequest::default() }
}

fn branch(operations: impl IntoIterator<Item = Request>) -> Vec<RequestOp> {
    operations.into_iter().map(|request| RequestOp { request: Some(request) }).collect()
}

async fn read(client: &mut KvClient<Channel>, range: RangeRequest) -> Result<Answer, Status> {
    let range = client.range(range).await?.into_inner();
    let answer = Answer::new(range.header.as_ref(), from_range(&range));
    Ok(Answer { seen: seen_by(&range).collect(), ..answer })
}

async fn carry_out_txn(client: &mut KvClient<Channel>, txn: TxnRequest) -> Result<Answer, Status> {
    let answered = client.txn(txn).await?.into_inner();
    let mut seen = Vec::new();
    let mut responses = Vec::new();
    for response in &answered.responses {
        responses.push(match &response.response {
            Some(Response::ResponsePut(put)) => from_put(put),
            Some(Response::ResponseRange(range)) => {
                seen.extend(seen_by(range));
                from_range(range)
            }
            other => panic!("the client has not asked for {other:?}"),
        });
    }
    let response = EtcdResponse::Txn(history::TxnResponse {
        succeeded: Some(answered.succeeded),
        responses: Some(responses),
    });
    let mut answer = Answer::new(answered.header.as_ref(), response);
    if answered.succeeded {
        // The transaction read at this very revision.
        seen.clear();
    }
    answer.seen = seen;
    Ok(answer)
}

pub(crate) fn from_put(put: &PutResponse) -> EtcdResponse {
    EtcdResponse::Put(history::PutResponse { prev_kv: Some(put.prev_kv.as_ref().map(key_value)) })
}

fn from_range(range: &RangeResponse) -> EtcdResponse {
    EtcdResponse::Range(history::RangeResponse {
        kvs: Some(range.kvs.iter().map(key_value).collect()),
        count: Some(count(range.count)),
        more: Some(range.more),
    })
}

fn seen_by(range: &RangeResponse) -> impl Iterator<Item = (String, i64)> {
    let text = |key: &[u8]| String::from_utf8(key.to_vec()).expect("our keys are text");
    range.kvs.iter().map(move |kv| (text(&kv.key), kv.mod_revision))
}

pub(crate) fn key_value(kv: &KeyValue) -> history::KeyValue {
    history::KeyValue {
        key: Data::from(&kv.key[..]),
        value: Some(Data::from(&kv.value[..])),
        create: Some(revision(kv.create_revision)),
        modified: Some(revision(kv.mod_revision)),
        version: Some(history::Version(count(kv.version))),
        lease: Some(history::LeaseId(kv.lease)),
    }
}

pub(crate) fn revision(revision: i64) -> history::Revision {
    history::Revision(count(revision))
}

fn count(number: i64) -> u64 {
    u64::try_from(number).expect("servers do not count below zero")
}
