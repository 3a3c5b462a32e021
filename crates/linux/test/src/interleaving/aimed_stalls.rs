//! Finds the places of another build that are most like one at which a stored failure has stalled.

use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::machine_settings::Stall;
use quorate_linux::places::{Place, SourceLine};

use super::profile::{Profile, are_at_readings};

/// A fix may rename a function or move a line, so the likeliest place is not enough.
const MAX_PLACES: usize = 12;

impl Profile {
    /// Stalls without a length, with the likeliest first. `step` is the line that was late.
    pub(crate) fn stalls_like(
        &self,
        stored: Option<&Stall>,
        step: Option<&SourceLine>,
    ) -> Vec<Stall> {
        let was_at_reading = stored.is_some_and(|it| are_at_readings(std::slice::from_ref(it)));
        let readings = self.readings.iter().filter(|_| was_at_reading);
        let ids = readings.chain(self.by_class.values().flatten());
        let mut places = Vec::from_iter(ids.map(|id| &self.places[id].place));
        places.sort_by_cached_key(|place| distance(place, stored, step));
        let skips = stored.map_or(0, |it| it.skips);
        let likeliest = places.into_iter().take(MAX_PLACES);
        let mut stalls =
            Vec::from_iter(likeliest.flat_map(|it| [stall_at(it, skips), stall_at(it, 0)]));
        stalls.dedup();
        stalls
    }
}

fn distance(place: &Place, stored: Option<&Stall>, step: Option<&SourceLine>) -> (bool, bool, u32) {
    let source = place.source();
    // An interpreter is not built anew, and keeps its offsets.
    let is_same_call = stored.is_some_and(|it| {
        it.call.is_some() && it.call.as_deref() == place.call && it.offset == place.number
    });
    let functions = [stored.map(|it| &it.function), step.map(|it| &it.function)];
    let is_same_function = source.function.is_some() && functions.contains(&Some(&source.function));
    let lines = step.filter(|it| it.path == source.path).and_then(|it| it.line.zip(source.line));
    (!is_same_call, !is_same_function, lines.map_or(u32::MAX, |(old, new)| old.abs_diff(new)))
}

fn stall_at(place: &Place, skips: u32) -> Stall {
    let source = place.source();
    Stall {
        from: WorldTime::ZERO,
        node: NodeId(0),
        program: place.file.name().to_owned(),
        offset: place.number,
        call: place.call.map(str::to_owned),
        before: true,
        skips,
        lasts: Nanos::ZERO,
        yields: false,
        hands_over: false,
        place: source.to_string(),
        function: source.function,
    }
}
