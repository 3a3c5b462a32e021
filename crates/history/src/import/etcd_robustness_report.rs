//! Reports of etcd's robustness tests: a folder for each client, with its requests
//! (`operations.json`) and its watches (`watch.json`) as sequences of JSON objects.
//!
//! A report lacks some facts. It has only hashes of values of 20 bytes or more, and the history
//! keeps these hashes. It lacks the time of a watch's creation, so that may be any time. It lacks a
//! lease's TTL, so the import assumes the one that etcd's tests request. The import drops
//! defragmentations, since they change nothing that a client sees.
//!
//! A watch event for a put says only whether it created the key. If it did not, the event gets a
//! `prev_kv` with only the key, which means that the key existed.

use quorate_history_events::ReadError;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Deserializer, Map, Value as Json};

use super::ImportError;
use crate::{
    ClientId, Compare, CompareTarget, Data, DeleteRange, DeleteRangeResponse, EtcdOp, EtcdResponse,
    EtcdResult, Event, EventKind, Header, History, KeyValue, LeaseId, LeaseResponse, Model,
    OperationId, Put, PutResponse, Range, RangeResponse, Reason, Relation, Remarks, Revision, Step,
    Time, Txn, TxnResponse, Version, Watch, WatchEvent, WatchEventKind, WatchResponse,
};

/// A file of a report.
#[derive(Clone, Debug)]
pub struct ReportFile {
    /// Its path in the report, as in `client-3/operations.json`.
    pub name: String,
    /// The file's content.
    pub text: String,
}

/// Why a report could not be read.
#[derive(Debug, thiserror::Error)]
#[error("{file}: {error}")]
pub struct ReportError {
    /// The file's path in the report.
    pub file: String,
    /// What is wrong with it.
    pub error: ReadError,
}

/// A request with an argument that is not understood would be judged as another request.
const OTHER_FORMAT: &str = "this is an older or a newer format of reports than quorate reads, so judge it with etcd's own tests";

/// The TTL of leases in etcd's tests.
const LEASE_TTL_SECONDS: i64 = 7200;

/// A report has only the hashes of values of this size or more.
const MIN_HASHED_BYTES: usize = 20;

/// Errors with which etcd refuses a request. After any other error the outcome is unknown.
const REFUSALS: [&str; 3] = [
    "required revision has been compacted",
    "required revision is a future revision",
    "requested lease not found",
];

pub(super) fn read(
    files: &[ReportFile],
    source: Map<String, Json>,
    remarks: &mut Remarks,
) -> Result<History, ReportError> {
    let marks_creations = files.iter().any(|file| file.text.contains("\"IsCreate\""));
    let mut report = Report { marks_creations, ..Report::default() };
    for (index, file) in files.iter().enumerate() {
        let read = match file.name.ends_with("watch.json") {
            true => report.add_watches(index, &file.text),
            false => report.add_requests(index, &file.text, remarks),
        };
        read.map_err(|error| in_file(file, error))?;
    }
    report.into_history(source).map_err(|(index, error)| in_file(&files[index], error))
}

fn in_file(file: &ReportFile, error: ImportError) -> ReportError {
    ReportError { file: file.name.clone(), error: error.locate(file.text.as_bytes()) }
}

/// All operations and their steps, in the order of the files.
#[derive(Default)]
struct Report {
    /// Whether its format says of a put's event whether that created the key.
    marks_creations: bool,
    operations: Vec<Operation>,
    steps: Vec<TimedStep>,
}

/// An operation's file, offset and client.
struct Operation {
    file: usize,
    at: usize,
    /// `None` for a watch, which gets a client of its own, since one client may have many watches.
    client: Option<u64>,
}

struct TimedStep {
    /// `None` if unknown, which sorts first.
    time: Option<u64>,
    operation: usize,
    step: Step,
}

impl Report {
    fn begin(&mut self, operation: Operation, time: Option<u64>, op: EtcdOp) {
        self.operations.push(operation);
        self.add(time, Step::Invoke(op.into()));
    }

    /// Adds a step to the newest operation.
    fn add(&mut self, time: Option<u64>, step: Step) {
        let operation = self.operations.len() - 1;
        self.steps.push(TimedStep { time, operation, step });
    }

