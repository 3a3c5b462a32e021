"""Runs Docker and quorate, and makes the image from which all others start."""

import os
import re
import shutil
import subprocess
from pathlib import Path

QUORATE = os.environ["QUORATE"]
# The names of all images begin like this one, so that no public registry is asked for them.
BASE_IMAGE = "localhost/tools"
TIMEOUT_SECONDS = 300


def attempt(folder: Path, *command: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT_SECONDS
    )


def run(folder: Path, *command: str) -> str:
    result = attempt(folder, *command)
    if result.returncode != 0:
        raise SystemExit(f"{' '.join(command)} has failed in {folder}:\n{result.stdout}")
    return result.stdout


def simulate(folder: Path, *arguments: str) -> tuple[bool, str, str]:
    """Whether a run without faults passes, what quorate says, and what the containers print."""
    result = attempt(folder, QUORATE, "replay", *arguments, "--seed", "1", "--out", "out")
    if result.returncode not in (0, 1):
        raise SystemExit(f"quorate cannot run {folder}:\n{result.stdout}")
    return result.returncode == 0, result.stdout, (folder / "out/output.log").read_text()


def make_base_image(folder: Path) -> None:
    """It has BusyBox, and the C library's resolver for `getent`."""
    root = folder / "root"
    (root / "bin").mkdir(parents=True)
    busybox, getent = (shutil.which(name) or name for name in ("busybox", "getent"))
    for program in (busybox, getent):
        shutil.copy(program, root / "bin")
    for name in set(run(folder, busybox, "--list").split()) - {"busybox"}:
        (root / "bin" / name).symlink_to("busybox")
    for library in re.findall(r"/\S+", run(folder, "ldd", getent)):
        copy = root / library.lstrip("/")
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(library, copy)
    (root / "tmp").mkdir()
    (root / "tmp").chmod(0o1777)
    (root / "etc").mkdir()
    (root / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\nshop:x:500:500::/home/shop:/bin/sh\n")
    (root / "etc/group").write_text("root:x:0:\nshop:x:500:\nstaff:x:50:shop\naudit:x:60:\n")
    run(folder, "tar", "--create", "--file", "root.tar", "--directory", "root", ".")
    run(folder, "docker", "import", "--change", "ENV PATH=/bin", "root.tar", BASE_IMAGE)
