//! Varies each member's buffers, queues and background work. Like the [step
//! limit](super::work_per_step) they follow from the seed, so a change needs a new format.

use quorate_engine::quantity::Within;
use quorate_engine::{Nanos, NodeId, Stream};
use quorate_member::Config;

use super::{FORMAT_WITHOUT_HOLDS, FORMAT_WITHOUT_STEPS, LimitsPlan, Schedule};

/// The share of runs with tuned members, and the share of such a member's settings that vary.
const TUNED_SHARE: u32 = 500_000;
const DRAWN_SHARE: u32 = 500_000;
const BACKGROUND_DELAY: Within<Nanos> = Within::new(Nanos::from_millis(5), Nanos::from_millis(160));

impl Schedule {
    /// Whether members have settings of their own.
    pub(crate) fn is_tuned(&self) -> bool {
        self.format > FORMAT_WITHOUT_STEPS && self.tuning_stream(0, NodeId(0)).chance(TUNED_SHARE)
    }

    /// Draws each size independently over orders of magnitude, so that any buffer may fill first.
    pub(crate) fn tune(&self, node: NodeId, damages_disks: bool, config: &mut Config) {
        self.draw_sizes(node, config);
        // A run's few keys would always be in memory, where rot cannot reach them.
        let may_be_cold = self.format > FORMAT_WITHOUT_HOLDS && damages_disks;
        if may_be_cold && self.tuning_stream(3, node).chance(DRAWN_SHARE) {
            (config.store.cache_bytes, config.store.flush_bytes) = (0, 64);
        }
    }

    fn draw_sizes(&self, node: NodeId, config: &mut Config) {
        if !self.is_tuned() {
            return;
        }
        let mut stream = self.tuning_stream(1, node);
        let mut draw = |usual: u32, min: u32, max: u32| {
            let drawn = Within::new(min, max.max(min)).draw_magnitude(&mut stream);
            if stream.chance(DRAWN_SHARE) { drawn } else { usual }
        };
        let Config { store, watches, .. } = config;
        store.flush_bytes = draw(store.flush_bytes, store.flush_bytes / 4, store.segment_bytes * 2);
        store.cache_bytes = draw(store.cache_bytes as u32, 512, 32 << 10) as usize;
        watches.response_bytes = draw(watches.response_bytes as u32, 64, 4 << 10) as usize;
        watches.let_in_at_once = draw(watches.let_in_at_once as u32, 2, 8) as usize;

        // These set the pace of work that has to end within the run, so they shrink only a little.
        let mut pace = |usual: u32, min: u32| draw(usual, min.max(usual / 4), usual * 8);
        store.changes_a_step = pace(store.changes_a_step as u32, 16) as usize;
        watches.read_bytes = pace(watches.read_bytes as u32, 256).into();
        watches.gathered_events = pace(watches.gathered_events as u32, 1) as usize;
        config.chunk_bytes = pace(config.chunk_bytes, 256);
        config.snapshot_bytes /= u64::from(draw(1, 2, 8));

        // Only a schedule with limits of its own lets members refuse requests as too many.
        if self.cluster.limits != LimitsPlan::default() {
            config.max_waiting_requests = draw(config.max_waiting_requests as u32, 4, 12) as usize;
            config.max_unwritten_bytes =
                draw(config.max_unwritten_bytes as u32, 256, 4 << 10).into();
        }
    }

    /// The extra delay of compaction, hash and watch steps during faults, so that the next request
    /// or fault finds that work half done.
    pub(crate) fn background_delay(&self, node: NodeId) -> Nanos {
        let mut stream = self.tuning_stream(2, node);
        let is_late = self.is_tuned() && stream.chance(DRAWN_SHARE);
        if is_late { BACKGROUND_DELAY.draw_magnitude(&mut stream) } else { Nanos::ZERO }
    }

    fn tuning_stream(&self, purpose: u64, node: NodeId) -> Stream {
        Stream::new(self.settings_seed(), "generate/tuning", purpose, node.0.into())
    }
}

#[cfg(test)]
mod tests {
    use quorate_engine::Seed;

    use super::*;
    use crate::nodes::member_settings::config;
    use crate::schedule::fixture::three_members;

    /// The settings of two members under each of many seeds.
    fn configs(format: u32, limits: LimitsPlan) -> Vec<[Config; 2]> {
        let mut schedule = three_members();
        (schedule.format, schedule.cluster.limits) = (format, limits);
        let of_seed = |seed| {
            schedule.seed = Seed(seed);
            [0, 1].map(|node| config(&schedule, NodeId(node), true, 0))
        };
        (0..100).map(of_seed).collect()
    }

    #[test]
    fn members_differ_from_format_3_on() {
        let differ = |[one, other]: &[Config; 2]| one.store != other.store;
        assert!(configs(3, LimitsPlan::default()).iter().any(differ));
        assert!(!configs(2, LimitsPlan::default()).iter().any(differ));
    }

    #[test]
    fn queues_are_short_only_in_schedules_with_limits() {
        let is_short = |[one, _]: &[Config; 2]| one.max_waiting_requests < 100;
        let limits = LimitsPlan { inflight_messages: 2, ..LimitsPlan::default() };
        assert!(configs(3, limits).iter().any(is_short));
        assert!(!configs(3, LimitsPlan::default()).iter().any(is_short));
    }
}