    fn add_requests(
        &mut self,
        file: usize,
        text: &str,
        remarks: &mut Remarks,
    ) -> Result<(), ImportError> {
        for request in objects(text) {
            let (at, Request { client_id, input, call, output, completed }) = request?;
            let Some(op) = input.op(&output).map_err(|what| ImportError::new(at, what))? else {
                remarks.skip(Reason::NoEffect, None);
                continue;
            };
            let step = output.step(&op).map_err(|what| ImportError::new(at, what))?;
            if completed < call {
                return Err(ImportError::new(at, "this request was answered before it was made"));
            }
            self.begin(Operation { file, at, client: Some(client_id) }, Some(call), op);
            self.add(Some(completed), step);
        }
        Ok(())
    }

    fn add_watches(&mut self, file: usize, text: &str) -> Result<(), ImportError> {
        for watch in objects(text) {
            let (at, WatchOperation { request, responses }) = watch?;
            let mut responses = responses.unwrap_or_default();
            for change in responses.iter_mut().flat_map(|it| it.events.iter_mut().flatten()) {
                change.is_create = change.is_create.or(self.marks_creations.then_some(false));
            }
            self.add_watch(file, at, &request, &responses)?;
            // An event has one `prev_kv`, which cannot say both that the key existed and that its
            // previous value was withheld. A second watch, which did not ask for previous values,
            // says the former.
            let mut changes =
                responses.iter().flat_map(|response| response.events.iter().flatten());
            if request.with_prev_kv
                && changes.any(|change| change.is_update() && change.prev_value.is_none())
            {
                self.add_watch(
                    file,
                    at,
                    &WatchRequest { with_prev_kv: false, ..request },
                    &responses,
                )?;
            }
        }
        Ok(())
    }

    fn add_watch(
        &mut self,
        file: usize,
        at: usize,
        request: &WatchRequest,
        responses: &[ReportedWatchResponse],
    ) -> Result<(), ImportError> {
        self.begin(Operation { file, at, client: None }, None, EtcdOp::Watch(request.op()));
        for response in responses {
            self.add(
                Some(response.time),
                response.step(request).map_err(|what| ImportError::new(at, what))?,
            );
        }
        Ok(())
    }

    /// # Errors
    /// If the history is ill formed: the index of the file, and the error.
    fn into_history(mut self, source: Map<String, Json>) -> Result<History, (usize, ImportError)> {
        // The sort is stable, so a client's steps with equal times keep their order.
        self.steps.sort_by_key(|step| step.time);
        let beginning = self.steps.iter().find_map(|step| step.time).unwrap_or(0);
        let clients = self.operations.iter().filter_map(|operation| operation.client);
        let mut next_client = clients.max().map_or(0, |last| last.saturating_add(1));
        let mut ids = vec![None; self.operations.len()];
        let (mut invoked, mut from) = (0, Vec::with_capacity(self.steps.len()));
        let mut events = Vec::with_capacity(self.steps.len());
        for TimedStep { time, operation, step } in self.steps {
            from.push(operation);
            let (client, id) = *ids[operation].get_or_insert_with(|| {
                invoked += 1;
                let client = self.operations[operation].client.unwrap_or_else(|| {
                    let client = next_client;
                    next_client = client.saturating_add(1);
                    client
                });
                (ClientId(client), OperationId(invoked))
            });
            let kind = EventKind::Operation { client, id, step };
            events.push(Event { time: Time(time.unwrap_or(beginning)), kind });
        }
        History::new(Header { model: Model::Etcd, source }, events).map_err(|(index, problem)| {
            let operation = &self.operations[from[index]];
            (operation.file, ImportError { at: operation.at, problem: problem.into() })
        })
    }
}

