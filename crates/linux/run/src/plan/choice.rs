//! The names of the things that differ between real runs of a program, and that a plan decides.

use std::fmt;

use quorate_base::spelling::with_underscores;
use quorate_linux::machine_settings::Stall;
use serde::{Deserialize, Deserializer, Serialize};

macro_rules! choices {
    ($($variant:ident $name:literal $meaning:literal,)*) => {
        /// One thing that differs between real runs.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[non_exhaustive]
        pub enum Choice {
            $(#[doc = $meaning] #[serde(rename = $name)] $variant,)*
        }

        impl Choice {
            /// In the order in which reports list them.
            pub const ALL: &[Choice] = &[$(Choice::$variant),*];

            /// Its name in JSON and in repro files. Flags, cluster files and reports have its `Display`.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Choice::$variant => $name,)*
                }
            }

            /// What it decides, as the object of a sentence.
            #[must_use]
            pub fn meaning(self) -> &'static str {
                match self {
                    $(Choice::$variant => $meaning,)*
                }
            }
        }
    };
}

choices! {
    TestOrder "test-order" "which tests run, and in which order",
    SideBySide "side-by-side" "which test programs run at the same time",
    Date "date" "the date",
    TimeOfDay "time-of-day" "the time of day",
    SecondPhase "second-phase" "when a new second begins",
    TimeZone "time-zone" "the time zone",
    ListingOrder "listing-order" "the order in which directories are listed",
    FileTick "file-tick" "how coarse the times of files are",
    FreePorts "free-ports" "which free port a socket gets",
    Processors "processors" "the number of processors",
    Speed "speed" "the speed of the machine",
    HashOrder "hash-order" "the order of Java's hash collections",
    Random "random" "random bytes, which also seed hash tables",
    ShortReads "short-reads" "how a connection's bytes are split into reads",
    LateTimers "late-timers" "how late timers fire",
    Stalls "stalls" "where a thread is held back, and for how long",
    ThreadOrder "thread-order" "the order in which threads and processes take turns",
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&standard_spelling(self.name()))
    }
}

/// The one spelling of a choice or a fault. A stall is both.
fn standard_spelling(name: &str) -> String {
    if name == Choice::Stalls.name() { Stall::KIND.to_owned() } else { with_underscores(name) }
}

/// Reads a list of choices and faults in any of their spellings.
pub(crate) fn read_names<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    Ok(Vec::<String>::deserialize(from)?.iter().map(|name| standard_spelling(name)).collect())
}
