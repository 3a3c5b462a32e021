"""Compares upgrades: whether they succeed, which containers stop and start, and in which order."""

import json
import re
import time
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

from tools import BASE_IMAGE, QUORATE, attempt, run, simulate

Service = dict[str, object]
Services = dict[str, Service]

# Docker removes the log of a container that it replaces, so events also go to a file of the host.
LIBRARY = """
say() { echo "EVENT $*" | tee -a /events/all; }
serve() {
    trap 'say "$1 stops"; sleep 0.3; say "$1 has stopped"; exit 0' TERM
    say "$1 starts"
    while eval "${2:-true}"; do sleep 0.1; done
    say "$1 fails"
    exit 1
}
"""
# A container needs this long to notice what the last step has done.
SETTLE_SECONDS = 1.5
# Only a campaign prints the warnings.
SHORT_CAMPAIGN = ["--from", "1", "--runs", "1", "--no-shrink", "--out", "campaign"]
AFTER_JOB = {"condition": "service_completed_successfully"}


@dataclass
class Upgrade:
    old: Services
    new: Services
    succeeds: bool
    # Each has events, separated by commas, that both have to show in this order.
    orders: list[str]
    # For a rolling upgrade: the services in the order in which Docker is told to replace them.
    one_by_one: list[str] = field(default_factory=list)
    rolls_back: bool = False
    # The files from which the images of each version are built.
    sources: tuple[dict[str, str], dict[str, str]] = ({}, {})
    warns_of_same_code: bool = False


def service(script: str, **keys: object) -> Service:
    return {
        "image": BASE_IMAGE,
        "pull_policy": "never",
        "command": ["sh", "-c", f". /library; {script}".replace("$", "$$")],
        "volumes": ["./library:/library:ro", "./events:/events", "data:/data"],
        **keys,
    }


def renaming(version: int, **keys: object) -> Services:
    """The second version's migration takes away the file that the first version's server reads."""
    migration = "touch /data/1" if version == 1 else "mv /data/1 /data/2; sleep 1"
    return {
        "migrate": service(f"say migrate{version}; {migration}"),
        "api": service(f"serve api{version} 'test -e /data/{version}'", depends_on={"migrate": AFTER_JOB}, **keys),
    }


def with_setup(version: int, setup: str, **keys: object) -> Services:
    return {
        "setup": service(setup),
        "api": service(f"serve api{version}", depends_on={"setup": AFTER_JOB}, **keys),
    }


def chain(version: int, own: str) -> Services:
    """Only `db`, `api` and `web` change, and each version has one service of its own."""
    follows = {"condition": "service_started", "restart": True}
    return {
        "db": service(f"serve db{version}"),
        "pool": service("serve pool", depends_on={"db": follows}),
        "api": service(f"serve api{version}", depends_on=["db"]),
        "bystander": service("serve bystander", depends_on=["db"]),
        "job": service("sleep 2; say job", depends_on=["db"]),
        "cache": service("serve cache", depends_on={"job": AFTER_JOB}),
        "web": service(f"serve web{version}", depends_on=["cache"]),
        own: service(f"serve {own}"),
    }


def built(version: int) -> Services:
    """The application has its code from the image of another service."""
    base = {"image": "localhost/notes-base", "pull_policy": "never", "build": "base", "scale": 0}
    image = f"localhost/notes:{version}"
    build = {"context": "app", "tags": ["localhost/notes:stable"]}
    return {"base": base, "app": service(". /code", image=image, build=build, depends_on=["base"])}


def source(code: str) -> dict[str, str]:
    return {
        "base/Dockerfile": f"FROM {BASE_IMAGE}\nCOPY code /code\n",
        "base/code": code,
        "app/Dockerfile": "FROM localhost/notes-base\nENV APP=notes\n",
    }


COUNT_RUNS = "echo >>/tmp/runs; say setup $(wc -l </tmp/runs)"
ONLY_ONCE = "say setup; mkdir /data/keys"
ROLLING = {"update_config": {"parallelism": 1}}
UPGRADES = {
    "old-stops-before-migration": Upgrade(
        renaming(1), renaming(2), True, ["api1 has stopped, migrate2, api2 starts"]
    ),
    "unchanged-service-meets-migration": Upgrade(
        renaming(1), renaming(2) | {"api": renaming(1)["api"]}, False, ["migrate2, api1 fails"]
    ),
    "job-runs-again-in-its-container": Upgrade(
        with_setup(1, COUNT_RUNS), with_setup(2, COUNT_RUNS), True, ["api1 has stopped, setup 2, api2 starts"]
    ),
    "job-fails-the-second-time": Upgrade(
        with_setup(1, ONLY_ONCE), with_setup(2, ONLY_ONCE), False, ["setup, api1 has stopped, setup"]
    ),
    "order-of-dependencies": Upgrade(
        chain(1, "dropped"),
        chain(2, "added"),
        True,
        [
            "pool has stopped, db1 stops, db1 has stopped, api1 stops, api1 has stopped, db2 starts, job, web2 starts",
            "dropped has stopped, added starts",
            "api1 has stopped, pool starts",
        ],
    ),
    "rollback-runs-old-jobs": Upgrade(
        renaming(1), renaming(2), True, ["api2 has stopped, migrate1, api1 starts"], rolls_back=True
    ),
    "rolling-meets-migration": Upgrade(
        renaming(1, deploy=ROLLING),
        renaming(2, deploy=ROLLING),
        False,
        ["migrate2, api1 fails"],
        one_by_one=["migrate", "api"],
    ),
    "rolling-and-back": Upgrade(
        with_setup(1, COUNT_RUNS, deploy=ROLLING),
        with_setup(2, COUNT_RUNS, deploy=ROLLING),
        True,
        ["setup 2, api1 stops, api2 starts, api2 stops, api1 starts"],
        one_by_one=["setup", "api"],
        rolls_back=True,
    ),
    "old-release-is-the-present-image": Upgrade(
        built(1),
        built(2),
        False,
        ["one starts, one has stopped, two starts, two fails"],
        sources=(source("touch /data/old; serve one"), source("serve two '! test -e /data/old'")),
    ),
    "same-code-is-named": Upgrade(
        built(3),
        {**built(3), "app": built(3)["app"] | {"environment": ["MODE=new"]}},
        True,
        ["three starts, three has stopped, three starts"],
        sources=(source("serve three"), source("serve three")),
        warns_of_same_code=True,
    ),
}


