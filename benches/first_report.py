#!/usr/bin/env python3
"""Compares two builds of `quorate run` by the processor time until their first report.

    benches/first_report.py OLD NEW 'races.toml --set race=a' 'etcd-one.toml'

The builds take turns at each case. A campaign without a report counts as the whole budget.
"""

import argparse
import json
import resource
import shlex
import statistics
import subprocess
import sys
import tempfile

# A wrong answer, or no recovery.
FAILURE_FOUND = (1, 4)
# Without a failure, or with too little tested.
NOTHING_FOUND = (0, 3)


def children_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def hunt(program: str, case: str, first_seed: int, budget: int) -> float | None:
    """The processor seconds of a campaign that has reported a failure within the budget."""
    with tempfile.TemporaryDirectory() as out:
        options = f"--from {first_seed} --for {budget}s --jobs 1 --max-failures 1 --no-shrink --format json"
        command = [program, "run", *shlex.split(case), *options.split(), "--out", out]
        before = children_seconds()
        ended = subprocess.run(command, capture_output=True, text=True, check=False)
        # Older releases do not wait for the programs, whose time only their summary has.
        seconds = max(children_seconds() - before, reported_seconds(ended.stdout))
    if ended.returncode not in FAILURE_FOUND + NOTHING_FOUND:
        sys.exit(f"exit code {ended.returncode} of {shlex.join(command)}\n{ended.stderr}")
    return min(seconds, budget) if ended.returncode in FAILURE_FOUND else None


def reported_seconds(output: str) -> float:
    lines = output.splitlines()
    return float(json.loads(lines[-1]).get("cpu_ns", 0)) / 1e9 if lines else 0


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("programs", nargs=2, metavar="PROGRAM")
    parser.add_argument("cases", nargs="+", metavar="CASE", help="cluster files and options, as one word")
    parser.add_argument("--budget", type=int, default=60, help="seconds for each campaign")
    parser.add_argument("--campaigns", type=int, default=1, help="from the seeds 1, 1001 and so on")
    args = parser.parse_args()
    ratios = []
    for case in args.cases:
        seeds = range(1, 1000 * args.campaigns, 1000)
        rounds = [[hunt(program, case, seed, args.budget) for program in args.programs] for seed in seeds]
        medians, cells = [], []
        for times in zip(*rounds, strict=True):
            medians.append(statistics.median(args.budget if time is None else time for time in times))
            cells.append(f"{medians[-1]:6.1f} s, {times.count(None)} missed")
        ratios.append(medians[0] / medians[1])
        print(*cells, f"{ratios[-1]:6.2f}", case, sep="   ", flush=True)
    print(f"the geometric mean of old to new is {statistics.geometric_mean(ratios):.2f}")


if __name__ == "__main__":
    main()
