//! Former names of public items.

use crate::{EventLocation, History};

/// The former name of [`EventLocation`].
#[deprecated(note = "use `EventLocation`")]
pub type Place = EventLocation;

impl History {
    /// The former name of [`History::location`].
    #[deprecated(note = "use `location`")]
    #[must_use]
    pub fn place(&self, event: usize) -> Option<EventLocation> {
        self.location(event)
    }

    /// The former name of [`History::has_locations`].
    #[deprecated(note = "use `has_locations`")]
    #[must_use]
    pub const fn has_places(&self) -> bool {
        self.has_locations()
    }
}
