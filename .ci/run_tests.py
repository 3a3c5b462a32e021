"""run_tests.py [CRATE | cli::MODULE]…: runs the workspace's test programs side by side, by default all.

Cargo runs one program after the other, and cores idle while its tests wait. nextest would give each test a process,
but ours share compiled helpers and parsed binaries within one, and it would hide their lines of `NOT RUN`.
"""

import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path

from workspace import ROOT, output_of, read_crates

# Each has a thread for each core already. Two leave almost no core idle, and real servers have timeouts to meet.
PROGRAMS_AT_ONCE = 2
# Each of these is a third of all. They begin first, so that neither is left alone at the end.
LONGEST = ("quorate-cli cli", "quorate-run programs")
CARGO_TEST = ["cargo", "test", "--locked"]


@dataclass
class Job:
    name: str
    command: list[str]
    folder: Path = ROOT


@dataclass
class Result:
    name: str
    has_passed: bool
    output: str
    seconds: float


def main(selected: list[str]) -> int:
    jobs = sorted(find_jobs(selected), key=lambda job: job.name not in LONGEST)
    failed = []
    with ThreadPoolExecutor(PROGRAMS_AT_ONCE) as pool:
        try:
            for future in as_completed([pool.submit(run, job) for job in jobs]):
                result = future.result()
                print(f"-- {result.name}: {result.seconds:.0f} s\n{result.output}", flush=True)
                if not result.has_passed:
                    failed.append(result)
        finally:
            # After Ctrl-C, no further program may begin.
            pool.shutdown(cancel_futures=True)
    # Thousands of lines may follow a failure, and a build server shows the last ones.
    for result in failed:
        print(f"-- FAILED: {result.name}\n" + result.output.split("\nfailures:\n", 1)[-1])
    return 101 if failed else 0


def find_jobs(selected: list[str]) -> Iterator[Job]:
    crates = {ROOT / crate.folder: crate for crate in read_crates()}
    modules = [name.removeprefix("cli::") + "::" for name in selected if name.startswith("cli::")]
    if unknown := {name for name in selected if not name.startswith("cli::")} - {each.name for each in crates.values()}:
        sys.exit(f"there is no crate {', '.join(sorted(unknown))}; give a package's name, such as quorate-sim")
    if not selected:
        yield Job("the README's cargo test", [*CARGO_TEST, "--no-fail-fast"])
    # Always of the whole workspace, since cargo would build a part of it again with other features.
    messages = output_of(*CARGO_TEST, "--workspace", "--no-run", "--message-format=json-render-diagnostics")
    for message in map(json.loads, messages.splitlines()):
        if not (message.get("executable") and message["profile"]["test"]):
            continue
        folder = Path(message["manifest_path"]).parent
        crate = crates[folder]
        name = f"{crate.name} {message['target']['name']}"
        if selected and name == "quorate-cli cli":
            if modules:
                yield Job(name, [message["executable"], *modules], folder)
        elif crate.name in selected or not (selected or crate.is_default):
            yield Job(name, [message["executable"]], folder)
    # Only doctests have a file in their names. `--doc` would run rustdoc on the forty crates without any, too.
    yield Job("doctests", [*CARGO_TEST, "--workspace", "--no-fail-fast", "--quiet", "--", ".rs"])


def run(job: Job) -> Result:
    begun = time.monotonic()
    # Of the variables that cargo gives a test, ours read these.
    variables = {
        "CARGO": shutil.which("cargo") or "cargo",
        "CARGO_MANIFEST_DIR": str(job.folder),
        "CARGO_PKG_DESCRIPTION": f"the tests of {job.name}",
        "LD_LIBRARY_PATH": os.environ.get("LD_LIBRARY_PATH") or f"{ROOT}/target/debug:{ROOT}/target/debug/deps",
    }
    ended = subprocess.run(
        job.command,
        cwd=job.folder,
        env=os.environ if job.command[0] == "cargo" else os.environ | variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    return Result(job.name, ended.returncode == 0, ended.stdout.decode(errors="replace"), time.monotonic() - begun)


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except subprocess.CalledProcessError as error:
        # Cargo has said why.
        sys.exit(error.returncode)
