//! Lists: reads whose response is too large to build at once. A list's task fetches the keys from
//! the member step by step, at its client's pace, within the server's [budget](ListBudget).
//!
//! The member keeps no state for a list, so dropping one ends all its work.
//!
//! A read of more than about 64 KiB is a list. In one message it may have 4 GiB, or
//! `--max-answer-bytes` if that is set, while `RangeStream` has no limit. Answers to writes, and
//! answers over a WebSocket, are built at once: `--max-answer-bytes` bounds each, and the
//! [budget of unread answers](quorate_member::budgets::AnswerBudget) all together.

mod memory_budget;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use quorate_member::budgets::UNRESERVED_LIST_BYTES;
use quorate_member::{Error, Request, ResponseBody};
use quorate_mvcc::{KeySize, KeyValue, ResponseOp, Scan, ScanPart};
use quorate_proto::etcdserverpb::ResponseHeader;
use quorate_proto::etcdserverpb::response_op::Response;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

pub(crate) use self::memory_budget::{ListBudget, Reservation};
use super::{Api, Caller, PendingRequest, kv_responses};
use crate::member_channel::Refusal;

/// The size of the chunks that a connection gets. It buffers a few of them outside the budget.
pub(crate) const CHUNK_BYTES: usize = UNRESERVED_LIST_BYTES as usize;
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

/// The structure and sizes of a list, which precede its keys in a message.
pub(crate) struct Outline {
    /// The response, with one empty key as a placeholder for the keys of each non-empty range.
    pub(crate) response: Response,
    /// The encoded size of the keys of each non-empty range.
    pub(crate) sizes: Vec<u64>,
}

pub(crate) struct List {
    api: Api,
    header: ResponseHeader,
    /// `None` during a step, and after one that has failed.
    scan: Option<Box<Scan>>,
    sort_reservation: Option<Reservation>,
    /// For the keys of the last step.
    step_reservation: Option<Reservation>,
}

impl List {
    /// Waits for the memory to sort in, if the scan needs any.
    pub(crate) async fn begin(api: Api, header: ResponseHeader, mut scan: Box<Scan>) -> List {
        let (bytes, sort_reservation) = api.lists.for_sort(scan.sorted_keys()).await;
        scan.limit_sorts(bytes);
        List { api, header, scan: Some(scan), sort_reservation, step_reservation: None }
    }

    /// Reads the first keys, and measures the others without reading them, since a gRPC message
    /// begins with its length. In this order a short answer takes one pass, and no range is counted
    /// or ranked again only to find its first keys.
    pub(crate) async fn measure(
        &mut self,
        size: KeySize,
    ) -> Result<(Outline, Vec<ScanPart>), Refusal> {
        if let (Some(scan), Some(bytes)) = (&mut self.scan, self.api.lists.max_list_bytes) {
            scan.limit_answer(bytes);
        }
        let first = self.next().await?.unwrap_or_default();
        let mut rest = Box::new(self.scan.as_ref().expect("no step has failed").measuring(size));
        while !rest.is_done() {
            rest = step(&self.api, rest).await?.0;
        }
        self.sort_reservation.iter_mut().for_each(Reservation::halve);
        let mut sizes = rest.sizes().to_vec();
        for part in &first {
            sizes[part.range] += part.kvs.iter().map(|kv| size(kv, kv.value.len())).sum::<u64>();
        }
        if sizes.iter().sum::<u64>() > u64::from(u32::MAX) {
            return Err(Refusal::Member(Error::AnswerTooLarge { took_effect: false }));
        }
        let non_empty = (0..sizes.len()).filter(|range| sizes[*range] > 0);
        let placeholders = non_empty.map(|range| ScanPart::new(range, vec![KeyValue::default()]));
        let response = response(self.header, &rest, placeholders.collect());
        sizes.retain(|size| *size > 0);
        Ok((Outline { response, sizes }, first))
    }

    /// The response without its keys. The scan has to be done.
    pub(super) fn summary(&self) -> Response {
        response(self.header, self.scan.as_ref().expect("no step has failed"), Vec::new())
    }

    /// The next keys. The caller has to be done with the previous ones, whose memory this releases.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<ScanPart>>, Refusal> {
        while let Some(mut scan) = self.scan.take_if(|scan| !scan.is_done()) {
            self.step_reservation = None;
            let first_key_bytes = scan.next_key_bytes().unwrap_or(0);
            let (bytes, reservation) = self.api.lists.for_step(first_key_bytes).await;
            self.step_reservation = reservation;
            scan.limit_steps(bytes);
            let (scan, parts) = step(&self.api, scan).await?;
            self.sort_reservation.take_if(|_| scan.is_done());
            self.scan = Some(scan);
            if !parts.is_empty() {
                return Ok(Some(parts));
            }
        }
        Ok(None)
    }

    /// Waits until the client has read a step's keys. The client may be arbitrarily slow, unless
    /// other lists wait for the memory that this one holds.
    pub(crate) async fn deliver(&self, sending: impl Future<Output = ()>) -> Result<(), Status> {
        let mut sending = pin!(sending);
        while timeout(STALL_TIMEOUT, &mut sending).await.is_err() {
            let mut held = self.step_reservation.iter().chain(&self.sort_reservation);
            if held.any(Reservation::is_awaited) {
                return Err(Status::resource_exhausted(
                    "etcdserver: the client reads its answer too slowly while others wait for \
                     memory; read faster, or raise --list-memory-bytes",
                ));
            }
        }
        Ok(())
    }
}

/// Has the member take a step of a scan. Waits while a damaged record keeps the scan from going on.
async fn step(api: &Api, mut scan: Box<Scan>) -> Result<(Box<Scan>, Vec<ScanPart>), Refusal> {
    let mut blocked_since = None;
    loop {
        let turn = Arc::clone(&api.lists.turns).acquire_owned().await.expect("nobody closes it");
        let stepped = api.member.continue_scan(scan, turn).await?;
        if !stepped.is_blocked || !stepped.parts.is_empty() {
            return Ok((stepped.scan, stepped.parts));
        }
        if blocked_since.get_or_insert_with(Instant::now).elapsed() >= api.request_timeout {
            return Err(Refusal::Member(Error::TimedOut));
        }
        scan = stepped.scan;
        sleep(REPAIR_POLL_INTERVAL).await;
    }
}

/// The response of a scan that is done, with these keys.
fn response(header: ResponseHeader, scan: &Scan, parts: Vec<ScanPart>) -> Response {
    match scan.response(parts) {
        ResponseOp::Range(range) => {
            Response::ResponseRange(kv_responses::from_range(header, range))
        }
        ResponseOp::Txn(txn) => Response::ResponseTxn(kv_responses::from_txn(header, txn)),
        other => unreachable!("a scan answered with {other:?}"),
    }
}