/// Parses a sequence of JSON objects, each with its offset.
fn objects<T: DeserializeOwned>(
    text: &str,
) -> impl Iterator<Item = Result<(usize, T), ImportError>> {
    let mut objects = Deserializer::from_str(text).into_iter::<T>();
    std::iter::from_fn(move || {
        let rest = &text[objects.byte_offset()..];
        let at = text.len() - rest.trim_start().len();
        let object = objects.next()?;
        Some(object.map(|object| (at, object)).map_err(|error| {
            if error.is_eof() {
                return ImportError::new(
                    at,
                    "the file ends in the middle of this object: copy it again",
                );
            }
            let line = text
                .split_inclusive('\n')
                .take(error.line().saturating_sub(1))
                .map(str::len)
                .sum::<usize>();
            let message = error.to_string();
            let message = message.split(" at line ").next().unwrap_or(&message);
            let message = match message.starts_with("unknown field") {
                true => format!("{message}; {OTHER_FORMAT}"),
                false => message.to_owned(),
            };
            ImportError::new((line + error.column().max(1) - 1).min(text.len()), message)
        }))
    })
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Request {
    client_id: u64,
    input: Input,
    call: u64,
    output: Output,
    #[serde(rename = "Return")]
    completed: u64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Input {
    #[serde(rename = "Type")]
    kind: String,
    range: Option<RangeOptions>,
    txn: Option<TxnInput>,
    lease_grant: Option<LeaseInput>,
    lease_revoke: Option<LeaseInput>,
    compact: Option<CompactInput>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
struct RangeOptions {
    start: String,
    end: String,
    limit: i64,
    keys_only: bool,
    revision: i64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
struct TxnInput {
    conditions: Option<Vec<Condition>>,
    operations_on_success: Option<Vec<TxnOperation>>,
    operations_on_failure: Option<Vec<TxnOperation>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
struct Condition {
    key: String,
    expected_revision: i64,
    expected_version: i64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
struct TxnOperation {
    #[serde(rename = "Type")]
    kind: String,
    range: RangeOptions,
    put: PutOptions,
    delete: DeleteOptions,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
struct PutOptions {
    key: String,
    value: ValueOrHash,
    #[serde(rename = "LeaseID")]
    lease: i64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
struct DeleteOptions {
    key: String,
}

#[derive(Deserialize)]
struct LeaseInput {
    #[serde(rename = "LeaseID")]
    id: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct CompactInput {
    revision: i64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ValueOrHash {
    value: String,
    hash: u32,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Output {
    range: Option<OperationResult>,
    txn: Option<TxnOutput>,
    revision: i64,
    /// The error with which etcd refused the request.
    client_error: String,
    /// The client saw no answer, and the test found the request in a log.
    #[serde(alias = "PartialResponse", alias = "ResultUnknown")]
    persisted: bool,
    error: String,
    /// Until July 2023 an error was written here, as an object without its text.
    err: Option<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
struct TxnOutput {
    failure: bool,
    results: Option<Vec<OperationResult>>,
}

/// The union of the fields of all results.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct OperationResult {
    #[serde(rename = "KVs")]
    kvs: Option<Vec<Kv>>,
    count: u64,
    deleted: u64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Kv {
    key: String,
    #[serde(flatten)]
    state: ValueRevision,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ValueRevision {
    value: ValueOrHash,
    mod_revision: u64,
    /// Older reports have no version.
    version: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct WatchOperation {
    request: WatchRequest,
    responses: Option<Vec<ReportedWatchResponse>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
struct WatchRequest {
    key: String,
    /// etcd cancels a watch from a negative revision as compacted. Here such a watch has no start.
    revision: i64,
    with_prefix: bool,
    with_progress_notify: bool,
    #[serde(rename = "WithPrevKV")]
    with_prev_kv: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ReportedWatchResponse {
    events: Option<Vec<Change>>,
    is_progress_notify: bool,
    revision: u64,
    time: u64,
    error: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Change {
    #[serde(rename = "Type")]
    kind: String,
    key: String,
    value: ValueOrHash,
    revision: u64,
    /// Reports from before February 2024 lack it, and the latest ones omit it where it is false.
    is_create: Option<bool>,
    prev_value: Option<ValueRevision>,
}

/// etcd treats a number below 1 as absent, and its tests write -1 for a number that they ignore.
fn if_positive<T: From<u64>>(number: impl TryInto<u64>) -> Option<T> {
    number.try_into().ok().filter(|number| *number != 0).map(T::from)
}

impl Input {
    /// Translates the request; `None` if it changes nothing that a client sees.
    fn op(&self, output: &Output) -> Result<Option<EtcdOp>, String> {
        let missing = || format!("a request of type {:?} has no arguments", self.kind);
        Ok(Some(match self.kind.as_str() {
            "range" => self.range.as_ref().ok_or_else(missing)?.op(),
            "txn" => self.txn.as_ref().ok_or_else(missing)?.op(output)?,
            "leaseGrant" => {
                let id = LeaseId(self.lease_grant.as_ref().ok_or_else(missing)?.id);
                EtcdOp::LeaseGrant { id, ttl: LEASE_TTL_SECONDS }
            }
            "leaseRevoke" => {
                let id = LeaseId(self.lease_revoke.as_ref().ok_or_else(missing)?.id);
                EtcdOp::LeaseRevoke { id }
            }
            "compact" => {
                // A compaction at a negative revision removes nothing, whatever its response.
                let Ok(at) = self.compact.as_ref().ok_or_else(missing)?.revision.try_into() else {
                    return Ok(None);
                };
                EtcdOp::Compact { at: Revision(at) }
            }
            "defragment" => return Ok(None),
            other => return Err(format!("a request of type {other:?} is not known here")),
        }))
    }
}

impl RangeOptions {
    fn op(&self) -> EtcdOp {
        EtcdOp::Range(Range {
            key: self.start.as_str().into(),
            range_end: (!self.end.is_empty()).then(|| self.end.as_str().into()),
            at: if_positive(self.revision),
            limit: if_positive(self.limit).unwrap_or(0),
            keys_only: self.keys_only,
            ..Range::default()
        })
    }
}

impl TxnInput {
    /// A report wraps each put and delete in a transaction. This unwraps it, unless the response
    /// looks like that of a transaction that took its other branch.
    fn op(&self, output: &Output) -> Result<EtcdOp, String> {
        let ops = |operations: &Option<Vec<TxnOperation>>| -> Result<Vec<EtcdOp>, String> {
            operations.iter().flatten().map(TxnOperation::op).collect()
        };
        let compare = self.conditions.iter().flatten().map(Condition::compare).collect();
        let (then, or_else) =
            (ops(&self.operations_on_success)?, ops(&self.operations_on_failure)?);
        let txn = Txn { compare, then, or_else };
        let is_plain = |answer: &TxnOutput| {
            !answer.failure && answer.results.as_ref().is_some_and(|results| results.len() == 1)
        };
        Ok(match (&txn.compare[..], &txn.then[..], &txn.or_else[..]) {
            ([], [only], []) if output.txn.as_ref().is_none_or(is_plain) => only.clone(),
            _ => EtcdOp::Txn(txn),
        })
    }
}

impl Condition {
    fn compare(&self) -> Compare {
        let (op, target) =
            match (if_positive(self.expected_version), self.expected_revision.try_into()) {
                (Some(version), _) => (Relation::Equal, CompareTarget::Version(version)),
                (None, Ok(revision)) => (Relation::Equal, CompareTarget::Mod(Revision(revision))),
                // No key has a negative revision.
                (None, Err(_)) => (Relation::Less, CompareTarget::Mod(Revision(0))),
            };
        Compare { key: self.key.as_str().into(), range_end: None, op, target }
    }
}

impl TxnOperation {
    fn op(&self) -> Result<EtcdOp, String> {
        Ok(match self.kind.as_str() {
            "range-operation" => self.range.op(),
            "put-operation" => EtcdOp::Put(Put {
                key: self.put.key.as_str().into(),
                value: self.put.value.data(),
                lease: (self.put.lease != 0).then_some(LeaseId(self.put.lease)),
                ..Put::default()
            }),
            "delete-operation" => {
                let key = self.delete.key.as_str().into();
                EtcdOp::DeleteRange(DeleteRange { key, ..DeleteRange::default() })
            }
            other => return Err(format!("an operation of type {other:?} is not known here")),
        })
    }
}

impl ValueOrHash {
    /// The value, or its hash if it is long. A put may have the value where a range has the hash.
    fn data(&self) -> Data {
        let hash = match self.value.len() {
            MIN_HASHED_BYTES.. => fnv1a(self.value.as_bytes()),
            0 if self.hash != 0 => self.hash,
            _ => return self.value.as_str().into(),
        };
        format!("fnv1a:{hash:08x}").into()
    }
}

/// The 32-bit FNV-1a hash.
fn fnv1a(bytes: &[u8]) -> u32 {
    let add = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
    bytes.iter().fold(0x811c_9dc5, add)
}

impl Output {
    /// Translates the request's outcome.
    fn step(self, op: &EtcdOp) -> Result<Step, String> {
        if !self.client_error.is_empty() {
            return Ok(Step::Fail(self.client_error.into()));
        }
        if !self.error.is_empty() {
            return Ok(failure(self.error));
        }
        if self.persisted || self.err.is_some() {
            return Ok(Step::Info("the client saw no answer".into()));
        }
        let missing = || format!("an answer that does not fit the request, {}", op.name());
        let response = match (op, self.txn, self.range) {
            (EtcdOp::Txn(txn), Some(answer), _) => answer.response(txn),
            (EtcdOp::Range(_), _, Some(answer)) => answer.response(Some(op)),
            (EtcdOp::Put(_) | EtcdOp::Range(_) | EtcdOp::DeleteRange(_), Some(answer), _) => {
                let only = answer.results.and_then(|mut results| results.pop());
                only.ok_or_else(missing)?.response(Some(op))
            }
            (EtcdOp::LeaseGrant { id, .. }, ..) => {
                EtcdResponse::Lease(LeaseResponse { id: Some(*id), ttl: None })
            }
            (EtcdOp::LeaseRevoke { .. } | EtcdOp::Compact { .. }, ..) => EtcdResponse::Done {},
            _ => return Err(missing()),
        };
        let revision = if_positive(self.revision);
        let result = EtcdResult { revision, member: None, term: None, response };
        Ok(Step::Ok(result.into()))
    }
}

/// Classifies the error of a request or a watch as `fail` or `info`.
fn failure(error: String) -> Step {
    match REFUSALS.iter().any(|refusal| error.contains(refusal)) {
        true => Step::Fail(error.into()),
        false => Step::Info(error.into()),
    }
}

impl TxnOutput {
    fn response(self, txn: &Txn) -> EtcdResponse {
        let branch = if self.failure { &txn.or_else } else { &txn.then };
        let results = self.results.unwrap_or_default().into_iter().enumerate();
        let responses = results.map(|(index, result)| result.response(branch.get(index)));
        EtcdResponse::Txn(TxnResponse {
            succeeded: Some(!self.failure),
            responses: Some(responses.collect()),
        })
    }
}

impl OperationResult {
    fn response(self, op: Option<&EtcdOp>) -> EtcdResponse {
        match op {
            Some(EtcdOp::Range(range)) => {
                let kvs = self.kvs.into_iter().flatten().map(|kv| {
                    let shown = kv.state.kv(&kv.key);
                    KeyValue { value: shown.value.filter(|_| !range.keys_only), ..shown }
                });
                let (kvs, count) = (Some(kvs.collect()), Some(self.count));
                EtcdResponse::Range(RangeResponse { kvs, count, more: None })
            }
            Some(EtcdOp::DeleteRange(_)) => {
                let deleted = Some(self.deleted);
                EtcdResponse::DeleteRange(DeleteRangeResponse { deleted, prev_kvs: None })
            }
            _ => EtcdResponse::Put(PutResponse { prev_kv: None }),
        }
    }
}

impl ValueRevision {
    fn kv(&self, key: &str) -> KeyValue {
        KeyValue {
            key: key.into(),
            value: Some(self.value.data()),
            create: None,
            modified: if_positive(self.mod_revision),
            version: if_positive(self.version),
            lease: None,
        }
    }
}

impl WatchRequest {
    fn op(&self) -> Watch {
        let mut key = Data::from(self.key.as_str());
        let mut range_end = None;
        if self.with_prefix {
            // The first key after the prefix; a zero byte means the end of all keys.
            let mut end = key.to_vec();
            while end.pop_if(|last| *last == u8::MAX).is_some() {}
            match end.last_mut() {
                Some(last) => *last += 1,
                None => end = vec![0],
            }
            range_end = Some(end.into());
            if key.is_empty() {
                key = Data::short(&[0]);
            }
        }
        Watch {
            key,
            range_end,
            start: if_positive(self.revision),
            prev_kv: self.with_prev_kv,
            progress: self.with_progress_notify,
            ..Watch::default()
        }
    }
}

impl ReportedWatchResponse {
    fn step(&self, request: &WatchRequest) -> Result<Step, String> {
        if !self.error.is_empty() {
            return Ok(failure(self.error.clone()));
        }
        let events = self.events.iter().flatten().map(|change| change.event(request));
        Ok(Step::Watch(WatchResponse {
            revision: if_positive(self.revision),
            events: events.collect::<Result<_, _>>()?,
            progress: self.is_progress_notify,
            ..WatchResponse::default()
        }))
    }
}

impl Change {
    fn is_update(&self) -> bool {
        self.kind == "put-operation" && self.is_create == Some(false)
    }

    fn event(&self, request: &WatchRequest) -> Result<WatchEvent, String> {
        let kind = match self.kind.as_str() {
            "put-operation" => WatchEventKind::Put,
            "delete-operation" => WatchEventKind::Delete,
            other => return Err(format!("a change of type {other:?} is not known here")),
        };
        let created = (self.is_create == Some(true)).then_some(self.revision);
        let kv = KeyValue {
            value: (kind == WatchEventKind::Put).then(|| self.value.data()),
            create: created.map(Revision),
            modified: Some(Revision(self.revision)),
            version: created.map(|_| Version(1)),
            key: self.key.as_str().into(),
            lease: None,
        };
        let prev_kv = match request.with_prev_kv {
            true => Some(self.prev_value.as_ref().map(|before| before.kv(&self.key))),
            false => self
                .is_update()
                .then(|| Some(KeyValue { value: None, modified: None, ..kv.clone() })),
        };
        Ok(WatchEvent { kind, kv, prev_kv })
    }
}
