"""Compares what the containers of `observations/compose.yaml` see."""

import re
import shutil
from pathlib import Path

from tools import run, simulate

SOURCE = Path(__file__).parent / "observations"
STAGES = ["files", "seeded", "program", "worker"]
SERVERS = ["mail", "pool"]


def compare(folder: Path) -> list[str]:
    shutil.copytree(SOURCE, folder, dirs_exist_ok=True)
    for stage in STAGES:
        run(folder, "docker", "build", "--target", stage, "--tag", f"localhost/{stage}", ".")
    real = observations(run_in_docker(folder))
    has_passed, said, output = simulate(folder, "compose.yaml")
    if not has_passed:
        return [said]
    simulated = observations(output)
    known = known_differences()
    problems = [f"{name} is a known difference, but is not observed" for name in known - real.keys()]
    for name in sorted(real.keys() | simulated.keys()):
        if real.get(name) != simulated.get(name) and name not in known:
            problems.append(f"{name}: {real.get(name)!r} in Docker, and {simulated.get(name)!r} in quorate")
        elif real.get(name) == simulated.get(name) and name in known:
            problems.append(f"{name} no longer differs; remove it from known-differences.txt")
    # Both would agree on a script that ends early.
    written = re.findall(r"\bsee ([a-z][\w-]+) ", (SOURCE / "observe.sh").read_text())
    problems += [f"{name} is not observed in Docker" for name in written if name not in real]
    print(f"{len(real)} observations, of which {len(known)} are known to differ")
    return problems


def run_in_docker(folder: Path) -> str:
    run(folder, "docker", "compose", "up", "--detach")
    jobs = set(run(folder, "docker", "compose", "config", "--services").split()) - set(SERVERS)
    run(folder, "docker", "wait", *(f"seen-{job}-1" for job in jobs))
    output = run(folder, "docker", "compose", "logs", "--no-log-prefix")
    run(folder, "docker", "compose", "down", "--volumes", "--timeout", "0")
    return output


def observations(output: str) -> dict[str, str]:
    return {name: value.strip() for name, value in re.findall(r"SEEN ([\w-]+):(.*)", output)}


def known_differences() -> set[str]:
    lines = (SOURCE / "known-differences.txt").read_text().splitlines()
    return {line.split()[0] for line in lines if line and not line.startswith("#")}
