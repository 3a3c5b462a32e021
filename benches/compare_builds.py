#!/usr/bin/env python3
"""Compares two builds of `quorate run`, which work on each case side by side, with one job each.

    benches/compare_builds.py fault-time OLD NEW 'redis.toml --runs 40'
    benches/compare_builds.py first-report OLD NEW 'races.toml --set race=a' etcd-one.toml
    benches/compare_builds.py shrinking OLD NEW out/etcd-one-3/repro.toml

fault-time    processor seconds for a simulated minute under faults that no other run has had
first-report  processor seconds until a failure is reported; a miss counts as the whole budget
shrinking     processor seconds of `quorate shrink`, with its report

In a case, {build} stands for `old` or `new`.
"""

import argparse
import json
import os
import shlex
import signal
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

BAD_INPUT = 2
POLL_SECONDS = 0.5


@dataclass
class Trial:
    """One build at one case."""

    program: str
    arguments: list[str]
    first_seed: int
    budget: int


def seconds_of_tree(pid: str) -> float:
    """The processor time of a process and all its descendants so far."""
    folder = Path("/proc", pid)
    try:
        # After the name come eleven other fields, and then utime, stime, cutime and cstime.
        ticks = (folder / "stat").read_text().rpartition(")")[2].split()[11:15]
        children = [child for file in folder.glob("task/*/children") for child in file.read_text().split()]
    except OSError:
        return 0
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") + sum(map(seconds_of_tree, children))


def execute(trial: Trial, command: str, options: str) -> tuple[float, dict[str, Any]]:
    """Runs quorate until it ends or has used its budget. Returns its processor time and its last line."""
    with tempfile.TemporaryDirectory() as out, tempfile.TemporaryFile("w+") as printed:
        words = [trial.program, command, *trial.arguments, *options.split(), "--format", "json", "--out", out]
        with subprocess.Popen(words, stdout=printed) as process:
            while not os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                if seconds_of_tree(str(process.pid)) > trial.budget:
                    os.kill(process.pid, signal.SIGINT)
                    break
                time.sleep(POLL_SECONDS)
            _, status, usage = os.wait4(process.pid, 0)
        printed.seek(0)
        lines = printed.readlines()
    if os.waitstatus_to_exitcode(status) == BAD_INPUT or not lines:
        raise SystemExit(f"cannot run {shlex.join(words)}")
    summary = json.loads(lines[-1])
    # Older releases do not wait for the programs, whose time only their summary has.
    return max(usage.ru_utime + usage.ru_stime, summary.get("cpu_ns", 0) / 1e9), summary


def fault_time(trial: Trial) -> float | None:
    seconds, summary = execute(trial, "run", f"--from {trial.first_seed} --jobs 1 --no-shrink")
    counted = sum(search.get("fault_ns", 0) for search in summary["search"].values())
    return seconds / (float(counted or summary["reached"]["fault_ns"]) / 60e9)


def first_report(trial: Trial) -> float | None:
    options = f"--from {trial.first_seed} --for 1h --jobs 1 --no-shrink --max-failures 1"
    seconds, summary = execute(trial, "run", options)
    return min(seconds, trial.budget) if summary["failures"] else None


def shrinking(trial: Trial) -> float | None:
    seconds, _ = execute(trial, "shrink", "")
    return seconds if seconds < trial.budget else None


MEASURES = {"fault-time": fault_time, "first-report": first_report, "shrinking": shrinking}


def compare(args: argparse.Namespace, case: str) -> float | None:
    """Prints a row, and returns the ratio of old to new unless both builds have always missed."""

    def measure(build: str) -> list[float | None]:
        arguments = shlex.split(case.replace("{build}", build))
        seeds = range(args.first_seed, args.first_seed + 1000 * args.campaigns, 1000)
        return [MEASURES[args.measure](Trial(getattr(args, build), arguments, seed, args.budget)) for seed in seeds]

    with ThreadPoolExecutor() as pool:
        results = list(pool.map(measure, ["old", "new"]))
    old, new = (statistics.geometric_mean(seconds or args.budget for seconds in times) for times in results)
    cells = [" ".join(f"{seconds:6.1f}" if seconds else "missed" for seconds in times) for times in results]
    print(*cells, f"{old / new:5.2f}", case, sep=" | ", flush=True)
    return old / new if any(map(any, results)) else None


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("measure", choices=MEASURES)
    parser.add_argument("old", metavar="OLD")
    parser.add_argument("new", metavar="NEW")
    parser.add_argument("cases", nargs="+", metavar="CASE", help="files and options, as one word")
    parser.add_argument("--budget", type=int, default=300, help="processor seconds for each campaign")
    parser.add_argument("--campaigns", type=int, default=1, help="their first seeds are 1,000 apart")
    parser.add_argument("--first-seed", type=int, default=1)
    args = parser.parse_args()
    ratios = [ratio for case in args.cases if (ratio := compare(args, case))]
    if ratios:
        print(f"the geometric mean of old to new is {statistics.geometric_mean(ratios):.2f}")


if __name__ == "__main__":
    main()
