//! Inference for a key that is only appended to. Each read shows the order of all appends before
//! it, so the longest read gives the order of versions, and every other read has to be a prefix of
//! it.

use super::accesses_by_key::{Access, Action, KeyAccesses, Txn, printable};
use super::anomaly::AnomalyKind;
use super::single_key_anomalies::Findings;
use super::version_order::{Key, Read, Status, Version};

/// The position of an access among those of the key. That of an append stands for its element.
type Index = usize;

/// `None` if reads cannot be split into elements, because one appended value is a prefix of
/// another.
pub(super) fn infer<'a>(
    accesses: &KeyAccesses<'a>,
    findings: &mut Findings<'_>,
) -> Option<Key<'a>> {
    let mut list = List::new(accesses)?;
    let mut key = Key::new(accesses.name, accesses.initial, true);
    let all = &accesses.all;
    let reads = (0..all.len()).filter(|&index| all[index].is_read());
    if let Some(longest) = reads.clone().rev().max_by_key(|&index| list.text(index).len()) {
        list.length_of(longest, findings);
    }
    for read in reads {
        let length = list.length_of(read, findings);
        list.check_internal(read, length, findings);
        key.reads.extend(length.and_then(|length| list.external_read(read, length, findings)));
    }
    let mut is_ordered = vec![false; all.len()];
    list.order.iter().for_each(|&element| is_ordered[element] = true);
    let unread = (0..all.len()).filter(|&index| {
        !all[index].is_read()
            && !is_ordered[index]
            && findings.status(all[index].txn) != Status::Aborted
    });
    let version = |index: Index| Version { txn: all[index].txn, value: all[index].value };
    key.versions = list.order.iter().copied().chain(unread).map(version).collect();
    key.ordered = list.order.len();
    key.witness = list.witness.map(|read| findings.id(all[read].txn));
    Some(key)
}

struct List<'k, 'a> {
    name: &'a [u8],
    all: &'k [Access<'a>],
    /// The appends, sorted by value.
    appends: Vec<(&'a [u8], Index)>,
    /// The longest sequence of elements that was read, without those of aborted transactions.
    order: Vec<Index>,
    /// The concatenation of `order`; `ends` has the end offset of each element.
    order_text: Vec<u8>,
    ends: Vec<usize>,
    witness: Option<Index>,
    /// For each element, the number of the last call of `parse` that met it.
    parsed_in: Vec<u32>,
    parses: u32,
}

impl<'k, 'a> List<'k, 'a> {
    fn new(accesses: &'k KeyAccesses<'a>) -> Option<Self> {
        let appends = accesses.all.iter().zip(0..).filter(|(it, _)| it.action == Action::Append);
        let mut appends: Vec<_> = appends.map(|(it, index)| (it.value.bytes(), index)).collect();
        appends.sort_unstable();
        let is_prefix_free = appends.windows(2).all(|pair| !pair[1].0.starts_with(pair[0].0));
        (is_prefix_free && !appends[0].0.is_empty()).then(|| Self {
            name: accesses.name,
            all: &accesses.all,
            appends,
            order: Vec::new(),
            order_text: Vec::new(),
            ends: vec![0],
            witness: None,
            parsed_in: vec![0; accesses.all.len()],
            parses: 0,
        })
    }

