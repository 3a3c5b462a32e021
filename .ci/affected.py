"""affected.py COMMIT: says what the changes since a commit can affect, committed or not.

It prints three lines: the steps of the gate, the arguments of run_tests.py, and the pages of the manual. It prints
nothing if it does not know some path, and then everything has to run.
"""

import re
import sys
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path

from workspace import ROOT, Crate, output_of, read_crates

CLI = "quorate-cli"
CLI_TESTS = Path("crates/cli/tests/cli")
CRASH = {"quorate-run-crash"}
TEST = {"quorate-run-test"}
RUN = {"quorate-run-core"}
STORE = {"quorate-cli-sim", "quorate-server", "quorate-record"}
CHECK: set[str] = set()

# The whole program depends on every crate, so its tests and the manual are chosen by the commands that they use.
# These are the crates behind them, beside `cli/core`. A module that is not listed depends on all.
CRATES_OF_MODULES = {
    "crash": CRASH | TEST,
    "test_* hash_order gdb hosts pack shared_shards slurm_and_kubernetes": TEST,
    "call_table compose_builds deciding_writes diverging_replay job_processes known_failures maelstrom": RUN,
    "run_folders run_user_files strace twin upgrades": RUN,
    "campaign_resume_and_merge inspect_store json_logs model old_data_directory operators_guide record": STORE,
    "restore_and_migrate serve serve_deployments sim_replay_and_shrink store_remedies validate_trace wal": STORE,
    "check check_* convert_history generate_history porcupine": CHECK,
}
# `replay` and its like only work on what another command of the page has written.
CRATES_OF_COMMANDS = {
    "crash": CRASH,
    "test": TEST,
    "run maelstrom doctor pack": RUN,
    "check convert generate verify view replay shrink": CHECK,
    "sim model trace serve record wal store": STORE,
}
COMMAND = re.compile(r"(?:\bquorate\}?|cargo run\b[^\n]*? --) +([\w-]+)")
BLOCK_OR_DIRECTIVE = re.compile(r"^```(\w*)(.*?)^```|<!-- test:(.*?)-->", re.MULTILINE | re.DOTALL)


@dataclass
class Selection:
    # These take seconds, and any file can be the target of a link or have a banned name.
    steps: set[str] = field(default_factory=lambda: {"book", "repository"})
    tests: set[str] = field(default_factory=set)
    pages: set[Path] = field(default_factory=set)


def select(paths: list[Path]) -> Selection | None:
    crates = read_crates()
    selection = Selection()
    changed = set()
    for path in paths:
        crate = crate_of(path, crates)
        is_in_crate = path.parts[0] == "crates" and crate.folder != Path()
        if path.suffix == ".md" and not is_in_crate:
            add_readers(path, crates, selection)
        elif path.name == "Cargo.toml" or not (is_in_crate or is_workspace_rust(path)):
            # A manifest can change the features of any crate.
            print(f"{path} may affect anything", file=sys.stderr)
            return None
        elif path.relative_to(crate.folder).parts[0] == "tests":
            # Not `testdata`, which the tests of other crates read too.
            add_tests_in(path, crate, selection)
        else:
            changed.add(crate.name)
        if path.suffix != ".md":
            selection.steps |= {"fmt", "clippy"} if path.suffix == ".rs" else {"scripts"}
        # A page may quote any file, or take over the files of another page.
        selection.pages |= {page for page in followed_pages() if page == path or path.name in tested_text(page)}
    add_dependents(changed, crates, selection)
    if selection.pages:
        selection.steps.add("manual")
        selection.tests.add("cli::manual")
    if "quorate-server" in selection.tests:
        # Its campaign is a test of that crate.
        selection.steps.add("madsim")
    if selection.tests:
        selection.steps.add("test")
    return selection


def crate_of(path: Path, crates: list[Crate]) -> Crate:
    return max((crate for crate in crates if crate.folder in path.parents), key=lambda crate: len(crate.folder.parts))


def is_workspace_rust(path: Path) -> bool:
    """Outside `crates`, where some folders have workspaces or programs of their own."""
    is_benchmark = path.parent == Path("benches") and path.suffix == ".rs"
    return is_benchmark or matches(str(path), "tests/fuzz.rs tests/simulator/* xtask/src/*.rs xtask/tests/*.rs")


