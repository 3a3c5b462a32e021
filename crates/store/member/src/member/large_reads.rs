//! Begins the reads that are too large for one step, and takes their steps.

use quorate_mvcc::{
    Budget, Error as StoreError, Failure, RangeResponse, ResponseOp, Revision, Scan, ScanPart,
    TxnResponse,
};
use quorate_vfs::Disk;

use super::Member;
use crate::api::disk_reads::Reader;
use crate::api::error::Error;
use crate::api::request::{Request, RequestToken, Response, ResponseBody};
use crate::requests::large_reads::ClientScan;
use crate::requests::read_index::{ClientRequest, Read};

/// The largest work of a read that is answered at once, and so the size of the largest answer that
/// a driver cannot stream.
const MAX_WORK_AT_ONCE: u64 = 64 << 10;
/// A sort holds as many bytes as this number of steps reads.
const SORT_STEPS: u64 = 16;

impl Member {
    /// The reads that go on in steps, each with the revision that its answer will have.
    pub fn scans(&self) -> impl Iterator<Item = (RequestToken, Revision)> {
        let scans = &self.requests.scans;
        let all = scans.running.iter().chain(&scans.blocked).chain(scans.reading.values());
        all.map(|pending| (pending.client.token, pending.scan.revision()))
    }

    /// Hands the driver one of the [scans](Member::scans) that the last input has begun, with a
    /// response that has only its header. The read is confirmed and permitted. The member will not
    /// reply to it, and limits neither its time nor its size: the driver calls
    /// [`Member::continue_scan`] at its client's pace, and drops the scan to end it.
    pub fn take_scan(&mut self, token: RequestToken) -> Option<(Response, Scan)> {
        let running = &mut self.requests.scans.running;
        let is_match =
            |pending: &ClientScan| pending.client.token == token && pending.parts.is_none();
        let ClientScan { client, scan, .. } = running.remove(running.iter().position(is_match)?)?;
        let revision = scan.revision();
        let body = match client.request {
            Request::Txn(_) => ResponseBody::Txn(TxnResponse { revision, ..Default::default() }),
            _ => ResponseBody::Range(RangeResponse { revision, ..Default::default() }),
        };
        self.activity.count(&client.request, &Ok(body.clone()), true);
        Some((self.core.response(body).expect("a scan has passed the gate"), scan))
    }

    /// Takes a step of a scan, and adds the keys that it finds to `parts`. Returns false if the
    /// scan waits for the repair of a record: then it is to be continued in a moment.
    ///
    /// # Errors
    /// Those of [`Scan::step`].
    pub fn continue_scan(
        &mut self,
        scan: &mut Scan,
        parts: &mut Vec<ScanPart>,
        disk: &dyn Disk,
    ) -> Result<bool, Error> {
        self.step_scan(scan, self.core.budget(), parts, disk)
    }

    fn step_scan(
        &mut self,
        scan: &mut Scan,
        budget: Budget,
        parts: &mut Vec<ScanPart>,
        disk: &dyn Disk,
    ) -> Result<bool, Error> {
        match scan.step(self.store(), disk, budget, parts) {
            Ok(()) => Ok(true),
            Err(Failure::Damaged(damage)) => {
                self.maintenance.note_damage(damage);
                Ok(false)
            }
            Err(Failure::Refused(error)) => Err(error.into()),
            Err(Failure::TooLarge) => Err(Error::AnswerTooLarge { took_effect: false }),
        }
    }

    /// Begins a scan if a permitted read is too large for one step. Returns false if it is not.
    pub(super) fn begin_scan(&mut self, client: &ClientRequest) -> bool {
        let (store, work) =
            (&mut self.core.state.store, self.core.step_limit.min(MAX_WORK_AT_ONCE));
        let scan = match &client.request {
            Request::Range(range) if !store.range_fits(range, work) => store.scan_range(range),
            Request::Txn(txn) if !store.txn_fits(txn, work) => store.scan_txn(txn),
            _ => return false,
        };
        match scan {
            Ok(mut scan) => {
                scan.limit_sorts(self.core.step_limit.saturating_mul(SORT_STEPS));
                let pending = ClientScan { client: client.clone(), scan, parts: None };
                self.requests.scans.running.push_back(pending);
                self.resume_scans();
            }
            Err(error) => self.reply(client.token, Err(error.into())),
        }
        true
    }

    /// Makes a scan of a small read that has to wait for the disk. That keeps its revision, whereas
    /// a read of the newest one might need other records at each attempt.
    pub(super) fn wait_for_reads(&mut self, client: &ClientRequest) {
        let store = &mut self.core.state.store;
        let scan = match &client.request {
            Request::Range(range) => store.scan_range(range),
            Request::Txn(txn) => store.scan_txn(txn),
            _ => unreachable!("no other read needs a record"),
        };
        let mut scan = scan.expect("a read is checked before it fetches a record");
        scan.limit_answer(self.core.config.max_answer_bytes);
        // With parts, it is not for the driver to take.
        let pending = ClientScan { client: client.clone(), scan, parts: Some(Vec::new()) };
        self.requests.scans.reading.insert(client.token, pending);
    }

    /// Gives a scan whose reads are done its turn.
    pub(super) fn continue_after_reads(&mut self, token: RequestToken, disk: &dyn Disk) {
        if let Some(pending) = self.requests.scans.reading.remove(&token) {
            self.take_turn(pending, self.core.budget(), disk);
            self.resume_scans();
        }
    }

    /// Gives the scans turns, until they have done the work of one step.
    pub(super) fn continue_scans(&mut self, disk: &dyn Disk) {
        let budget = self.core.budget();
        while !budget.is_spent(self.store())
            && let Some(pending) = self.requests.scans.running.pop_front()
        {
            self.take_turn(pending, budget, disk);
        }
        self.resume_scans();
    }

    fn take_turn(&mut self, mut pending: ClientScan, budget: Budget, disk: &dyn Disk) {
        let token = pending.client.token;
        let ClientScan { scan, parts, .. } = &mut pending;
        if parts.is_none() {
            scan.limit_answer(self.core.config.max_answer_bytes);
        }
        let attempt = self.core.disk_reads.attempt(Reader::Client(token), disk);
        let stepped = self.step_scan(scan, budget, parts.get_or_insert_default(), &attempt);
        let is_reading = self.core.disk_reads.finish(attempt);
        let result = match stepped {
            Ok(false) if is_reading => {
                self.requests.scans.reading.insert(token, pending);
                return;
            }
            Ok(false) => return self.requests.scans.blocked.push(pending),
            Ok(true) if !scan.is_done() => return self.requests.scans.running.push_back(pending),
            Ok(true) => Ok(match scan.response(parts.take().unwrap_or_default()) {
                ResponseOp::Range(range) => ResponseBody::Range(range),
                ResponseOp::Txn(txn) => ResponseBody::Txn(txn),
                other => unreachable!("a scan answered with {other:?}"),
            }),
            // A snapshot has replaced the store. The client has seen nothing yet, so its read
            // begins anew.
            Err(Error::Store(StoreError::Compacted)) if !scan.is_readable(self.store()) => {
                let (reads, applied) = (&mut self.requests.reads, self.core.state.applied);
                return reads.push_confirmed(applied, Read::Client(pending.client));
            }
            Err(error) => Err(error),
        };
        self.activity.count(&pending.client.request, &result, true);
        self.reply(pending.client.token, result);
    }

    pub(super) fn resume_scans(&mut self) {
        if !self.requests.scans.running.is_empty() {
            self.actions.continue_work();
            self.carry_out_actions();
        }
    }
}
