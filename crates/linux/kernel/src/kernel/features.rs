//! Collects what a run does that the search may find rare. Collecting never changes the run.

use std::hash::{Hash, Hasher as _};
use std::path::Path;
use std::sync::Arc;

use quorate_coverage::{BranchPoint, Feature, FeatureKind, MAX_VALUES};
use quorate_world::{DigestHasher, Nanos, NodeId, Stream, WorldTime};

use super::start_log::{StartEntry, StartStep};
use super::world::World;
use crate::fault_points::FileOperation;
use crate::request_points::RequestPoint;

/// The shape of a line is that of its first words, and its first numbers are values.
const SHAPE_WORDS: usize = 16;
const SHAPE_NUMBERS: usize = 4;
/// The words at a file's start, and at the start of any other write, are values. There a program
/// mostly has its state, and the types of its records.
const HEADER_BYTES: u64 = 256;
const RECORD_BYTES: usize = 16;
const WORD_BYTES: usize = 4;
/// Features that lie closer together share a branch point.
const BRANCH_GRID_NANOS: u64 = 100_000;

pub fn name_of(value: impl Hash) -> u64 {
    let mut hasher = DigestHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Three classes for each power of two.
pub fn magnitude(number: u64) -> u32 {
    u128::from(number).saturating_pow(3).checked_ilog2().map_or(0, |it| it + 1)
}

/// A text without its numbers and ids.
fn shape_of(text: &str) -> u64 {
    let is_word = |word: &&str| {
        let is_id = word.len() > 3 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
        word.len() > 1 && !is_id && !word.contains(char::is_numeric)
    };
    let words = text.split(|it: char| !it.is_alphanumeric()).filter(is_word);
    words.take(SHAPE_WORDS).fold(0, |shape, word| name_of((shape, word)))
}

impl World {
    pub fn note_feature(&mut self, kind: FeatureKind, name: u64, value: u8) {
        let features = &mut self.features;
        let mut feature = Feature::new(kind, name, value, None);
        if !features.is_on
            || features.seen.contains(&feature.id)
            || features.seen.range(feature.id & !0xff..=feature.id | 0xff).count() > MAX_VALUES
        {
            return;
        }
        // A fork at this point has to come after the step that is under way.
        let after =
            |began| (self.now.since(began).as_nanos() / BRANCH_GRID_NANOS + 1) * BRANCH_GRID_NANOS;
        let at = Nanos::from_nanos(features.faults_began.map_or(0, after));
        feature.moment = (!features.is_healed).then_some(BranchPoint { at, step: self.steps });
        features.seen.insert(feature.id);
        features.found.push(feature);
    }

    /// Notes a feature by itself, and with each kind of fault that is in force.
    pub fn note_with_faults(&mut self, kind: FeatureKind, name: u64) {
        self.note_feature(kind, name, 0);
        for fault in Vec::from_iter(self.faults.active().map(|fault| fault.kind())) {
            self.note_feature(kind, name_of((name, fault)), 0);
        }
    }

    /// Notes the shape of a text, and its small numbers. Those within times and addresses are none.
    pub fn note_text(&mut self, kind: FeatureKind, text: &str) {
        if !self.features.is_on {
            return;
        }
        let shape = name_of((kind as u8, shape_of(text)));
        self.note_with_faults(kind, shape);
        let words = text.split(|it: char| it.is_whitespace() || "=,;\"'()[]{}".contains(it));
        let numbers = words.filter_map(|word| word.trim_matches([':', '.']).parse::<u64>().ok());
        for (position, number) in numbers.take(SHAPE_NUMBERS).enumerate() {
            self.note_feature(kind, name_of((shape, position)), number.min(255) as u8);
        }
    }

    /// Notes an operation at which a fork could have a fault.
    pub(in crate::kernel) fn note_point(&mut self, operation: &FileOperation) {
        if !self.file_operations.spared.contains(&operation.node)
            && let Some(repeat) = self.draw_repeat()
        {
            let kept = self.features.passed_points.entry(operation.point()).or_insert(repeat);
            *kept = repeat.min(*kept);
        }
    }

    /// The same for a step of a request.
    pub(in crate::kernel) fn note_request_point(&mut self, point: &RequestPoint) {
        if !self.requests.are_spared
            && let Some(repeat) = self.draw_repeat()
        {
            let kept = self.features.passed_requests.entry(point.clone()).or_insert(repeat);
            *kept = repeat.min(*kept);
        }
    }

    /// The present moment with a lot, if points are collected now. Of the repeats of one point, that
    /// with the lowest lot stays, so each is equally likely.
    fn draw_repeat(&self) -> Option<(u64, BranchPoint)> {
        let features = &self.features;
        let began = features.faults_began.filter(|_| features.has_points && !features.is_healed)?;
        let lot = Stream::new(self.config.seed, "fault point", self.steps, self.now.as_nanos())
            .next_u64();
        Some((lot, BranchPoint { at: self.now.since(began), step: self.steps }))
    }

    /// Logs a step of a machine's start, if a trigger would count it.
    pub fn note_start_step(&mut self, node: NodeId, step: impl FnOnce() -> StartStep) {
        if self.start_log.nodes.contains(&node) && !self.file_operations.spared.contains(&node) {
            let at = BranchPoint { at: self.now.since(WorldTime::ZERO), step: self.steps };
            self.start_log.entries.push(Arc::new(StartEntry { node, at, step: step() }));
        }
    }

    /// Notes that a name was made, moved or removed.
    pub(in crate::kernel) fn note_name(&mut self, action: &str, path: &str) {
        if self.features.is_on {
            let text = format!("{action} {}", path.replace(['/', '.', '-', '_'], " "));
            self.note_text(FeatureKind::Files, &text);
        }
    }

    pub(in crate::kernel) fn note_write(&mut self, path: &Path, offset: u64, bytes: &[u8]) {
        let file = shape_of(&path.to_string_lossy());
        let size = magnitude(offset + bytes.len() as u64) / 6;
        self.note_feature(FeatureKind::Files, name_of((file, "size", size)), 0);
        let (first, count) = match HEADER_BYTES.checked_sub(offset) {
            Some(left @ 1..) => (offset, left as usize),
            _ => (HEADER_BYTES, RECORD_BYTES),
        };
        // The upper bytes of a counter would each look like a state.
        let bytes = &bytes[..count.min(bytes.len())];
        for (position, word) in (first..).step_by(WORD_BYTES).zip(bytes.chunks(WORD_BYTES)) {
            self.note_feature(FeatureKind::Files, name_of((file, position)), name_of(word) as u8);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_features(world: &mut World, line: &str) -> usize {
        world.features.is_on = true;
        world.note_text(FeatureKind::Output, line);
        std::mem::take(&mut world.features.found).len()
    }

    #[test]
    fn a_line_is_new_by_its_words_and_small_numbers_but_not_by_times_or_ids() {
        let world = &mut World::for_tests();
        assert_eq!(new_features(world, "10:00:01.5 member 8e9e05c5 leads in term 2"), 2);
        assert_eq!(new_features(world, "10:00:07.1 member deadbeef leads in term 2"), 0);
        assert_eq!(new_features(world, "10:00:08.2 member 8e9e05c5 leads in term 3"), 1);
        assert_eq!(new_features(world, "10:00:09.3 member 8e9e05c5 resigns"), 1);
    }

    #[test]
    fn a_counter_soon_gives_no_more_features() {
        let world = &mut World::for_tests();
        let all: usize = (0..200).map(|it| new_features(world, &format!("entry {it}"))).sum();
        assert_eq!(all, 1 + MAX_VALUES + 1);
    }
}
