//! The test frameworks whose tests a plan can select and order.
//!
//! Most get an adapter, which talks through the two files of `lifecycle/adapter_files.rs`. Variables
//! switch it on, so it works below any wrapper. Go and Rust have flags instead: see [`Harness`].
//!
//! With flags, each order is a new start. The other frameworks take seconds to start, so their
//! adapter reads the order just before the first test, and runs with different orders share one
//! checkpoint. libtest's shuffle is unstable, so its binary sees a variable `RUSTC_BOOTSTRAP`, with
//! a value that does not affect a compiler which a test starts.
//!
//! A plan holds copies of its adapters, and so replays after a release has changed them. The
//! profile's first run decides which it needs. If that run uses none, or cannot run with them, the
//! campaign goes on without.

mod junit;
mod node;
mod pytest;

use quorate_run_core::plan::test_control::{Adapter, TestControl};
use quorate_run_core::plan::test_harness::Harness;

pub(crate) const JUNIT: &str = junit::FRAMEWORK.name;

#[rustfmt::skip]
const FRAMEWORKS: &[Framework] = &[
    node::FRAMEWORK,
    pytest::FRAMEWORK,
    junit::FRAMEWORK,
];

struct Framework {
    /// The machine has its adapter's files in `/quorate/adapters/NAME`.
    name: &'static str,
    /// A command with one of these words is expected to use it. A wrong guess costs one more start.
    programs: &'static [&'static str],
    adapter: fn() -> Adapter,
}

/// What the first run of a command gets: the adapters that it names, or else all. That run shows
/// which of them the later ones need.
pub(super) fn first_guess(
    command: &str,
    harness: Option<Harness>,
    has_launcher: bool,
) -> TestControl {
    if harness.is_some() {
        return TestControl { harness, ..TestControl::default() };
    }
    let words = Vec::from_iter(command.split(|it: char| !it.is_alphanumeric() && it != '_'));
    let is_named = |framework: &Framework| framework.programs.iter().any(|it| words.contains(it));
    let names_any = FRAMEWORKS.iter().any(is_named);
    let offered = FRAMEWORKS.iter().filter(|it| !names_any || is_named(it));
    TestControl {
        awaits_first_test: names_any,
        // An interpreter reads the clock long before its imports, which runs should share.
        awaits_reading: !has_launcher && !names_any,
        adapters: offered.map(|it| (it.name.to_owned(), (it.adapter)())).collect(),
        ..TestControl::default()
    }
}

pub(super) fn adapters() -> Vec<Adapter> {
    FRAMEWORKS.iter().map(|it| (it.adapter)()).collect()
}
