"""Runs a campaign, writes the job's summary, packs the failures, and ends with quorate's exit code."""

from __future__ import annotations

import argparse
import html
import json
import os
import re
import secrets
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import IO

# GitHub drops a step's summary if it exceeds 1 MiB, and ours has three sections.
MAX_SECTION_BYTES = 300_000
# The merge commit that GitHub checks out needs only its parents. The last depth is git's own for "all".
FETCH_DEPTHS = [2, 100, 2**31 - 1]
VERDICTS = {
    0: "quorate found no failure",
    1: "quorate found a failure",
    2: "quorate could not run",
    3: "quorate was interrupted, or tested too little",
    4: "quorate found that the system does not recover",
}


def main() -> int:
    restore_locale()
    # The tests inherit what remains of the environment.
    variables = os.environ.pop("INPUT_PACK_ENV").split()
    files = os.environ.pop("INPUT_PACK_FILES").split()
    only_changed = os.environ.pop("INPUT_ONLY_CHANGED").lower() == "true"
    try:
        arguments = shlex.split(os.environ.pop("INPUT_ARGUMENTS").replace("\\\n", ""))
    except ValueError as error:
        print(f"error: cannot split the input 'arguments': {error}\nhelp:  quote it as for a shell")
        return 2
    if only_changed:
        try:
            arguments = with_changed(arguments)
        except (OSError, ValueError, subprocess.CalledProcessError) as error:
            reason = getattr(error, "stderr", None) or error
            print(f"error: 'only-changed' cannot find the pull request's changes: {str(reason).strip()}")
            print("help:  check out with `fetch-depth: 0`, and begin 'arguments' with `test`")
            return 2
    results, images = folders_named_in(arguments)
    earlier = failures_in(results)
    code = run_campaign(arguments)
    failures = sorted(folder for folder, _ in failures_in(results) - earlier)
    if failures:
        artifact = Path(tempfile.mkdtemp(prefix="quorate-failures-", dir=os.environ["RUNNER_TEMP"]))
        pack_flags = [f"--images={path}" for path in images] + [f"--env={name}" for name in variables]
        pack_flags += [f"--include={path}" for path in files]
        notes = "\n".join(keep(failure, artifact, pack_flags) for failure in failures)
        # Only now is it certain that the folder has no archive that is still being masked.
        if any(path.is_file() for path in artifact.rglob("*")):
            append("GITHUB_OUTPUT", f"failures={artifact}")
        print(notes)
        summarize("Failures in the artifact", notes)
    return code


def restore_locale() -> None:
    """Without a locale Python sets LC_CTYPE. Tests would inherit it, and a replay that lacks it would diverge."""
    if b"\0LC_CTYPE=" not in b"\0" + Path("/proc/self/environ").read_bytes():
        os.environ.pop("LC_CTYPE", None)


def with_changed(arguments: list[str]) -> list[str]:
    """Other events than a pull request have no base, and run all tests."""
    pull_request = json.loads(Path(os.environ["GITHUB_EVENT_PATH"]).read_bytes()).get("pull_request")
    if not pull_request:
        return arguments
    if arguments[:1] != ["test"]:
        raise ValueError("only `quorate test` chooses tests")
    base = fetch_base(pull_request["base"]["sha"], pull_request["head"]["sha"])
    return ["test", f"--changed={base}", *arguments[1:]]


def fetch_base(base: str, head: str) -> str:
    """Returns the commit to compare with, once the clone has enough history for their merge base."""
    header = git("cat-file", "commit", "HEAD").split("\n\n")[0]
    parents = re.findall(r"^parent (\w+)$", header, re.MULTILINE)
    # The base branch may have moved between the event and GitHub's merge. Its new tests are not the pull request's.
    if parents[1:] == [head]:
        base = parents[0]
    for depth in FETCH_DEPTHS:
        if subprocess.run(["git", "merge-base", base, "HEAD"], capture_output=True, check=False).returncode == 0:
            break
        # A depth would make a whole clone shallow.
        limit = [f"--depth={depth}"] if git("rev-parse", "--is-shallow-repository") == "true" else []
        git("fetch", "--no-tags", "--no-recurse-submodules", *limit, "origin", base, git("rev-parse", "HEAD"))
    return base


def git(*words: str) -> str:
    finished = subprocess.run(["git", *words], capture_output=True, check=True, encoding="utf-8", errors="replace")
    return finished.stdout.strip()