def add_dependents(changed: set[str], crates: list[Crate], selection: Selection) -> None:
    affected = set(changed)
    while more := {crate.name for crate in crates if crate.dependencies & affected} - affected:
        affected |= more
    selection.tests |= affected | {crate.name for crate in crates if crate.dev_dependencies & affected}
    if affected:
        selection.steps.add("docs")
        # Its tests apply the canaries' patches, which quote the code.
        selection.tests.add("xtask")
    if "quorate-launcher" in affected:
        selection.steps.add("sim")
    if "quorate-testing" in affected:
        # That step runs its example.
        selection.steps.add("scripts")
    is_in_all_commands = CLI in changed or bool(affected & {"quorate-cli-core", "quorate-testing"})

    def reaches(name: str, table: dict[str, set[str]]) -> bool:
        needed = next((needed for patterns, needed in table.items() if matches(name, patterns)), {CLI})
        return is_in_all_commands or bool(needed & affected)

    selection.tests |= {f"cli::{module}" for module in cli_modules() if reaches(module, CRATES_OF_MODULES)}
    for page in followed_pages():
        # Without any command that is seen, a script of the page may use any.
        if any(reaches(command, CRATES_OF_COMMANDS) for command in COMMAND.findall(tested_text(page)) or [""]):
            selection.pages.add(page)


def add_tests_in(path: Path, crate: Crate, selection: Selection) -> None:
    if CLI_TESTS not in path.parents:
        selection.tests.add(crate.name)
        return
    own = path.relative_to(CLI_TESTS).parts[0].split(".")[0]
    all_modules = cli_modules()
    modules = {own} if own in all_modules else set(all_modules)
    # Modules import each other's helpers, and a transcript is printed without an import.
    while more := {name for name, words in all_modules.items() if words & modules} - modules:
        modules |= more
    selection.tests |= {f"cli::{module}" for module in (all_modules if own == "transcript" else modules)}
    if "manual" in modules:
        selection.pages |= followed_pages()


def add_readers(page: Path, crates: list[Crate], selection: Selection) -> None:
    """Adds the tests whose strings name a page, or the folder that it is in."""
    if page.name == "missing-fsync.md":
        # That step lints the tutorial's programs.
        selection.steps.add("scripts")
    by_folder = rf'|"{re.escape(str(page.parent))}(/?"|/\{{)' if page.parent != Path() else ""
    mention = re.compile(rf'{re.escape(page.name)}"|assert_page\(\s*"{re.escape(page.stem)}"{by_folder}')
    for source in map(Path, output_of("git", "ls-files", "*.rs").splitlines()):
        if not (ROOT / source).exists() or not mention.search((ROOT / source).read_text()):
            continue
        if CLI_TESTS in source.parents:
            selection.tests.add("cli::" + source.relative_to(CLI_TESTS).parts[0].removesuffix(".rs"))
        else:
            selection.tests.add(crate_of(source, crates).name)


def cli_modules() -> dict[str, set[str]]:
    """Each with the words that follow `crate::` or `super::` in it, which include the modules that it uses."""
    modules = {}
    for name in re.findall(r"^mod (\w+);", (ROOT / CLI_TESTS / "main.rs").read_text(), re.MULTILINE):
        files = [*(ROOT / CLI_TESTS).glob(f"{name}.rs"), *(ROOT / CLI_TESTS / name).rglob("*.rs")]
        paths = re.findall(r"(?:crate|super)::(\w+|\{.*?\})", "".join(map(Path.read_text, files)), re.DOTALL)
        modules[name] = set(re.findall(r"\w+", " ".join(paths)))
    return modules


def followed_pages() -> set[Path]:
    entries = [ROOT / line for line in (ROOT / CLI_TESTS / "manual/pages.txt").read_text().split()]
    return {page.relative_to(ROOT) for entry in entries for page in [entry, *entry.glob("*.md")] if page.is_file()}


def tested_text(page: Path) -> str:
    """A page's commands, files and directives, without its prose and the output that it shows."""
    parts = BLOCK_OR_DIRECTIVE.findall((ROOT / page).read_text())
    return "\n".join(block + directive for language, block, directive in parts if language != "text")


def matches(name: str, patterns: str) -> bool:
    return any(fnmatch(name, pattern) for pattern in patterns.split())


if __name__ == "__main__":
    # A renamed file counts in its old place too.
    names = output_of("git", "diff", "-z", "--name-only", "--no-renames", sys.argv[1], "--")
    names += output_of("git", "ls-files", "-z", "--others", "--exclude-standard")
    if found := select([Path(name) for name in names.split("\0") if name]):
        for line in (found.steps, found.tests, found.pages):
            print(*sorted(map(str, line)))