def compare(upgrade: Upgrade, folder: Path) -> list[str]:
    write_project(upgrade, folder)
    build(folder, "old.yaml", upgrade.old, upgrade.sources[0])
    write_files(folder, upgrade.sources[1])
    tags = users_tags(folder)
    rollback = ["--rollback"] if upgrade.rolls_back else []
    has_passed, said, output = simulate(folder, "old.yaml", "--upgrade-to", "new.yaml", *rollback)
    problems = []
    if upgrade.sources[0]:
        said = attempt(folder, QUORATE, "run", "old.yaml", "--upgrade-to", "new.yaml", *SHORT_CAMPAIGN).stdout
    if users_tags(folder) != tags:
        problems.append(f"quorate has changed the tags {tags ^ users_tags(folder)}")
    if ("tested against itself" in said) != upgrade.warns_of_same_code:
        problems.append(f"quorate is wrong about the code being the same:\n{said}")

    has_succeeded = deploy(upgrade, folder)
    real = events((folder / "events/all").read_text())
    run(folder, "docker", "compose", "--file", "old.yaml", "down", "--volumes", "--remove-orphans", "--timeout", "0")
    simulated = events(output)
    for who, succeeds, seen in [("Docker", has_succeeded, real), ("quorate", has_passed, simulated)]:
        if succeeds != upgrade.succeeds:
            problems.append(f"it {'succeeds' if succeeds else 'fails'} in {who}: {seen}")
        problems += [f"{who} lacks '{order}': {seen}" for order in upgrade.orders if not has_order(seen, order)]
    if Counter(real) != Counter(simulated):
        problems.append(f"Docker has the events {real}, and quorate {simulated}")
    return problems


def write_project(upgrade: Upgrade, folder: Path) -> None:
    settings = {"faults": {}, "length": "2s", "settle": "2s"}
    for name, services in [("old.yaml", upgrade.old), ("new.yaml", upgrade.new)]:
        project = {"name": folder.name, "services": services, "volumes": {"data": {}}, "x-quorate": settings}
        (folder / name).write_text(json.dumps(project, indent=2))
    write_files(folder, {"library": LIBRARY, "events/all": ""})


def write_files(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)


def build(folder: Path, file: str, services: Services, files: dict[str, str]) -> None:
    write_files(folder, files)
    for name in (name for name, keys in services.items() if "build" in keys):
        # Compose refuses conda-forge's Buildx, which does not know its own version.
        run(folder, "env", "DOCKER_BUILDKIT=0", "docker", "compose", "--file", file, "build", name)


def users_tags(folder: Path) -> set[str]:
    lines = run(folder, "docker", "images", "--format", "{{.Repository}}:{{.Tag}} {{.ID}}").splitlines()
    return {line for line in lines if not line.startswith(("quorate-upgrade:", "<none>"))}


def deploy(upgrade: Upgrade, folder: Path) -> bool:
    """Whether the upgrade succeeds in Docker. Like a run of quorate, it ends with the first failure."""
    if not up(folder, "old.yaml"):
        raise SystemExit(f"the old version does not start in {folder}")
    build(folder, "new.yaml", upgrade.new, upgrade.sources[1])
    if not upgrade.one_by_one:
        return up(folder, "new.yaml") and (not upgrade.rolls_back or up(folder, "old.yaml"))
    steps = [("new.yaml", name) for name in upgrade.one_by_one]
    if upgrade.rolls_back:
        steps += [("old.yaml", name) for name in upgrade.one_by_one[::-1] if upgrade.old[name] != upgrade.new[name]]
    return all(up(folder, file, "--no-deps", name) for file, name in steps)


def up(folder: Path, file: str, *arguments: str) -> bool:
    compose = ["docker", "compose", "--file", file]
    result = attempt(folder, *compose, "up", "--detach", "--remove-orphans", *arguments)
    time.sleep(SETTLE_SECONDS)
    codes = run(folder, *compose, "ps", "--all", "--format", "{{.ExitCode}}").split()
    return result.returncode == 0 and set(codes) == {"0"}


def events(output: str) -> list[str]:
    return re.findall(r"EVENT (.*)", output)


def has_order(seen: list[str], order: str) -> bool:
    rest = iter(seen)
    return all(event in rest for event in order.split(", "))