    fn text(&self, access: Index) -> &'a [u8] {
        self.all[access].value.bytes()
    }

    fn describe(&self, read: Index) -> String {
        format!("read [{}] from key {}", printable(self.text(read)), printable(self.name))
    }

    /// The first append of `txn` among `accesses`, which run forwards or backwards from one of its
    /// accesses.
    fn next_append(&self, txn: Txn, accesses: impl Iterator<Item = Index>) -> Option<Index> {
        accesses.take_while(|&it| self.all[it].txn == txn).find(|&it| !self.all[it].is_read())
    }

    /// How many elements of the order a read shows. It extends the order if it shows more.
    fn length_of(&mut self, read: Index, findings: &mut Findings<'_>) -> Option<usize> {
        let text = self.text(read);
        if self.order_text.starts_with(text)
            && let Ok(length) = self.ends.binary_search(&text.len())
        {
            return Some(length);
        }
        let elements = self.parse(read, findings)?;
        if let Some(other) = self.witness
            && elements.iter().zip(&self.order).any(|(a, b)| a != b)
        {
            let involved = [self.all[read].txn, self.all[other].txn];
            findings.report(AnomalyKind::IncompatibleOrder, involved, |[one, two]| {
                let (read, other) = (self.describe(read), printable(self.text(other)));
                format!(
                    "T{one} {read}, and T{two} read [{other}]: neither list begins with the other."
                )
            });
            return None;
        }
        for &element in elements.iter().skip(self.order.len()) {
            self.order.push(element);
            self.order_text.extend(self.text(element));
            self.ends.push(self.order_text.len());
            self.witness = Some(read);
        }
        Some(elements.len())
    }

    /// The elements of a read, without those of aborted transactions.
    fn parse(&mut self, read: Index, findings: &mut Findings<'_>) -> Option<Vec<Index>> {
        self.parses += 1;
        let (reader, mut rest) = (self.all[read].txn, self.text(read));
        let mut elements = Vec::new();
        while !rest.is_empty() {
            let before = &self.appends[..self.appends.partition_point(|(value, _)| *value <= rest)];
            let Some(&(value, element)) = before.last().filter(|it| rest.starts_with(it.0)) else {
                findings.report(AnomalyKind::GarbageRead, [reader], |[reader]| {
                    let word = printable(rest.split(|&byte| byte == b' ').next().unwrap_or(rest));
                    format!("T{reader} {}, but nobody appended {word}.", self.describe(read))
                });
                return None;
            };
            rest = &rest[value.len()..];
            let is_twice =
                std::mem::replace(&mut self.parsed_in[element], self.parses) == self.parses;
            let writer = self.all[element].txn;
            let is_aborted = findings.status(writer) == Status::Aborted;
            let mut report = |kind, how: &str| {
                findings.report(kind, [reader, writer], |[reader, writer]| {
                    let (read, value) = (self.describe(read), printable(value));
                    format!("T{reader} {read}, but T{writer} appended {value} {how}.")
                });
            };
            if is_twice {
                report(AnomalyKind::DuplicateElements, "only once");
                return None;
            } else if is_aborted {
                report(AnomalyKind::G1a, "and failed");
                continue;
            } else if let Some(earlier) = self.next_append(writer, (0..element).rev())
                && self.parsed_in[earlier] != self.parses
            {
                let how = format!("after {}", printable(self.text(earlier)));
                report(AnomalyKind::IncompatibleOrder, &how);
                return None;
            }
            elements.push(element);
        }
        Some(elements)
    }

    /// Compares a read with its transaction's previous one, and with its appends since then.
    fn check_internal(&self, read: Index, length: Option<usize>, findings: &mut Findings<'_>) {
        let txn = self.all[read].txn;
        let own = (0..read).rev().take_while(|&index| self.all[index].txn == txn);
        let previous = own.clone().find(|&index| self.all[index].is_read());
        let Some(first) = previous.or_else(|| own.last()) else { return };
        let expected: Vec<u8> = (first..read).flat_map(|index| self.text(index)).copied().collect();
        let fits = match (previous, length) {
            (Some(_), _) => self.text(read) == expected,
            // Texts alone would not do, since "12 " ends with "2 ".
            (None, Some(length)) => self.order[..length].ends_with(&Vec::from_iter(first..read)),
            (None, None) => self.text(read).ends_with(&expected),
        };
        if !fits {
            findings.report(AnomalyKind::Internal, [txn], |[txn]| {
                let (read, expected) = (self.describe(read), printable(&expected));
                let unknown = if previous.is_some() { "" } else { "… " };
                format!("T{txn} {read}, but by its own earlier operations that was [{unknown}{expected}].")
            });
        }
    }

    /// The version of other transactions that a read of `length` elements returned.
    fn external_read(
        &self,
        read: Index,
        length: usize,
        findings: &mut Findings<'_>,
    ) -> Option<Read> {
        let txn = self.all[read].txn;
        let shown = &self.order[..length];
        if let Some(&last) = shown.last() {
            let writer = self.all[last].txn;
            if writer == txn && last > read {
                findings.report(AnomalyKind::FutureRead, [txn], |[txn]| {
                    let value = printable(self.text(last));
                    format!("T{txn} {}, and only then appended {value}.", self.describe(read))
                });
                return None;
            }
            if writer != txn
                && let Some(next) = self.next_append(writer, last + 1..self.all.len())
            {
                findings.report(AnomalyKind::G1b, [txn, writer], |[txn, writer]| {
                    let [last, next] = [last, next].map(|it| printable(self.text(it)));
                    let read = self.describe(read);
                    format!("T{txn} {read}, but T{writer} appended {last} and {next} together.")
                });
                return None;
            }
        }
        let own = shown.iter().rev().take_while(|&&element| self.all[element].txn == txn).count();
        let is_update = self.next_append(txn, (0..read).rev()).is_none()
            && self.next_append(txn, read..self.all.len()).is_some();
        Some(Read { version: (length - own) as u32, txn, is_update })
    }
}