def folders_named_in(arguments: list[str]) -> tuple[Path, list[str]]:
    """Where the campaign writes its results, and where it finds images. quorate judges the arguments itself."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    for flag in ["--out", "--shared", "--resume"]:
        parser.add_argument(flag, nargs="?")
    parser.add_argument("--images", nargs="?", action="append", default=[])
    flags, _ = parser.parse_known_args(arguments)
    results = Path(flags.out or flags.shared or flags.resume or "out")
    return results.parent if results.is_file() else results, flags.images


def failures_in(results: Path) -> set[tuple[Path, int]]:
    """Each failure's folder, and when it was written. An earlier step may have left some."""
    repros = [file for file in results.rglob("repro.toml") if file.parent.name != "passing"]
    return {(file.parent, file.stat().st_mtime_ns) for file in repros}


def run_campaign(arguments: list[str]) -> int:
    with subprocess.Popen(["quorate", *arguments], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as quorate:
        # The runner cancels a step by signals to its first process alone.
        for number in [signal.SIGINT, signal.SIGTERM]:
            signal.signal(number, lambda received, _: quorate.send_signal(received))
        with ThreadPoolExecutor() as threads:
            reports, messages = threads.map(copy_to_log, [quorate.stdout, quorate.stderr])
    # A shell reports death by a signal in the same way.
    code = quorate.returncode if quorate.returncode >= 0 else 128 - quorate.returncode
    append("GITHUB_STEP_SUMMARY", f"## {VERDICTS.get(code, f'quorate ended with exit code {code}')}\n")
    summarize("Reports", reports)
    summarize("Progress, warnings and errors", messages, is_open=code == 2 or not reports)
    return code


def copy_to_log(stream: IO[bytes] | None) -> str:
    text = bytearray()
    for line in stream or []:
        sys.stdout.buffer.write(line)
        sys.stdout.buffer.flush()
        text += line
    return text.decode(errors="replace")


def keep(failure: Path, artifact: Path, pack_flags: list[str]) -> str:
    """Adds a failure to the artifact, and says how to replay it."""
    # upload-artifact refuses the characters that Windows does, and leaves out hidden folders.
    copy = artifact / re.sub(r'^\.|["*:<>?|\r\n]', "_", failure.name)
    try:
        # A run of the store's simulator has no programs to pack, and has seen nothing of this machine.
        if b'subject = "run"' not in (failure / "repro.toml").read_bytes().splitlines():
            shutil.copytree(failure, copy, dirs_exist_ok=True)
            return shlex.join(["quorate", "replay", copy.name])
        # The folder's logs and traces may quote any file that a run has read. A replay writes them again.
        copy.mkdir(exist_ok=True)
        warnings = pack(failure, copy / "repro.tar.gz", pack_flags)
        return shlex.join(["quorate", "replay", f"{copy.name}/repro.tar.gz"]) + f"\n{warnings}"
    except subprocess.CalledProcessError as error:
        return f"{copy.name} could not be packed, so nothing of it is uploaded:\n{error.stderr}"
    except OSError as error:
        return f"{copy.name} could not be copied: {error}"


def pack(failure: Path, archive: Path, flags: list[str]) -> str:
    """Returns the warnings of `quorate pack`."""
    archive.unlink(missing_ok=True)
    command = ["quorate", "pack", "--machine-env", f"--out={archive}", *flags, "--", str(failure)]
    return subprocess.run(command, capture_output=True, check=True, encoding="utf-8", errors="replace").stderr


def summarize(title: str, text: str, is_open: bool = True) -> None:
    if not text:
        return
    details = "<details open>" if is_open else "<details>"
    # Markdown interprets nothing from a line that starts with <pre> to the closing tag.
    block = f"<pre>{shorten(html.escape(text, quote=False))}</pre>"
    append("GITHUB_STEP_SUMMARY", f"{details}<summary>{title}</summary>\n\n{block}\n\n</details>\n")


def shorten(text: str) -> str:
    """Keeps both ends, which have the first report and the verdict."""
    data = text.encode(errors="replace")
    if len(data) > MAX_SECTION_BYTES:
        half = MAX_SECTION_BYTES // 2
        data = data[:half] + b"\n\n[shortened; the job's log has all of it]\n\n" + data[-half:]
    return data.decode(errors="ignore")


def append(variable: str, line: str) -> None:
    with open(os.environ[variable], "a", encoding="utf-8") as file:
        print(line, file=file)


@contextmanager
def workflow_commands_stopped() -> Iterator[None]:
    """Reports quote the tests' output, in which the runner would obey lines such as `::error::`."""
    token = secrets.token_hex()
    print(f"::stop-commands::{token}", flush=True)
    try:
        yield
    finally:
        print(f"\n::{token}::", flush=True)


if __name__ == "__main__":
    with workflow_commands_stopped():
        exit_code = main()
    append("GITHUB_OUTPUT", f"exit-code={exit_code}")
    sys.exit(exit_code)
