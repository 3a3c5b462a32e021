"""The crates of the workspace, as cargo describes them."""

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


@dataclass(frozen=True)
class Crate:
    name: str
    # From the root, whose own is ".".
    folder: Path
    is_default: bool
    dependencies: frozenset[str]
    dev_dependencies: frozenset[str]


def output_of(*command: str) -> str:
    return subprocess.check_output(command, cwd=ROOT, text=True)


def read_crates() -> list[Crate]:
    metadata = json.loads(output_of("cargo", "metadata", "--no-deps", "--format-version=1"))
    return [
        Crate(
            name=package["name"],
            folder=Path(package["manifest_path"]).parent.relative_to(ROOT),
            is_default=package["id"] in metadata["workspace_default_members"],
            dependencies=frozenset(each["name"] for each in package["dependencies"] if each["kind"] != "dev"),
            dev_dependencies=frozenset(each["name"] for each in package["dependencies"] if each["kind"] == "dev"),
        )
        for package in metadata["packages"]
    ]
