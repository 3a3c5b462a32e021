//! The table `[callers]` of a scenario.

use crate::engine::Nanos;
use crate::engine::quantity::{Choices, Ppm, Within, single};
use crate::scenario::table_macro::{ms, table};
use crate::schedule::Asks;

table! {
    /// `[callers]`
    CallersSpec {
        /// The number of these clients.
        ///
        /// Default: `"1..3"`.
        count: Within<u32> = Within::new(1, 3),
        /// What they ask for.
        ///
        /// Default: `["status", "status", "backup", "backup", "members", "defragment", "leader", "login", "list", "list"]`.
        asks: Choices<Asks> = {
            use Asks::*;
            Choices::new(vec![Status, Status, Backup, Backup, Members, Defragment, Leader, Login, List, List])
        },
        /// The pause between two calls.
        ///
        /// Default: `"5ms..250ms"`.
        think: Within<Nanos> = Within::new(ms(5), ms(250)),
        /// The share of callers that call each member as soon as it has started.
        ///
        /// Default: `"75%"`.
        reconnect: Ppm = Ppm(750_000) => "single",
        /// The share of runs in which members have memory for only a few answers, and room for only a
        /// few logins.
        ///
        /// Default: `"50%"`.
        tiny_budgets: Ppm = Ppm(500_000) => "single",
    }
}
