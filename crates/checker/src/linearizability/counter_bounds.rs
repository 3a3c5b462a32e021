//! Bounds each read of a register with additions before any search, like Jepsen's counter checker.
//! Additions commute, so each read lies between the minimum and the maximum sum of those that may
//! have taken effect by then.

use quorate_history::Value;

use crate::linearization_search::Entry;

/// The range of the sums that some of the additions to a register can have.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Additions {
    /// The sum of the negative additions; `max` is that of the positive ones.
    min: i128,
    max: i128,
    /// The greatest common divisor of all additions.
    step: u64,
}

impl Additions {
    pub(crate) fn add(&mut self, delta: i64) {
        self.min += i128::from(delta.min(0));
        self.max += i128::from(delta.max(0));
        let (mut one, mut other) = (self.step, delta.unsigned_abs());
        while other > 0 {
            (one, other) = (other, one % other);
        }
        self.step = one;
    }

    /// Whether some of the additions may lead from `current` to `wanted`. There are no false
    /// negatives. A value that is unreachable stays so after any of the additions.
    pub(crate) fn may_lead(&self, current: &Value, wanted: &Value) -> bool {
        let Value::Integer(wanted) = wanted else { return current == wanted };
        let current = number(current);
        let distance = i128::from(*wanted) - current;
        let is_multiple = distance == 0 || self.step > 0 && distance % i128::from(self.step) == 0;
        let may_overflow = i64::try_from(current + self.min).is_err()
            || i64::try_from(current + self.max).is_err();
        may_overflow || is_multiple && (self.min..=self.max).contains(&distance)
    }
}

/// The value as a number: 0 unless it is an integer.
fn number(value: &Value) -> i128 {
    i128::from(if let Value::Integer(number) = value { *number } else { 0 })
}

/// Prefix sums of additions, by invocation or completion time.
struct Sums(Vec<(u64, i128)>);

impl Sums {
    fn of(additions: impl Iterator<Item = (u64, i64)>) -> Self {
        let mut sums: Vec<_> = additions.map(|(time, delta)| (time, i128::from(delta))).collect();
        sums.sort_unstable();
        let mut sum = 0;
        for (_, delta) in &mut sums {
            sum += *delta;
            *delta = sum;
        }
        Self(sums)
    }

    fn before(&self, time: u64) -> i128 {
        let position = self.0.partition_point(|(other, _)| *other < time);
        position.checked_sub(1).map_or(0, |last| self.0[last].1)
    }
}

/// An operation on a counter.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CounterOp<'v> {
    Read(Option<&'v Value>),
    Write(&'v Value),
    Add(i64),
}

/// A read that no subset of the additions explains. Operations are indexes into the entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OutOfBounds {
    pub(crate) read: usize,
    pub(crate) bound: Bound,
    /// The writes that prove the bound.
    pub(crate) writes: Vec<usize>,
}

/// The bound that a read violates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bound {
    AtLeast(i128),
    AtMost(i128),
}

/// Finds a read that no subset of the additions explains. This applies only if all operations are
/// reads and additions, except for one write that precedes them all. `count` returns `None` for
/// other kinds of operations.
pub(crate) fn refute<'v, C>(
    entries: &[Entry<C>],
    count: impl Fn(&C) -> Option<CounterOp<'v>>,
) -> Option<OutOfBounds> {
    let count = |entry: &Entry<C>| count(&entry.call);
    let first = entries.iter().position(|entry| matches!(count(entry), Some(CounterOp::Write(_))));
    let begun = first.map(|first| &entries[first]);
    let is_later = |entry: &Entry<C>| begun.is_none_or(|first| first.completed < entry.invoked);
    let is_counted = |entry: &Entry<C>| {
        matches!(count(entry), Some(CounterOp::Read(_) | CounterOp::Add(_))) && is_later(entry)
    };
    if !entries.iter().enumerate().all(|(at, entry)| Some(at) == first || is_counted(entry)) {
        return None;
    }
    let start = match begun.and_then(count) {
        Some(CounterOp::Write(value)) => number(value),
        _ => 0,
    };
    let additions = || {
        entries.iter().enumerate().filter_map(|(at, entry)| match count(entry) {
            Some(CounterOp::Add(delta)) => Some((at, entry, delta)),
            _ => None,
        })
    };
    let total: i128 = additions().map(|(.., delta)| i128::from(delta).abs()).sum();
    if i64::try_from(start.abs() + total).is_err() {
        return None;
    }
    let of = |sign: i64| additions().filter(move |(.., delta)| delta.signum() == sign);
    let invoked = |sign| Sums::of(of(sign).map(|(_, entry, delta)| (entry.invoked, delta)));
    let completed = |sign| Sums::of(of(sign).map(|(_, entry, delta)| (entry.completed, delta)));
    let (up, down, surely_up, surely_down) = (invoked(1), invoked(-1), completed(1), completed(-1));
    entries.iter().enumerate().find_map(|(at, read)| {
        let Some(CounterOp::Read(Some(Value::Integer(value)))) = count(read) else { return None };
        let (value, by) = (i128::from(*value), read.completed.saturating_add(1));
        let min = start + down.before(by) + surely_up.before(read.invoked);
        let max = start + up.before(by) + surely_down.before(read.invoked);
        let (bound, sign, spare) = match value {
            _ if value < min => (Bound::AtLeast(min), 1, min - value - 1),
            _ if value > max => (Bound::AtMost(max), -1, value - max - 1),
            _ => return None,
        };
        let over = of(sign).filter(|(_, entry, _)| entry.completed < read.invoked);
        let over = needed(over.map(|(at, _, delta)| (at, delta)).collect(), spare);
        Some(OutOfBounds { read: at, bound, writes: first.into_iter().chain(over).collect() })
    })
}

/// Drops the smallest additions, up to a total of `spare`, and returns the rest.
fn needed(mut additions: Vec<(usize, i64)>, mut spare: i128) -> Vec<usize> {
    additions.sort_by_key(|(_, delta)| std::cmp::Reverse(delta.unsigned_abs()));
    let needed = additions.into_iter().rev().filter(|(_, delta)| {
        let delta = i128::from(delta.unsigned_abs());
        let may_miss = delta <= spare;
        spare -= if may_miss { delta } else { 0 };
        !may_miss
    });
    needed.map(|(at, _)| at).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn additions_lead_to_what_some_of_them_may_come_to() {
        let mut additions = Additions::default();
        [4, -2, 6].into_iter().for_each(|delta| additions.add(delta));
        let leads = |from: i64, to: i64| additions.may_lead(&from.into(), &to.into());
        assert!(leads(1, 1) && leads(1, 11) && leads(1, -1));
        assert!(!leads(1, 2), "all are even");
        assert!(!leads(1, 13) && !leads(1, -3), "that is too far");
        assert!(leads(i64::MAX, i64::MIN), "it may turn over");
        assert!(additions.may_lead(&Value::Null, &Value::Integer(4)), "null counts as 0");
        assert!(!additions.may_lead(&Value::Integer(4), &Value::Null));
    }
}
