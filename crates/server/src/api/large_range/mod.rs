//! Lists: reads whose response is too large to build at once. A list's task fetches the keys from
//! the member step by step, at its client's pace, within the server's [budget](ListBudget).
//!
//! The member keeps no state for a list, so dropping one ends all its work.

mod memory_budget;

use std::collections::VecDeque;
use std::pin::pin;
use std::time::Duration;

use quorate_member::{Error, Request, ResponseBody};
use quorate_mvcc::{KeyValue, ResponseOp, Scan, ScanPart};
use quorate_proto::etcdserverpb::ResponseHeader;
use quorate_proto::etcdserverpb::response_op::Response;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

pub(crate) use self::memory_budget::ListBudget;
use self::memory_budget::Reservation;
use super::{Api, Caller, PendingRequest, kv_responses};
use crate::member_channel::Refusal;

/// The size of the chunks that a connection gets. It buffers a few of them outside the budget.
pub(crate) const CHUNK_BYTES: usize = 64 << 10;
/// One list takes at most `1 / MIN_LISTS_PER_POOL` of the pool for sorts or for whole answers.
const MIN_LISTS_PER_POOL: u64 = 4;
/// The memory that a sort reserves for each key, up to the request's limit.
const SORTED_KEY_BYTES: u64 = 16 << 10;
/// How long a client may take for the keys of one step while other lists wait for their memory.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause before a list checks again whether a damaged record is repaired.
const REPAIR_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A pending request whose response may be a list.
pub(crate) struct PendingList {
    pending: PendingRequest,
    scan: Option<oneshot::Receiver<Box<Scan>>>,
}

pub(crate) enum ListResponse {
    Whole(ResponseBody),
    /// See [`List::begin`].
    Streamed(Box<Scan>),
}

impl PendingList {
    pub(super) fn send(api: &Api, caller: Caller, request: Request) -> PendingList {
        let (scan_sender, scan) = request.is_read_only().then(oneshot::channel).unzip();
        PendingList { pending: api.send_with(caller, request, scan_sender), scan }
    }

    pub(crate) async fn answer(self) -> Result<(ResponseHeader, ListResponse), Refusal> {
        let (header, body) = self.pending.answer().await?;
        let scan = self.scan.and_then(|mut scan| scan.try_recv().ok());
        Ok((header, scan.map_or(ListResponse::Whole(body), ListResponse::Streamed)))
    }
}

/// The keys of one scan step, and their reserved memory.
pub(crate) struct KeyBatch {
    pub(crate) parts: Vec<ScanPart>,
    reservation: Reservation,
}

impl KeyBatch {
    /// Counts each key twice: it may keep as many other bytes of a disk read alive, or be held
    /// together with its encoding.
    fn bytes(&self) -> u64 {
        let bytes = |kv: &KeyValue| 2 * (size_of::<KeyValue>() + kv.key.len() + kv.value.len());
        self.parts.iter().flat_map(|part| &part.kvs).map(bytes).sum::<usize>() as u64
    }
}

/// The structure and sizes of a list, as its first pass has measured them.
pub(crate) struct Outline {
    /// The response, with one empty key as a placeholder for the keys of each non-empty range.
    pub(crate) response: Response,
    /// The encoded size of the keys of each non-empty range.
    pub(crate) sizes: Vec<u64>,
}

pub(crate) struct List {
    api: Api,
    header: ResponseHeader,
    /// `None` once the list needs no more steps of the member.
    scan: Option<Box<Scan>>,
    sort_reservation: Option<Reservation>,
    /// All keys, if the first pass could cache them.
    cached: VecDeque<KeyBatch>,
}

impl List {
    /// Waits for the memory to sort in, if the scan needs any.
    pub(crate) async fn begin(api: Api, header: ResponseHeader, mut scan: Box<Scan>) -> List {
        let sorts = &api.lists.sorts;
        let wanted = scan.sorted_keys().saturating_mul(SORTED_KEY_BYTES);
        let bytes = wanted.min(sorts.bytes() / MIN_LISTS_PER_POOL);
        scan.limit_sorts(bytes);
        let sort_reservation = if bytes > 0 { Some(sorts.take(bytes).await) } else { None };
        List { api, header, scan: Some(scan), sort_reservation, cached: VecDeque::new() }
    }

