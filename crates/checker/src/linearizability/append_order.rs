//! Checks linearizability of one text without a search. If nearly every element was written once,
//! the reads show the order of the appends, as in Elle's list-append.
//!
//! A *chain* is a put with the appends and reads up to the next put. Every read in a chain is a
//! prefix of its longest read, whose elements are in write order. Chains do not interleave, so they
//! can be ordered like the values of a register ([`register_zones`]). A write that no read shows
//! fits between two chains, where the next put hides it, or comes last.
//!
//! If each element was written exactly once, and none is a prefix of another, every read has only
//! one parse. A read that does not fit is then a contradiction.

use quorate_history::{KvOp, KvResult, Op, OpResult, OperationId};
use smallvec::SmallVec;

use super::register_zones::{self, Contradiction, Zone};
use crate::hash_table::Table;
use crate::operation_intervals::{NEVER, Operation, Outcome};

#[derive(Debug)]
struct Write<'a> {
    /// The index of the operation.
    index: usize,
    value: &'a [u8],
    is_put: bool,
    span: TimeBounds,
    /// The element's chain and its end offset there, if a read shows it.
    position: Option<(usize, usize)>,
    /// The next write of the same value.
    same_value: Option<usize>,
}

#[derive(Debug)]
struct Read<'a> {
    index: usize,
    text: &'a [u8],
    span: TimeBounds,
    chain: usize,
}

/// The latest invocation and the earliest completion of some operations.
#[derive(Clone, Copy, Debug)]
struct TimeBounds {
    begins: u64,
    ends: u64,
}

impl TimeBounds {
    const EMPTY: Self = Self { begins: 0, ends: NEVER };

    fn add(&mut self, other: Self) {
        self.begins = self.begins.max(other.begins);
        self.ends = self.ends.min(other.ends);
    }

    /// Whether these operations may take effect after the time `latest`. Raises `latest` to their
    /// last invocation.
    fn may_follow(self, latest: &mut u64) -> bool {
        let may_follow = self.ends >= *latest;
        *latest = self.begins.max(*latest);
        may_follow
    }
}

#[derive(Debug)]
struct Chain<'a> {
    /// The longest text that was read in the chain; `longest` is the index of that read.
    text: &'a [u8],
    longest: usize,
    /// The index of the chain's first element in `AppendOrder::elements`.
    elements: usize,
    span: TimeBounds,
    /// The chain's position in the order of chains.
    rank: usize,
}

/// An element that a read shows, with the times of its write and of the reads that end with it.
#[derive(Debug)]
struct Element {
    end: usize,
    written: TimeBounds,
    read: TimeBounds,
}

/// Why no order was found that explains all answers. Operations are given by index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OrderError {
    /// Only a search can decide.
    Ambiguous,
    /// The writes cannot have made the text of this read.
    GarbageRead(usize),
    /// Two reads begin with the same write, and neither is a prefix of the other.
    IncompatibleOrder(usize, usize),
    /// The first operation has to precede the second, but was invoked after the second completed.
    RealTimeInversion(usize, usize),
    /// Each of two chains has to precede the other.
    ZoneConflict(Contradiction),
}

/// Infers the order for one key at a time, and reuses its buffers for the next.
#[derive(Debug, Default)]
pub(crate) struct AppendOrder<'a> {
    /// In order of invocation.
    writes: Vec<Write<'a>>,
    reads: Vec<Read<'a>>,
    /// The first and the last write of each value.
    by_value: Table<&'a [u8], (usize, usize)>,
    /// The distinct lengths of these values. Usually there are few.
    lengths: SmallVec<[usize; 8]>,
    chains: Vec<Chain<'a>>,
    elements: Vec<Element>,
    /// By rank, the earliest completion in this or a later chain, and the latest invocation in this
    /// or an earlier chain.
    bounds: Vec<TimeBounds>,
}

