//! Linearizability of one text without search, where nearly each piece of it was written once: then the
//! texts that were read tell their order.
//!
//! A put begins an era. All texts that are read in one are beginnings of the longest, whose pieces stand in
//! the order in which they were written. Nothing of another era comes between them, so that eras can be put
//! in an order like the values of a register ([`zones`](crate::zones)). Writes that no read shows fit
//! between two eras, where the next put hides them, or come last.
//!
//! If each piece was written once indeed, and none begins another, there is no other way to read the texts:
//! a text that does not fit then is a contradiction.

use quorate_history::{KvOp, KvResult, Op, OpResult, OperationId};
use smallvec::SmallVec;

use super::zones::{self, Contradiction, Zone};
use crate::hash_table::Table;
use crate::operations::{NEVER, Operation, Outcome};

#[derive(Debug)]
struct Write<'a> {
    /// Which operation.
    index: usize,
    value: &'a [u8],
    is_put: bool,
    span: Span,
    /// The era in which its piece stands, and the end of the piece there, if a read shows it.
    place: Option<(usize, usize)>,
    /// The next one that wrote the same.
    alike: Option<usize>,
}

#[derive(Debug)]
struct Read<'a> {
    index: usize,
    text: &'a [u8],
    span: Span,
    era: usize,
}

/// When the last of some operations begins, and the first ends.
#[derive(Clone, Copy, Debug)]
struct Span {
    begins: u64,
    ends: u64,
}

impl Span {
    const OF_NONE: Self = Self { begins: 0, ends: NEVER };

    fn add(&mut self, other: Self) {
        self.begins = self.begins.max(other.begins);
        self.ends = self.ends.min(other.ends);
    }

    /// Whether these may take effect after all that began by then. If so, that counts them in.
    fn may_follow(self, latest: &mut u64) -> bool {
        let may_follow = self.ends >= *latest;
        *latest = self.begins.max(*latest);
        may_follow
    }
}

#[derive(Debug)]
struct Era<'a> {
    /// The longest text of it that was read, and by which read.
    text: &'a [u8],
    longest: usize,
    /// Where its pieces begin among those of all eras.
    pieces: usize,
    span: Span,
    /// Its place in the order of eras.
    rank: usize,
}

/// A piece that a read shows, and the texts that end with it.
#[derive(Debug)]
struct Piece {
    end: usize,
    written: Span,
    read: Span,
}

/// Why no order was found that explains all answers. Operations are named by their place among all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Doubt {
    /// It takes a search to find out.
    Unclear,
    /// The writes cannot have made the text of this read.
    Unwritten(usize),
    /// Two read texts that begin with the same write, and neither can have become the other.
    Apart(usize, usize),
    /// The first was asked for after the second was over, and has its place before it.
    Back(usize, usize),
    /// Two texts, each of which was there before the other.
    Both(Contradiction),
}

/// Explains one text after another, in the same memory.
#[derive(Debug, Default)]
pub(crate) struct Eras<'a> {
    /// In order of invocation.
    writes: Vec<Write<'a>>,
    reads: Vec<Read<'a>>,
    /// The first and the last write of each value.
    by_value: Table<&'a [u8], (usize, usize)>,
    /// Of these values; mostly they are all about as long.
    lengths: SmallVec<[usize; 8]>,
    eras: Vec<Era<'a>>,
    pieces: Vec<Piece>,
    /// By rank, the first moment at which something of this era or a later one has ended, and the last
    /// at which something of this era or an earlier one began.
    over: Vec<Span>,
}