    /// The first pass. It is needed because a gRPC message begins with its length, and the index
    /// knows the sizes of records only roughly. It caches the keys if the budget allows; otherwise
    /// the second pass reads them again.
    pub(crate) async fn measure(&mut self, size: fn(&KeyValue) -> u64) -> Result<Outline, Refusal> {
        let budget = self.api.lists.clone();
        if let (Some(scan), Some(bytes)) = (&mut self.scan, budget.max_list_bytes) {
            scan.limit_answer(bytes);
        }
        let (mut cached, mut cache_budget) =
            (Some(VecDeque::new()), budget.whole_answers.bytes() / MIN_LISTS_PER_POOL);
        let (mut placeholders, mut sizes) = (Vec::<ScanPart>::new(), Vec::new());
        while let Some(mut step) = self.next().await? {
            for part in &mut step.parts {
                let kvs = std::mem::replace(&mut part.kvs, vec![KeyValue::default()]);
                if placeholders.last().is_none_or(|last| last.range != part.range) {
                    placeholders.push(part.clone());
                    sizes.push(0);
                }
                sizes[placeholders.len() - 1] += kvs.iter().map(size).sum::<u64>();
                part.kvs = kvs;
            }
            if sizes.iter().sum::<u64>() > u64::from(u32::MAX) {
                return Err(Refusal::Member(Error::AnswerTooLarge { took_effect: false }));
            }
            cached = cached.and_then(|mut cached| {
                let bytes = step.bytes();
                cache_budget = cache_budget.checked_sub(bytes)?;
                cached.push_back(KeyBatch {
                    reservation: budget.whole_answers.try_take(bytes)?,
                    ..step
                });
                Some(cached)
            });
        }
        let response = self.response(placeholders);
        match cached {
            Some(cached) => (self.cached, self.scan, self.sort_reservation) = (cached, None, None),
            None => self.scan.iter_mut().for_each(|scan| scan.rewind()),
        }
        Ok(Outline { response, sizes })
    }

    /// Builds the response with these keys. The scan has to be done.
    pub(super) fn response(&self, parts: Vec<ScanPart>) -> Response {
        match self.scan.as_ref().expect("no step has failed").response(parts) {
            ResponseOp::Range(range) => {
                Response::ResponseRange(kv_responses::from_range(self.header, range))
            }
            ResponseOp::Txn(txn) => Response::ResponseTxn(kv_responses::from_txn(self.header, txn)),
            other => unreachable!("a scan answered with {other:?}"),
        }
    }

    /// The next keys. The caller has to drop the previous batch first, or lists might deadlock.
    pub(crate) async fn next(&mut self) -> Result<Option<KeyBatch>, Refusal> {
        let (budget, mut blocked_since) = (&self.api.lists, None);
        while let Some(scan) = self.scan.take_if(|scan| !scan.is_done()) {
            let turn = budget.steps.acquire().await.expect("nobody closes it");
            let reservation = budget.parts.take(budget.max_step_bytes).await;
            let stepped = self.api.member.continue_scan(scan).await?;
            self.scan = Some(stepped.scan);
            let mut step = KeyBatch { parts: stepped.parts, reservation };
            if !step.parts.is_empty() {
                step.reservation.shrink_to(step.bytes());
                return Ok(Some(step));
            }
            drop((turn, step));
            if !stepped.is_blocked {
                blocked_since = None;
            } else if blocked_since.get_or_insert_with(Instant::now).elapsed()
                < self.api.request_timeout
            {
                sleep(REPAIR_POLL_INTERVAL).await;
            } else {
                return Err(Refusal::Member(Error::TimedOut));
            }
        }
        Ok(self.cached.pop_front())
    }

    /// Waits until the client has read a batch. The client may be arbitrarily slow, unless other
    /// lists wait for the memory that this one holds.
    pub(crate) async fn deliver(&self, sending: impl Future<Output = ()>) -> Result<(), Status> {
        let (mut sending, budget) = (pin!(sending), &self.api.lists);
        while timeout(STALL_TIMEOUT, &mut sending).await.is_err() {
            let holds_parts = self.scan.is_some() && budget.parts.is_awaited();
            if holds_parts || self.sort_reservation.is_some() && budget.sorts.is_awaited() {
                return Err(Status::resource_exhausted(
                    "etcdserver: the client reads its answer too slowly while others wait for \
                     memory; read faster, or raise --list-memory-bytes",
                ));
            }
        }
        Ok(())
    }
}
