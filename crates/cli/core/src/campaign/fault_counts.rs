//! Says which faults took effect in a campaign of `quorate run`, so that a user can judge how much
//! a pass is worth.

use std::collections::BTreeMap;

use quorate_base::counts::{count, plural};
use quorate_base::wrapping::wrapped;
use quorate_engine::Count;
use quorate_engine::campaign::Tally;

/// The counts, with each fault named as in a cluster file. JSON keeps the counters' own names.
pub(super) fn renamed(total: &Tally) -> BTreeMap<String, u64> {
    let counts = total.faults.iter().map(|(counter, times)| {
        let name = match kind_counted_by(counter) {
            Some(kind) => kind,
            // Its own name is that of a fault in a cluster file.
            None if counter == Count::Restart.name() => "node_started_again",
            None => counter,
        };
        (name.to_owned(), *times)
    });
    counts.collect()
}

/// The summary's lines about faults.
pub(super) fn lines(total: &Tally, width: usize) -> Vec<String> {
    let counts = total.faults.iter().filter(|(_, times)| **times > 0);
    let faults = counts.filter_map(|(counter, times)| Some((kind_counted_by(counter)?, *times)));
    let faults = BTreeMap::from_iter(faults).into_iter();
    // The `=` keeps a name and its number on one line.
    let entries = Vec::from_iter(faults.map(|(name, times)| format!("{name}={}", count(times))));
    let list = if entries.is_empty() { "none".to_owned() } else { entries.join(", ") };
    let lines = wrapped(&format!("took effect: {list}"), width);
    lines.iter().map(|line| line.replace('=', " ")).chain(lost_data(total)).collect()
}

/// The kind of fault that a counter counts, as a cluster file names it. `None` for an effect.
fn kind_counted_by(counter: &str) -> Option<&'static str> {
    let count = Count::ALL.iter().find(|it| it.is_kind_of_fault() && it.name() == counter)?;
    Some(match count {
        Count::Stop => "restart",
        Count::ConnectionReset => "reset",
        _ => count.name(),
    })
}

/// What the power losses discarded, if there were any.
fn lost_data(total: &Tally) -> Option<String> {
    let times = |counter: Count| total.faults.get(counter.name()).copied().unwrap_or(0);
    (times(Count::PowerLoss) > 0).then(|| match times(Count::UnsyncedWriteLost) {
        0 => "no power loss discarded any data".to_owned(),
        lost => format!("power losses discarded {}", plural(lost, "unsynced change")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines_of(counts: &[(&str, u64)]) -> Vec<String> {
        let mut total = Tally::default();
        total.faults.extend(counts.iter().map(|(name, times)| ((*name).to_owned(), *times)));
        lines(&total, 30)
    }

    #[test]
    fn faults_are_named_as_in_a_cluster_file_and_effects_are_left_out() {
        assert_eq!(lines_of(&[("crash", 0), ("stall", 9)]), ["took effect: none"]);
        let counts = [("crash", 4), ("restart", 6), ("stop", 2)];
        assert_eq!(lines_of(&counts), ["took effect: crash 4,", "restart 2"]);
    }

    #[test]
    fn power_losses_say_whether_they_discarded_data() {
        assert_eq!(lines_of(&[("power_loss", 9)])[1], "no power loss discarded any data");
        let counts = [("power_loss", 9), ("unsynced_write_lost", 2)];
        assert_eq!(lines_of(&counts)[1], "power losses discarded 2 unsynced changes");
    }
}