impl<'a> AppendOrder<'a> {
    /// Finds out whether an order explains all answers about one text.
    pub(crate) fn explain(&mut self, operations: &[&Operation<'a>]) -> Result<(), OrderError> {
        self.clear();
        self.writes.reserve(operations.len());
        self.reads.reserve(operations.len());
        self.by_value.reserve(operations.len());
        for (index, operation) in operations.iter().enumerate() {
            self.add(index, operation)?;
        }
        self.infer()
            .map_err(|result| if self.is_unambiguous() { result } else { OrderError::Ambiguous })
    }

    /// Whether each text has only one parse.
    fn is_unambiguous(&self) -> bool {
        let begins_with_another = |value: &[u8]| {
            let shorter = self.lengths.iter().filter(|length| **length < value.len());
            shorter.into_iter().any(|length| self.by_value.contains_key(&value[..*length]))
        };
        self.by_value.len() == self.writes.len()
            && !self.writes.iter().any(|write| begins_with_another(write.value))
    }

    fn infer(&mut self) -> Result<(), OrderError> {
        (0..self.reads.len()).try_for_each(|read| self.find_chain(read))?;
        (0..self.chains.len()).try_for_each(|chain| self.split_into_elements(chain))?;
        (0..self.reads.len()).try_for_each(|read| self.find_element(read))?;
        if self.is_in_time() { Ok(()) } else { Err(self.contradiction()) }
    }

    fn clear(&mut self) {
        self.writes.clear();
        self.reads.clear();
        self.by_value.clear();
        self.lengths.clear();
        self.elements.clear();
        self.chains.clear();
        // The first chain begins with the empty text.
        self.chains.push(Chain {
            text: &[],
            longest: 0,
            elements: 0,
            span: TimeBounds::EMPTY,
            rank: 0,
        });
    }

    fn add(&mut self, index: usize, operation: &Operation<'a>) -> Result<(), OrderError> {
        let Operation { invoked, completed, op: Op::Kv(op), outcome, .. } = *operation else {
            unreachable!("a history holds operations of its model only");
        };
        let span = TimeBounds { begins: invoked, ends: completed };
        let (value, is_put) = match (op, outcome) {
            (_, Outcome::Failed(_)) => return Ok(()),
            (KvOp::Get { .. }, Outcome::Ok(OpResult::Kv(KvResult::Get { value: Some(text) }))) => {
                self.reads.push(Read { index, text, span, chain: 0 });
                return Ok(());
            }
            (KvOp::Get { .. }, _) => return Ok(()),
            (KvOp::Put { value, .. }, _) => (&value[..], true),
            (KvOp::Append { value, .. }, _) => (&value[..], false),
            (KvOp::Txn { .. }, _) => unreachable!("`multi_key` checks transactions"),
        };
        let next = self.writes.len();
        self.writes.push(Write { index, value, is_put, span, position: None, same_value: None });
        let (_, last) = self.by_value.entry(value).or_insert((next, next));
        if *last != next {
            self.writes[*last].same_value = Some(next);
            *last = next;
        } else if !self.lengths.contains(&value.len()) {
            self.lengths.push(value.len());
        }
        // No read can show a write of the empty text.
        if value.is_empty() { Err(OrderError::Ambiguous) } else { Ok(()) }
    }

    /// The first write of the only value that is a prefix of `text`.
    fn first_of(&self, read: usize, text: &[u8]) -> Result<usize, OrderError> {
        let beginnings = self.lengths.iter().filter_map(|length| text.get(..*length));
        let mut found = beginnings.filter_map(|element| self.by_value.get(element));
        let Some((first, _)) = found.next() else { return Err(self.garbage_read(read)) };
        if found.next().is_none() { Ok(*first) } else { Err(OrderError::Ambiguous) }
    }

    fn garbage_read(&self, read: usize) -> OrderError {
        OrderError::GarbageRead(self.reads[read].index)
    }

    /// The first write with the value of `first` that satisfies the predicate.
    fn find(&self, first: usize, is_it: impl Fn(&Write<'_>) -> bool) -> Option<usize> {
        let mut same_value = std::iter::successors(Some(first), |&at| self.writes[at].same_value);
        same_value.find(|&at| is_it(&self.writes[at]))
    }

    /// Assigns a read to a chain by its first element.
    fn find_chain(&mut self, read: usize) -> Result<(), OrderError> {
        let text = self.reads[read].text;
        // Most reads are in the same chain as the previous one.
        let mut chain = read.checked_sub(1).map_or(0, |before| self.reads[before].chain);
        let is_of =
            |chain: &Chain<'_>| chain.text.starts_with(text) || text.starts_with(chain.text);
        if text.is_empty() {
            chain = 0;
        } else if self.chains[chain].text.is_empty() || !is_of(&self.chains[chain]) {
            let first = self.first_of(read, text)?;
            chain = 0;
            if let Some(put) = self.find(first, |write| write.is_put) {
                let next = self.chains.len();
                (chain, _) = *self.writes[put].position.get_or_insert((next, 0));
                if chain == next {
                    let span = TimeBounds::EMPTY;
                    self.chains.push(Chain { text, longest: read, elements: 0, span, rank: 0 });
                }
            }
        }
        self.reads[read].chain = chain;
        let this = &mut self.chains[chain];
        if !is_of(this) {
            return Err(OrderError::IncompatibleOrder(
                self.reads[read].index,
                self.reads[this.longest].index,
            ));
        }
        if text.len() > this.text.len() {
            (this.text, this.longest) = (text, read);
        }
        Ok(())
    }

    /// Finds the writes of a chain's longest text.
    fn split_into_elements(&mut self, chain: usize) -> Result<(), OrderError> {
        let Chain { text, longest, .. } = self.chains[chain];
        self.chains[chain].elements = self.elements.len();
        if chain == 0 {
            self.elements.push(Element {
                end: 0,
                written: TimeBounds::EMPTY,
                read: TimeBounds::EMPTY,
            });
        }
        let mut end = 0;
        while end < text.len() {
            let is_put = chain > 0 && end == 0;
            let is_free =
                |write: &Write<'_>| write.is_put == is_put && (is_put || write.position.is_none());
            let first = self.first_of(longest, &text[end..])?;
            let writer = self.find(first, is_free).ok_or_else(|| self.garbage_read(longest))?;
            let write = &mut self.writes[writer];
            end += write.value.len();
            write.position = Some((chain, end));
            let written = write.span;
            self.chains[chain].span.add(written);
            self.elements.push(Element { end, written, read: TimeBounds::EMPTY });
        }
        Ok(())
    }

    /// Finds the last element of a read.
    fn find_element(&mut self, read: usize) -> Result<(), OrderError> {
        let Read { text, span, chain, .. } = self.reads[read];
        let until = self.chains.get(chain + 1).map_or(self.elements.len(), |next| next.elements);
        let elements = &mut self.elements[self.chains[chain].elements..until];
        let found = elements.binary_search_by_key(&text.len(), |element| element.end);
        self.chains[chain].span.add(span);
        let Ok(at) = found else { return Err(self.garbage_read(read)) };
        elements[at].read.add(span);
        Ok(())
    }

    /// Whether real time allows the order of the elements, and some order of the chains.
    fn is_in_time(&mut self) -> bool {
        for (at, chain) in self.chains.iter().enumerate() {
            let until = self.chains.get(at + 1).map_or(self.elements.len(), |next| next.elements);
            let mut latest = 0;
            let mut elements = self.elements[chain.elements..until].iter();
            if !elements.all(|element| {
                element.written.may_follow(&mut latest) && element.read.may_follow(&mut latest)
            }) {
                return false;
            }
        }
        let mut by_time: SmallVec<[usize; 8]> = (0..self.chains.len()).collect();
        by_time[1..].sort_by_key(|&chain| {
            let TimeBounds { begins, ends } = self.chains[chain].span;
            (begins.min(ends), begins > ends)
        });
        self.bounds.clear();
        let mut latest = 0;
        for (rank, &chain) in by_time.iter().enumerate() {
            let Chain { span, .. } = self.chains[chain];
            self.chains[chain].rank = rank;
            if !span.may_follow(&mut latest) {
                return false;
            }
            self.bounds.push(TimeBounds { begins: latest, ends: span.ends });
        }
        let mut first = NEVER;
        for bounds in self.bounds.iter_mut().rev() {
            first = first.min(bounds.ends);
            bounds.ends = first;
        }
        let mut unseen = self.writes.iter().filter(|write| write.position.is_none());
        unseen.all(|Write { span, .. }| span.ends >= self.bounds[self.gap(*span)].begins)
    }

    /// The rank of the chain after which an unobserved write fits: no operation of a later chain
    /// had completed when the write was invoked.
    fn gap(&self, write: TimeBounds) -> usize {
        self.bounds[1..].partition_point(|bounds| bounds.ends < write.begins)
    }

    /// All operations that took effect, in order. Each has the rank of its chain, the end offset of
    /// its element, whether it is a read, its interval and its index.
    fn in_order(&self) -> Vec<(usize, usize, bool, TimeBounds, usize)> {
        let reads = self.reads.iter().map(|read| {
            (self.chains[read.chain].rank, read.text.len(), true, read.span, read.index)
        });
        let writes = self.writes.iter().filter_map(|write| {
            let (rank, end) = match write.position {
                Some((chain, end)) => (self.chains[chain].rank, end),
                // A write of unknown outcome that no read shows is taken not to have happened.
                None if write.span.ends == NEVER => return None,
                None => (self.gap(write.span), usize::MAX),
            };
            Some((rank, end, false, write.span, write.index))
        });
        let mut order: Vec<_> = reads.chain(writes).collect();
        order.sort_unstable_by_key(|&(rank, end, is_read, span, index)| {
            (rank, end, is_read, span.begins, index)
        });
        order
    }

    /// The order that the last call of `explain` found, if it succeeded.
    pub(crate) fn order(&self, operations: &[&Operation<'_>]) -> Vec<OperationId> {
        self.in_order().into_iter().map(|(.., index)| operations[index].id).collect()
    }

    /// The other reads that show the positions of the `named` operations.
    pub(crate) fn shown_by(&self, named: &[usize]) -> Vec<usize> {
        let reads = self.reads.iter().map(|read| (read.index, Some(read.chain)));
        let writes = self
            .writes
            .iter()
            .map(|write| (write.index, write.position.map(|position| position.0)));
        let chains = reads.chain(writes).filter(|(index, _)| named.contains(index));
        let chains = chains.filter_map(|(_, chain)| Some(&self.chains[chain?]));
        let shown = chains
            .filter(|chain| !chain.text.is_empty())
            .map(|chain| self.reads[chain.longest].index);
        let mut shown: Vec<usize> = shown.filter(|read| !named.contains(read)).collect();
        shown.sort_unstable();
        shown.dedup();
        shown
    }

    /// Finds the contradiction between the append order and real time.
    fn contradiction(&mut self) -> OrderError {
        // Look within each chain first.
        self.bounds.clear();
        self.bounds.resize(self.chains.len(), TimeBounds::EMPTY);
        for (rank, chain) in self.chains.iter_mut().enumerate() {
            chain.rank = rank;
        }
        let order = self.in_order();
        let seen = || order.iter().filter(|(_, end, ..)| *end != usize::MAX);
        let mut zones = vec![Zone::NONE; self.chains.len()];
        zones[0] = Zone::default();
        let mut latest: Option<(usize, TimeBounds, usize)> = None;
        for &(chain, _, _, span, index) in seen() {
            match latest {
                Some((before, last, other)) if before == chain => {
                    if span.ends < last.begins {
                        return OrderError::RealTimeInversion(other, index);
                    }
                    if span.begins > last.begins {
                        latest = Some((chain, span, index));
                    }
                }
                _ => latest = Some((chain, span, index)),
            }
            zones[chain].add(index, span.begins, span.ends);
        }
        let unseen = order.iter().filter(|(_, end, ..)| *end == usize::MAX);
        zones.extend(unseen.map(|&(.., span, index)| {
            let mut zone = Zone::NONE;
            zone.add(index, span.begins, span.ends);
            zone
        }));
        register_zones::in_order(zones)
            .map_or_else(OrderError::ZoneConflict, |()| OrderError::Ambiguous)
    }
}

#[cfg(test)]
mod tests {
    use quorate_history::History;

    use super::*;
    use crate::operation_intervals::Operations;

    /// Checks one text, whose operations are (interval, request, value read).
    fn infer_order(operations: &[([u64; 2], &str, &str)]) -> Result<(), OrderError> {
        let mut lines = Vec::new();
        for (id, ([invoked, completed], asked, read)) in operations.iter().enumerate() {
            let head = format!(r#""client":{id},"id":{id}"#);
            let op = match asked.split_once(' ') {
                Some((kind, value)) => format!(r#"{{"f":"{kind}","key":"k","value":"{value}"}}"#),
                None => format!(r#"{{"f":"{asked}","key":"k"}}"#),
            };
            lines.push((
                invoked,
                format!(r#"{{"time":{invoked},{head},"type":"invoke","op":{op}}}"#),
            ));
            let answer = format!(r#""type":"ok","result":{{"value":"{read}"}}"#);
            lines.push((completed, format!(r#"{{"time":{completed},{head},{answer}}}"#)));
        }
        lines.sort_by_key(|(time, _)| **time);
        let header = r#"{"format":"quorate-history","version":1,"model":"kv","source":{}}"#;
        let lines = lines.into_iter().map(|(_, line)| line);
        let text: Vec<String> = [header.to_owned()].into_iter().chain(lines).collect();
        let history = History::read(text.join("\n").as_bytes()).expect("a well-formed history");
        let operations = Operations::of(&history);
        let operations: Vec<_> = operations.0.iter().collect();
        let mut chains = AppendOrder::default();
        let explained = chains.explain(&operations);
        // Reused buffers give the same result.
        assert_eq!(chains.explain(&operations), explained);
        explained
    }

    fn explained(operations: &[([u64; 2], &str, &str)]) -> bool {
        infer_order(operations).is_ok()
    }

    #[test]
    fn texts_tell_the_order_of_their_pieces() {
        let mut history = vec![
            ([1, 2], "append a", ""),
            ([3, 9], "append b", ""),
            ([3, 9], "append c", ""),
            ([4, 8], "get", "acb"),
            ([10, 11], "put d", ""),
            ([12, 13], "get", "d"),
        ];
        assert!(explained(&history));
        history.push(([14, 15], "get", "acb"));
        assert!(!explained(&history), "it was replaced");
        history.pop();
        history[3].2 = "cba";
        assert!(!explained(&history), "a had been there before c and b");
    }

    #[test]
    fn an_unseen_write_was_replaced_or_came_last() {
        let mut history = vec![
            ([1, 2], "put a", ""),
            ([3, 4], "append x", ""),
            ([3, 9], "put b", ""),
            ([5, 6], "get", "b"),
            ([10, 11], "append y", ""),
        ];
        assert!(explained(&history));
        history.push(([12, 13], "get", "b"));
        assert!(!explained(&history), "it is there without y");
    }

    #[test]
    fn a_text_with_two_readings_is_no_contradiction() {
        let mut history = vec![
            ([1, 9], "put a", ""),
            ([1, 9], "put xy", ""),
            ([1, 9], "append c", ""),
            ([1, 9], "append d", ""),
            ([1, 9], "get", "a"),
            ([1, 9], "get", "ac"),
            ([1, 9], "get", "ad"),
        ];
        assert!(
            matches!(infer_order(&history), Err(OrderError::IncompatibleOrder(..))),
            "a was put once"
        );
        // Now 'ac' may have been put as a whole.
        history[1].1 = "put ac";
        assert_eq!(infer_order(&history), Err(OrderError::Ambiguous));
    }

    #[test]
    fn an_ambiguous_text_is_left_to_the_search() {
        let twice = [([1, 2], "append a", ""), ([3, 4], "put a", ""), ([5, 6], "put a", "")];
        assert!(explained(&twice));
        let shown = [twice[0], ([3, 4], "get", "a"), ([5, 6], "put a", ""), ([7, 8], "get", "a")];
        assert!(!explained(&shown));
        let cut = [([1, 2], "append ab", ""), ([3, 4], "get", "a")];
        assert!(!explained(&cut));
        let begins = [([1, 2], "append a", ""), ([1, 2], "append ab", ""), ([3, 4], "get", "aba")];
        assert!(!explained(&begins));
    }
}