impl<'a> Eras<'a> {
    /// Finds out whether an order explains all answers about one text.
    pub(crate) fn explain(&mut self, operations: &[&Operation<'a>]) -> Result<(), Doubt> {
        self.clear();
        self.writes.reserve(operations.len());
        self.reads.reserve(operations.len());
        self.by_value.reserve(operations.len());
        for (index, operation) in operations.iter().enumerate() {
            self.add(index, operation)?;
        }
        self.place().map_err(|doubt| if self.is_clear() { doubt } else { Doubt::Unclear })
    }

    /// Whether each text can be read in one way only.
    fn is_clear(&self) -> bool {
        let begins_with_another = |value: &[u8]| {
            let shorter = self.lengths.iter().filter(|length| **length < value.len());
            shorter.into_iter().any(|length| self.by_value.contains_key(&value[..*length]))
        };
        self.by_value.len() == self.writes.len()
            && !self.writes.iter().any(|write| begins_with_another(write.value))
    }

    fn place(&mut self) -> Result<(), Doubt> {
        (0..self.reads.len()).try_for_each(|read| self.find_era(read))?;
        (0..self.eras.len()).try_for_each(|era| self.take_apart(era))?;
        (0..self.reads.len()).try_for_each(|read| self.find_piece(read))?;
        if self.is_in_time() { Ok(()) } else { Err(self.contradiction()) }
    }

    fn clear(&mut self) {
        self.writes.clear();
        self.reads.clear();
        self.by_value.clear();
        self.lengths.clear();
        self.pieces.clear();
        self.eras.clear();
        // The first era begins with nothing.
        self.eras.push(Era { text: &[], longest: 0, pieces: 0, span: Span::OF_NONE, rank: 0 });
    }

    fn add(&mut self, index: usize, operation: &Operation<'a>) -> Result<(), Doubt> {
        let Operation { invoked, completed, op: Op::Kv(op), outcome, .. } = *operation else {
            unreachable!("a history holds operations of its model only");
        };
        let span = Span { begins: invoked, ends: completed };
        let (value, is_put) = match (op, outcome) {
            (_, Outcome::Failed(_)) => return Ok(()),
            (KvOp::Get { .. }, Outcome::Ok(OpResult::Kv(KvResult::Get { value: Some(text) }))) => {
                self.reads.push(Read { index, text, span, era: 0 });
                return Ok(());
            }
            (KvOp::Get { .. }, _) => return Ok(()),
            (KvOp::Put { value, .. }, _) => (&value[..], true),
            (KvOp::Append { value, .. }, _) => (&value[..], false),
            (KvOp::Txn { .. }, _) => unreachable!("those are judged together"),
        };
        let next = self.writes.len();
        self.writes.push(Write { index, value, is_put, span, place: None, alike: None });
        let (_, last) = self.by_value.entry(value).or_insert((next, next));
        if *last != next {
            self.writes[*last].alike = Some(next);
            *last = next;
        } else if !self.lengths.contains(&value.len()) {
            self.lengths.push(value.len());
        }
        // No read can show a write of the empty text.
        if value.is_empty() { Err(Doubt::Unclear) } else { Ok(()) }
    }

    /// The first write of the only value that a text of this read may begin with.
    fn first_of(&self, read: usize, text: &[u8]) -> Result<usize, Doubt> {
        let beginnings = self.lengths.iter().filter_map(|length| text.get(..*length));
        let mut found = beginnings.filter_map(|piece| self.by_value.get(piece));
        let Some((first, _)) = found.next() else { return Err(self.unwritten(read)) };
        if found.next().is_none() { Ok(*first) } else { Err(Doubt::Unclear) }
    }

    fn unwritten(&self, read: usize) -> Doubt {
        Doubt::Unwritten(self.reads[read].index)
    }

    /// The first of those alike for which it is so.
    fn find(&self, first: usize, is_it: impl Fn(&Write<'_>) -> bool) -> Option<usize> {
        let mut alike = std::iter::successors(Some(first), |&at| self.writes[at].alike);
        alike.find(|&at| is_it(&self.writes[at]))
    }

    /// Finds out by its beginning when a text was read.
    fn find_era(&mut self, read: usize) -> Result<(), Doubt> {
        let text = self.reads[read].text;
        // Mostly it is the same era as that of the read before.
        let mut era = read.checked_sub(1).map_or(0, |before| self.reads[before].era);
        let is_of = |era: &Era<'_>| era.text.starts_with(text) || text.starts_with(era.text);
        if text.is_empty() {
            era = 0;
        } else if self.eras[era].text.is_empty() || !is_of(&self.eras[era]) {
            let first = self.first_of(read, text)?;
            era = 0;
            if let Some(put) = self.find(first, |write| write.is_put) {
                let next = self.eras.len();
                (era, _) = *self.writes[put].place.get_or_insert((next, 0));
                if era == next {
                    let span = Span::OF_NONE;
                    self.eras.push(Era { text, longest: read, pieces: 0, span, rank: 0 });
                }
            }
        }
        self.reads[read].era = era;
        let this = &mut self.eras[era];
        if !is_of(this) {
            return Err(Doubt::Apart(self.reads[read].index, self.reads[this.longest].index));
        }
        if text.len() > this.text.len() {
            (this.text, this.longest) = (text, read);
        }
        Ok(())
    }

    /// Finds the writes of an era's longest text.
    fn take_apart(&mut self, era: usize) -> Result<(), Doubt> {
        let Era { text, longest, .. } = self.eras[era];
        self.eras[era].pieces = self.pieces.len();
        if era == 0 {
            self.pieces.push(Piece { end: 0, written: Span::OF_NONE, read: Span::OF_NONE });
        }
        let mut end = 0;
        while end < text.len() {
            let is_put = era > 0 && end == 0;
            let is_free =
                |write: &Write<'_>| write.is_put == is_put && (is_put || write.place.is_none());
            let first = self.first_of(longest, &text[end..])?;
            let writer = self.find(first, is_free).ok_or_else(|| self.unwritten(longest))?;
            let write = &mut self.writes[writer];
            end += write.value.len();
            write.place = Some((era, end));
            let written = write.span;
            self.eras[era].span.add(written);
            self.pieces.push(Piece { end, written, read: Span::OF_NONE });
        }
        Ok(())
    }

    /// Finds the last piece of a text that was read.
    fn find_piece(&mut self, read: usize) -> Result<(), Doubt> {
        let Read { text, span, era, .. } = self.reads[read];
        let until = self.eras.get(era + 1).map_or(self.pieces.len(), |next| next.pieces);
        let pieces = &mut self.pieces[self.eras[era].pieces..until];
        let found = pieces.binary_search_by_key(&text.len(), |piece| piece.end);
        self.eras[era].span.add(span);
        let Ok(at) = found else { return Err(self.unwritten(read)) };
        pieces[at].read.add(span);
        Ok(())
    }

    /// Whether time allows the order of the pieces, and some order of the eras.
    fn is_in_time(&mut self) -> bool {
        for (at, era) in self.eras.iter().enumerate() {
            let until = self.eras.get(at + 1).map_or(self.pieces.len(), |next| next.pieces);
            let mut latest = 0;
            let mut pieces = self.pieces[era.pieces..until].iter();
            if !pieces.all(|piece| {
                piece.written.may_follow(&mut latest) && piece.read.may_follow(&mut latest)
            }) {
                return false;
            }
        }
        let mut by_time: SmallVec<[usize; 8]> = (0..self.eras.len()).collect();
        by_time[1..].sort_by_key(|&era| {
            let Span { begins, ends } = self.eras[era].span;
            (begins.min(ends), begins > ends)
        });
        self.over.clear();
        let mut latest = 0;
        for (rank, &era) in by_time.iter().enumerate() {
            let Era { span, .. } = self.eras[era];
            self.eras[era].rank = rank;
            if !span.may_follow(&mut latest) {
                return false;
            }
            self.over.push(Span { begins: latest, ends: span.ends });
        }
        let mut first = NEVER;
        for over in self.over.iter_mut().rev() {
            first = first.min(over.ends);
            over.ends = first;
        }
        let mut unseen = self.writes.iter().filter(|write| write.place.is_none());
        unseen.all(|Write { span, .. }| span.ends >= self.over[self.gap(*span)].begins)
    }

    /// The rank of the era after which an unseen write fits: when the write began, no operation of a later
    /// era was over.
    fn gap(&self, write: Span) -> usize {
        self.over[1..].partition_point(|over| over.ends < write.begins)
    }

    /// Everything that took effect, in order: the rank of its era, where its piece ends, whether it is a
    /// read, its time, and which operation it is.
    fn in_order(&self) -> Vec<(usize, usize, bool, Span, usize)> {
        let reads = self
            .reads
            .iter()
            .map(|read| (self.eras[read.era].rank, read.text.len(), true, read.span, read.index));
        let writes = self.writes.iter().filter_map(|write| {
            let (rank, end) = match write.place {
                Some((era, end)) => (self.eras[era].rank, end),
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

    /// The order that explains the answers of the last text, if they are explained.
    pub(crate) fn order(&self, operations: &[&Operation<'_>]) -> Vec<OperationId> {
        self.in_order().into_iter().map(|(.., index)| operations[index].id).collect()
    }

    /// The reads that show where these operations belong, but for themselves.
    pub(crate) fn shown_by(&self, named: &[usize]) -> Vec<usize> {
        let reads = self.reads.iter().map(|read| (read.index, Some(read.era)));
        let writes =
            self.writes.iter().map(|write| (write.index, write.place.map(|place| place.0)));
        let eras = reads.chain(writes).filter(|(index, _)| named.contains(index));
        let eras = eras.filter_map(|(_, era)| Some(&self.eras[era?]));
        let shown =
            eras.filter(|era| !era.text.is_empty()).map(|era| self.reads[era.longest].index);
        let mut shown: Vec<usize> = shown.filter(|read| !named.contains(read)).collect();
        shown.sort_unstable();
        shown.dedup();
        shown
    }

    /// The contradiction between the order of the texts and that of time.
    fn contradiction(&mut self) -> Doubt {
        // Each era by itself first.
        self.over.clear();
        self.over.resize(self.eras.len(), Span::OF_NONE);
        for (rank, era) in self.eras.iter_mut().enumerate() {
            era.rank = rank;
        }
        let order = self.in_order();
        let seen = || order.iter().filter(|(_, end, ..)| *end != usize::MAX);
        let mut zones = vec![Zone::NONE; self.eras.len()];
        zones[0] = Zone::default();
        let mut latest: Option<(usize, Span, usize)> = None;
        for &(era, _, _, span, index) in seen() {
            match latest {
                Some((before, last, other)) if before == era => {
                    if span.ends < last.begins {
                        return Doubt::Back(other, index);
                    }
                    if span.begins > last.begins {
                        latest = Some((era, span, index));
                    }
                }
                _ => latest = Some((era, span, index)),
            }
            zones[era].add(index, span.begins, span.ends);
        }
        let unseen = order.iter().filter(|(_, end, ..)| *end == usize::MAX);
        zones.extend(unseen.map(|&(.., span, index)| {
            let mut zone = Zone::NONE;
            zone.add(index, span.begins, span.ends);
            zone
        }));
        zones::in_order(zones).map_or_else(Doubt::Both, |()| Doubt::Unclear)
    }
}

#[cfg(test)]
mod tests {
    use quorate_history::History;

    use super::*;
    use crate::operations::Operations;

    /// A text from (interval, what was asked, what was read).
    fn doubt(operations: &[([u64; 2], &str, &str)]) -> Result<(), Doubt> {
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
        let mut eras = Eras::default();
        let explained = eras.explain(&operations);
        // In the memory of another text it comes to the same.
        assert_eq!(eras.explain(&operations), explained);
        explained
    }

    fn explained(operations: &[([u64; 2], &str, &str)]) -> bool {
        doubt(operations).is_ok()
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
        assert!(matches!(doubt(&history), Err(Doubt::Apart(..))), "a was put once");
        // Now 'ac' may have been put as a whole.
        history[1].1 = "put ac";
        assert_eq!(doubt(&history), Err(Doubt::Unclear));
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
