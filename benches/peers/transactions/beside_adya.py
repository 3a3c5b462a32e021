#!/usr/bin/env python3
"""Runs `quorate check` and `adya check` in turns on the same files, and prints tables in Markdown.

It exits with 1 if quorate does not call a valid history valid, or does not name a planted anomaly.
"""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from resource import RUSAGE_CHILDREN, getrusage
from statistics import median
from typing import NamedTuple

from histories import ANOMALIES, LISTS, REGISTERS, planted_events, valid_events, write

LEVEL = "strict-serializable"
# The meanings of each program's exit codes.
VERDICTS = {"quorate": {0: "valid", 1: "invalid", 3: "unknown"}, "adya": {0: "valid", 1: "invalid", 2: "unknown"}}


class Run(NamedTuple):
    verdict: str
    anomalies: list[str]
    seconds: float
    mebibytes: float


class Checker(NamedTuple):
    name: str
    program: str

    def check(self, history: Path, workload: str) -> Run:
        options = ["--format", "json", "--consistency"] if self.name == "quorate" else ["--json", "-m", workload, "-c"]
        # A child of this process would inherit its peak memory. A child of GNU time does not.
        command = ["time", "--format", "%M", self.program, "check", str(history), *options, LEVEL]
        before = getrusage(RUSAGE_CHILDREN)
        process = subprocess.run(command, capture_output=True, text=True)
        after = getrusage(RUSAGE_CHILDREN)
        *errors, kibibytes = process.stderr.splitlines()
        verdict = VERDICTS[self.name].get(process.returncode, "error")
        if verdict == "error":
            print(*errors, sep="\n", file=sys.stderr)
        anomalies = self.anomalies(process.stdout) if verdict == "invalid" else []
        seconds = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        return Run(verdict, anomalies, seconds, int(kibibytes) / 1024)

    def anomalies(self, output: str) -> list[str]:
        report = json.loads(output)
        if self.name == "adya":
            return [name.replace("G-single-item", "G-single") for name in report["anomaly_types"]]
        return [anomaly["name"] for anomaly in report.get("anomalies", [])]


def print_row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def print_head(*cells: str) -> None:
    print_row(*cells)
    print_row(*["---"] * len(cells))


def summarize(runs: list[Run]) -> Run:
    verdict = " or ".join(sorted({run.verdict for run in runs}))
    return Run(verdict, [], median(run.seconds for run in runs), median(run.mebibytes for run in runs))


def compare_costs(checkers: list[Checker], folder: Path, count: int, rounds: int) -> bool:
    print_head("history", "quorate", "adya", "quorate's time to adya's", "memory")
    cases = [(LISTS, count, "edn"), (LISTS, 10 * count, "edn"), (LISTS, count, "json"), (REGISTERS, count, "edn")]
    rows = []
    for workload, size, form in cases:
        history = folder / f"history.{form}"
        write(history, workload, valid_events(size))
        turns = [[checker.check(history, workload) for checker in checkers] for _ in range(rounds)]
        ours, theirs = (summarize(list(runs)) for runs in zip(*turns, strict=True))
        costs = [f"{run.verdict}, {run.seconds:.2f} s, {run.mebibytes:.0f} MiB" for run in (ours, theirs)]
        ratios = [f"{ours.seconds / theirs.seconds:.2f}", f"{ours.mebibytes / theirs.mebibytes:.2f}"]
        both_valid = ours.verdict == theirs.verdict == "valid"
        print_row(f"{size:,} {workload}, {form.upper()}", *costs, *(ratios if both_valid else ["", ""]))
        rows.append((ours, theirs))
    growth = [f"{large.seconds / small.seconds:.1f}" for small, large in zip(rows[0], rows[1], strict=True)]
    print_row("slowdown with ten times the transactions", *growth, "", "")
    return all(ours.verdict == "valid" for ours, _ in rows)


def compare_findings(checkers: list[Checker], folder: Path, count: int) -> bool:
    print_head(f"planted among {count:,}", "quorate", "adya")
    # Reads of registers do not show the order of blind writes.
    cases = [(LISTS, name) for name in ANOMALIES] + [(REGISTERS, name) for name in ANOMALIES if name != "G0"]
    history, named = folder / "history.edn", [0, 0]
    for workload, anomaly in cases:
        write(history, workload, planted_events(count, anomaly))
        runs = [checker.check(history, workload) for checker in checkers]
        named = [total + (anomaly in run.anomalies) for total, run in zip(named, runs, strict=True)]
        print_row(f"{anomaly}, {workload}", *(", ".join(run.anomalies) or run.verdict for run in runs))
    print_row("named", *(f"{total} of {len(cases)}" for total in named))
    return named[0] == len(cases)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quorate", default="target/release/quorate", metavar="PROGRAM")
    parser.add_argument("--adya", default="target/adya/bin/adya", metavar="PROGRAM")
    parser.add_argument("--transactions", type=int, default=100_000, help="histories with anomalies get a tenth")
    parser.add_argument("--rounds", type=int, default=5, help="the number of runs per median")
    options = parser.parse_args()
    if options.transactions < 10 or options.rounds < 1:
        parser.error("give at least ten transactions and one round")
    for program in (options.quorate, options.adya, "time"):
        if not shutil.which(program):
            parser.error(f"there is no program '{program}'; benches/peers/README.md says what this bench needs")
    checkers = [Checker("quorate", options.quorate), Checker("adya", options.adya)]
    with tempfile.TemporaryDirectory() as folder:
        are_named = compare_findings(checkers, Path(folder), options.transactions // 10)
        print()
        are_valid = compare_costs(checkers, Path(folder), options.transactions, options.rounds)
    sys.exit(0 if are_named and are_valid else 1)


if __name__ == "__main__":
    main()
