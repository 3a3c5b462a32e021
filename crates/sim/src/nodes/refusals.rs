//! Whether members refuse the requests that etcd refuses whatever its store holds, and refuse no others
//! without a reason.
//!
//! A refused request has no effect, so that no history shows that it should have had one: a member that
//! refused everything would break no other rule. The rules here are written from etcd's documentation, as
//! plainly as possible, and share no code with the store.

use quorate_member::{Error, LeaseRequest, Request};
use quorate_mvcc::{Error as StoreError, PutRequest, RangeRequest, RequestOp, TxnRequest};

use super::settings::MAX_REQUEST_BYTES;
use crate::schedule::LimitsPlan;

/// etcd's default for the operations of a transaction.
const MAX_OPERATIONS: usize = 128;
/// How deep transactions may nest.
const MAX_DEPTH: usize = 32;
/// The longest life of a lease, in seconds.
const MAX_TTL: u64 = 9_000_000_000;
/// More bytes than the encoding adds to the keys and values of an operation, or to a whole request.
const ENCODING_BYTES: usize = 512;

/// Checks the outcome of a request, and says what is wrong with it. `known` is the highest revision that the
/// client had been told.
pub(super) fn check(
    request: &Request,
    refusal: Option<Error>,
    known: i64,
    limits: &LimitsPlan,
) -> Result<(), String> {
    let traits = Traits::of(request);
    match refusal {
        None if traits.flaws.is_empty() => Ok(()),
        None => Err(format!(
            "a member answered a request '{}' that etcd refuses with {:?}",
            kind(request),
            traits.flaws
        )),
        Some(error) if has_reason(request, error, &traits, known, limits) => Ok(()),
        Some(error) => Err(format!(
            "a member refused a request '{}' without a reason, with {error:?}",
            kind(request)
        )),
    }
}

/// The name of a request without what it asks for, so that a mistake has one message.
fn kind(request: &Request) -> String {
    format!("{request:?}").chars().take_while(|letter| letter.is_alphanumeric()).collect()
}

/// The properties of a request that the rules are about.
#[derive(Debug, Default)]
struct Traits {
    /// The errors with which etcd refuses the request whatever its store holds.
    flaws: Vec<StoreError>,
    puts: bool,
    /// A put keeps the value or the lease of its key, which has to exist.
    keeps: bool,
    names_lease: bool,
    /// The revisions at which it reads.
    revisions: Vec<i64>,
    operations: usize,
    /// The bytes of its keys and values.
    bytes: usize,
}

impl Traits {
    fn of(request: &Request) -> Traits {
        let mut traits = Traits::default();
        match request {
            Request::Range(range) => traits.range(range),
            Request::Put(put) => traits.put(put),
            Request::DeleteRange(delete) => traits.key(&delete.key, &delete.range_end),
            Request::Txn(txn) => {
                traits.txn(txn);
                traits.note(StoreError::TooManyOperations, is_too_long(txn));
                traits.note(StoreError::DuplicateKey, writes(txn).is_none());
            }
            Request::Compact(compact) => traits.revisions.push(compact.revision.0),
            Request::Lease(lease) => {
                traits.names_lease = true;
                let is_too_long =
                    matches!(lease, LeaseRequest::Grant { ttl, .. } if ttl.0 > MAX_TTL);
                traits.note(StoreError::TtlTooLarge, is_too_long);
            }
            _ => {}
        }
        traits
    }

    fn note(&mut self, flaw: StoreError, has_it: bool) {
        self.flaws.extend(has_it.then_some(flaw));
    }

    fn key(&mut self, key: &[u8], range_end: &[u8]) {
        self.operations += 1;
        self.bytes += key.len() + range_end.len();
        self.note(StoreError::EmptyKey, key.is_empty());
    }

    fn range(&mut self, range: &RangeRequest) {
        self.key(&range.key, &range.range_end);
        self.revisions.extend(range.revision.map(|revision| revision.0));
    }

    fn put(&mut self, put: &PutRequest) {
        self.key(&put.key, &[]);
        self.bytes += put.value.len();
        self.puts = true;
        self.keeps |= put.ignore_value || put.ignore_lease;
        self.names_lease |= put.lease.is_some();
        self.note(StoreError::ValueProvided, put.ignore_value && !put.value.is_empty());
        self.note(StoreError::LeaseProvided, put.ignore_lease && put.lease.is_some());
    }

