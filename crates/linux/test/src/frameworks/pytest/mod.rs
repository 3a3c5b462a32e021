//! pytest, which finds its adapter as it finds any installed plugin.
//!
//! `PYTEST_PLUGINS` would make it fail wherever a script sets its own `PYTHONPATH`. The folder's name
//! tells the hooks that the plugin is a tool, and no code of the project.
//!
//! Most runs share the imports of an earlier run. So before the first test the plugin reseeds
//! `random` and numpy's global generator, unless the project has seeded them. Hash seeds, the seed
//! of pytest-randomly, and generators that a module creates differ only between new starts.

use quorate_run_core::plan::test_control::Adapter;

use super::Framework;

const METADATA: &str = "Metadata-Version: 2.1\nName: pytest-quorate\nVersion: 1\n";
const ENTRY_POINTS: &str = "[pytest11]\nquorate = pytest_quorate\n";

pub(super) const FRAMEWORK: Framework =
    Framework { name: "pytest", programs: &["pytest"], adapter };

fn adapter() -> Adapter {
    Adapter::default()
        .with_file("site-packages/pytest_quorate.py", include_str!("pytest_quorate.py"))
        .with_file("site-packages/pytest_quorate-1.dist-info/METADATA", METADATA)
        .with_file("site-packages/pytest_quorate-1.dist-info/entry_points.txt", ENTRY_POINTS)
        .appending("PYTHONPATH", ":", "/quorate/adapters/pytest/site-packages")
}
