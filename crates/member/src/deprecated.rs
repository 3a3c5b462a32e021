//! The old names of public items.

use quorate_mvcc::Ttl;

use crate::config::Config;

impl Config {
    /// The old name of [`Config::min_lease_ttl`].
    #[deprecated(note = "use `min_lease_ttl`")]
    #[must_use]
    pub fn least_lease_ttl(&self) -> Ttl {
        self.min_lease_ttl()
    }
}