    fn txn(&mut self, txn: &TxnRequest) {
        for condition in &txn.compare {
            self.key(&condition.key, &condition.range_end);
        }
        for operation in txn.success.iter().chain(&txn.failure) {
            match operation {
                RequestOp::Range(range) => self.range(range),
                RequestOp::Put(put) => self.put(put),
                RequestOp::DeleteRange(delete) => self.key(&delete.key, &delete.range_end),
                RequestOp::Txn(nested) => self.txn(nested),
            }
        }
    }
}

fn has_reason(
    request: &Request,
    error: Error,
    traits: &Traits,
    known: i64,
    limits: &LimitsPlan,
) -> bool {
    match error {
        Error::Store(error) => match error {
            StoreError::KeyNotFound => traits.keeps,
            StoreError::LeaseNotFound => traits.names_lease,
            StoreError::LeaseExists => {
                matches!(request, Request::Lease(LeaseRequest::Grant { .. }))
            }
            StoreError::Compacted => {
                !traits.revisions.is_empty() || matches!(request, Request::HashKv(_))
            }
            // A member may be behind where its own store answers.
            StoreError::FutureRevision => {
                traits.revisions.iter().any(|revision| *revision > known)
                    || request.is_serializable()
            }
            flaw => traits.flaws.contains(&flaw),
        },
        Error::TooLarge => {
            traits.bytes + ENCODING_BYTES * (traits.operations + 1) > MAX_REQUEST_BYTES
        }
        Error::NoSpace => {
            traits.puts || matches!(request, Request::Lease(LeaseRequest::Grant { .. }))
        }
        // No answer here is that large.
        Error::AnswerTooLarge { .. } => false,
        Error::Auth(_) | Error::Corrupt | Error::NoLeader | Error::NotLeader | Error::TimedOut => {
            true
        }
        Error::BadTransferee | Error::TransferTimedOut => {
            matches!(request, Request::TransferLeadership(_))
        }
        // All requests of a run together stay far below the usual limits.
        Error::TooManyRequests => *limits != LimitsPlan::default(),
        _ => matches!(request, Request::Members(_) | Request::ChangeMembers(_)),
    }
}

/// Whether the longest lists of nested transactions have too many operations together, or nest too deep.
fn is_too_long(txn: &TxnRequest) -> bool {
    fn measure(txn: &TxnRequest) -> (usize, usize) {
        let nested =
            txn.success.iter().chain(&txn.failure).filter_map(|operation| match operation {
                RequestOp::Txn(nested) => Some(measure(nested)),
                _ => None,
            });
        let (most, depth) = nested
            .fold((0, 0), |(most, depth), (length, deep)| (most.max(length), depth.max(deep)));
        let longest = txn.compare.len().max(txn.success.len()).max(txn.failure.len());
        (longest + most, depth + 1)
    }
    let (operations, depth) = measure(txn);
    operations > MAX_OPERATIONS || depth > MAX_DEPTH
}

/// The keys that an operation writes: from the first one to an end, if there is one.
#[derive(Clone, Debug)]
struct Write {
    from: Vec<u8>,
    to: Option<Vec<u8>>,
    puts: bool,
}

impl Write {
    fn of(key: &[u8], range_end: &[u8], puts: bool) -> Write {
        let to = match range_end {
            [] => Some([key, &[0]].concat()),
            [0] => None,
            end => Some(end.to_vec()),
        };
        Write { from: key.to_vec(), to, puts }
    }

    /// Whether both write a key, and one of them puts it. Two deletions of a key are one.
    fn collides(&self, other: &Write) -> bool {
        let begins_before =
            |one: &Write, other: &Write| other.to.as_ref().is_none_or(|to| one.from < *to);
        let has_keys = |one: &Write| begins_before(one, one);
        (self.puts || other.puts)
            && has_keys(self)
            && has_keys(other)
            && begins_before(self, other)
            && begins_before(other, self)
    }
}

