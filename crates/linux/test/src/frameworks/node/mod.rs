//! Jest, Vitest and Mocha. One adapter serves all three, and `preload.cjs` is its entry.
//!
//! It gets into Node through `NODE_OPTIONS`, and removes itself from that variable before the test
//! files load. Each run gets new values from `Math.random` and `crypto`. With several files, Jest
//! and Vitest import each again in every run, so that their order can vary.
//!
//! # Limits
//!
//! - What Mocha's files, or a single file of Jest or Vitest, draw during their import differs only
//!   between new starts. So do keys that `crypto` generates asynchronously.
//! - A Jest test's file is found by its titles. If they are computed, as with `it.each`, a run of
//!   that test still imports all files.
//! - With colors, Vitest prints a project's name in another form than the adapter reports, so a
//!   failure in a named project may not name the other test. `--env NO_COLOR=1` avoids that.
//! - Vitest's concurrent tests keep their order in a block that also has other tests, since a new
//!   order would change which of them overlap.

use quorate_linux::NODE_PRELOAD_FILE;
use quorate_run_core::plan::test_control::Adapter;

use super::Framework;

pub(super) const FRAMEWORK: Framework =
    Framework { name: "node", programs: &["jest", "vitest", "mocha", "_mocha"], adapter };

/// Compilers, coverage tools and our own reports take what lies in `node_modules` for a library.
const PACKAGE_FOLDER: &str = "node_modules/quorate";
const SOURCES: [(&str, &str); 9] = [
    ("jest_files.cjs", include_str!("jest_files.cjs")),
    ("jest_tests.cjs", include_str!("jest_tests.cjs")),
    ("mocha.cjs", include_str!("mocha.cjs")),
    ("ordering.cjs", include_str!("ordering.cjs")),
    ("patching.cjs", include_str!("patching.cjs")),
    ("preload.cjs", include_str!("preload.cjs")),
    ("protocol.cjs", include_str!("protocol.cjs")),
    ("random.cjs", include_str!("random.cjs")),
    ("vitest.cjs", include_str!("vitest.cjs")),
];

fn adapter() -> Adapter {
    let option = format!("--require={NODE_PRELOAD_FILE}");
    let mut adapter = Adapter::default().appending("NODE_OPTIONS", " ", &option);
    for (name, source) in SOURCES {
        adapter = adapter.with_file(&format!("{PACKAGE_FOLDER}/{name}"), source);
    }
    adapter
}
