//! All behaviour of old releases that their stored runs rely on.
//!
//! A failure replays only if each call gets the answer that it got then. So a correction that would
//! change stored runs adds a line here, keeps the old behaviour behind [`Quirks::has`], and adds a
//! case to `tests/programs/quirks` of `quorate-run`.

use serde::{Deserialize, Serialize};

// Beside each stands the field of `[schedule.machines]` that says that a plan is free of it. An old
// release cannot have written a field for what it did not know to be a quirk.
quirks! {
    /// Up to 0.4.0 machines had no `libvoidstar.so` and no `ANTITHESIS_STOP_FAULTS`.
    NoSdkFiles unless sdk_files,
    /// Each branch measured the lines of Java and Python, and those of vendored code too.
    UnsampledCoverage unless samples_coverage,
    /// Up to 0.4.0 readings of a clock let almost no time pass, and polling used no processor time.
    FreePolling unless polling_takes_time,
    /// Up to 0.4.0 there was no name server, and `/proc`, `/sys` and `/dev` had only a few files.
    BareMachines unless like_containers,
    /// Up to 0.5.0 a service that could not start was restarted until the timeout.
    EndlessRestartLoops unless ends_restart_loops,
    /// Up to 0.5.0 a container's process ids and network outlasted its restart, its names always
    /// resolved, and a group had no name.
    LastingNamespaces unless renews_containers,
    /// Up to 0.5.0 a health check belonged to the start period only if it also ended there.
    HealthChecksDatedByEnd unless dates_health_checks_by_start,
    /// Up to 0.5.0 there were no pseudo-terminals and no job control.
    NoTerminals unless has_terminals,
    /// Up to 0.5.0 files had no extended attributes.
    NoExtendedAttributes unless has_extended_attributes,
    /// Up to 0.5.0 the host decided addresses, the frames of signals, and the answers of calls about
    /// memory. It still does in the new plans of a host that lacks the means to hide it.
    VisibleHost unless hides_host,
}

macro_rules! quirks {
    ($($(#[$doc:meta])* $quirk:ident unless $field:ident,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Quirk {
            $($(#[$doc])* $quirk,)*
        }

        impl Quirk {
            /// Each with its field.
            pub const ALL: &[(Quirk, &str)] = &[$((Quirk::$quirk, stringify!($field))),*];
        }

        /// The quirks of one run.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        pub struct Quirks {
            $(#[serde(default, skip_serializing_if = "std::ops::Not::not")] $field: bool,)*
        }

        impl Quirks {
            pub fn of(quirks: &[Quirk]) -> Quirks {
                Quirks { $($field: !quirks.contains(&Quirk::$quirk),)* }
            }

            pub fn has(self, quirk: Quirk) -> bool {
                match quirk {
                    $(Quirk::$quirk => !self.$field,)*
                }
            }
        }
    };
}
use quirks;