/// What a transaction may write, in either branch; `None` if one of its branches may write a key twice.
fn writes(txn: &TxnRequest) -> Option<Vec<Write>> {
    let mut all = Vec::new();
    for branch in [&txn.success, &txn.failure] {
        let mut written: Vec<Write> = Vec::new();
        for operation in branch {
            let more = match operation {
                RequestOp::Range(_) => Vec::new(),
                RequestOp::Put(put) => vec![Write::of(&put.key, &[], true)],
                RequestOp::DeleteRange(delete) => {
                    vec![Write::of(&delete.key, &delete.range_end, false)]
                }
                RequestOp::Txn(nested) => writes(nested)?,
            };
            if more.iter().any(|one| written.iter().any(|other| one.collides(other))) {
                return None;
            }
            written.extend(more);
        }
        all.extend(written);
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use quorate_mvcc::{DeleteRangeRequest, Revision};

    use super::*;

    fn put(key: &'static str) -> RequestOp {
        RequestOp::Put(PutRequest { key: key.into(), ..PutRequest::default() })
    }

    fn delete(key: &'static str, range_end: &'static [u8]) -> RequestOp {
        let (key, range_end) = (key.into(), Bytes::from_static(range_end));
        RequestOp::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv: false })
    }

    fn txn(success: Vec<RequestOp>, failure: Vec<RequestOp>) -> TxnRequest {
        TxnRequest { compare: Vec::new(), success, failure }
    }

    fn is_accepted(request: &Request, refusal: Option<Error>) -> bool {
        check(request, refusal, 7, &LimitsPlan::default()).is_ok()
    }

    #[test]
    fn a_member_that_refuses_a_sound_request_is_reported() {
        let sound = Request::Txn(txn(vec![put("a"), delete("b", b"")], vec![put("a")]));
        assert!(is_accepted(&sound, None));
        for busy in [Error::NoLeader, Error::TimedOut, Error::NoSpace] {
            assert!(is_accepted(&sound, Some(busy)), "{busy:?}");
        }
        for wrong in [
            Error::Store(StoreError::DuplicateKey),
            Error::Store(StoreError::TooManyOperations),
            Error::Store(StoreError::KeyNotFound),
            Error::Store(StoreError::LeaseNotFound),
            Error::Store(StoreError::FutureRevision),
            Error::TooLarge,
            Error::TooManyRequests,
            Error::NotLearner,
        ] {
            assert!(!is_accepted(&sound, Some(wrong)), "{wrong:?}");
        }
        let limits = LimitsPlan { uncommitted_bytes: 100, ..LimitsPlan::default() };
        assert!(check(&sound, Some(Error::TooManyRequests), 7, &limits).is_ok());
    }

    #[test]
    fn a_member_that_takes_a_request_which_etcd_refuses_is_reported() {
        let nested = RequestOp::Txn(txn(vec![put("a")], vec![delete("x", b"z")]));
        for (twice, operations) in [
            (true, vec![put("a"), put("a")]),
            (true, vec![put("b"), delete("a", b"c")]),
            (true, vec![delete("a", &[0]), put("b")]),
            (true, vec![nested.clone(), put("y")]),
            (true, vec![put("a"), nested.clone()]),
            (false, vec![delete("a", b"c"), delete("b", b"")]),
            (false, vec![delete("c", b"a"), put("b")]),
            (false, vec![nested, put("b")]),
        ] {
            let request = Request::Txn(txn(operations, Vec::new()));
            assert_eq!(is_accepted(&request, None), !twice, "{request:?}");
            let refusal = Some(Error::Store(StoreError::DuplicateKey));
            assert_eq!(is_accepted(&request, refusal), twice, "{request:?}");
        }
        let long = |count| Request::Txn(txn(vec![delete("a", b""); count], Vec::new()));
        assert!(is_accepted(&long(MAX_OPERATIONS), None));
        assert!(!is_accepted(&long(MAX_OPERATIONS + 1), None));
    }

    #[test]
    fn a_revision_that_the_client_was_told_is_no_future_one() {
        let refused = Some(Error::Store(StoreError::FutureRevision));
        let reads = |revision| {
            let revision = Some(Revision(revision));
            Request::Range(RangeRequest { key: "a".into(), revision, ..RangeRequest::default() })
        };
        assert!(is_accepted(&reads(8), refused));
        assert!(!is_accepted(&reads(7), refused));
    }
}
