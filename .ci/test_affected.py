"""What `.ci/run changed` selects for some changes of this repository."""

from pathlib import Path

import pytest
from affected import CRATES_OF_MODULES, Selection, cli_modules, matches, select


def selected(path: str) -> Selection:
    selection = select([Path(path)])
    assert selection
    return selection


def test_a_line_of_raft_reaches_the_store_and_no_test_of_programs() -> None:
    found = selected("crates/store/raft/src/raft.rs")
    assert {"quorate", "quorate-raft", "quorate-server", "cli::serve", "cli::run_programs"} <= found.tests
    assert "xtask" in found.tests
    assert {"sim", "madsim"} <= found.steps
    assert not {"quorate-run", "quorate-wal", "cli::crash"} & found.tests
    assert Path("docs/tutorials/fuzz-the-store.md") in found.pages
    assert Path("docs/tutorials/lost-file.md") not in found.pages


def test_a_nested_crate_is_not_taken_for_the_one_around_it() -> None:
    found = selected("crates/linux/crash/src/check/backups.rs")
    assert {"quorate-run-crash", "cli::crash"} <= found.tests
    assert not {"quorate-run-core", "quorate", "cli::test_command"} & found.tests
    assert Path("docs/guides/crash.md") in found.pages


def test_drills_reach_the_tests_that_use_them_but_not_the_server() -> None:
    found = selected("crates/sim/drills/raft/src/lib.rs")
    assert "quorate-raft" in found.tests
    assert "quorate-server" not in found.tests
    assert "madsim" not in found.steps


def test_a_page_reaches_itself_and_its_readers() -> None:
    found = selected("docs/guides/gdb.md")
    assert found.pages == {Path("docs/guides/gdb.md")}
    assert not {"clippy", "docs", "sim"} & found.steps
    assert "cli::documented_formats" in selected("docs/formats.md").tests
    assert "quorate-run-core" in selected("docs/reference/cluster-file.md").tests
    assert "quorate-sim" in selected("docs/reference/scenario.md").tests
    assert Path("README.md") in selected("docs/tutorials/fuzz-the-store.md").pages


def test_a_helper_of_tests_reaches_its_users() -> None:
    assert selected("crates/store/raft/tests/rules/drills.rs").tests == {"quorate-raft"}
    assert "quorate-member" in selected("crates/store/wal/testdata/etcd-3.4/a.wal").tests
    assert "cli::crash" in selected("crates/cli/tests/cli/gdb.rs").tests


@pytest.mark.parametrize(
    "path", ["new", "Cargo.lock", "crates/store/raft/Cargo.toml", "crates/gone/src/lib.rs", ".ci/run"]
)
def test_an_unknown_path_selects_everything(path: str) -> None:
    assert select([Path("README.md"), Path(path)]) is None


def test_the_table_has_no_module_that_is_gone() -> None:
    modules = cli_modules()
    for pattern in " ".join(CRATES_OF_MODULES).split():
        assert any(matches(module, pattern) for module in modules), pattern
