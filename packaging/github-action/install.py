"""Checks quorate's archive against its checksum, and puts the executable on the PATH of the job's later steps."""

import hashlib
import io
import os
import platform
import re
import sys
import tarfile
from http.client import HTTPException
from pathlib import Path
from typing import NoReturn
from urllib.request import urlopen

DOWNLOAD_TIMEOUT_S = 60


def main() -> None:
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        refuse(f"this runner is {platform.system()} on {platform.machine()}", "use one with Linux on x86-64")
    expected = os.environ["INPUT_SHA256"].strip().lower()
    if not re.fullmatch("[0-9a-f]{64}", expected):
        refuse("the input 'sha256' is not 64 hexadecimal digits", "copy the archive's checksum from SHA256SUMS")
    archive = fetch(os.environ["INPUT_ARCHIVE"].strip())
    actual = hashlib.sha256(archive).hexdigest()
    if actual != expected:
        refuse(f"the archive's checksum is {actual}, not {expected}", "check that both inputs are of one release")

    # Tests inherit the PATH, so with a random name here the same seeds would give other runs.
    executable = Path(os.environ["RUNNER_TEMP"], f"quorate-{actual[:12]}", "quorate")
    executable.parent.mkdir(exist_ok=True)
    # An earlier step's copy may still be running.
    executable.unlink(missing_ok=True)
    executable.write_bytes(executable_in(archive))
    executable.chmod(0o755)
    with open(os.environ["GITHUB_PATH"], "a", encoding="utf-8") as paths:
        print(executable.parent, file=paths)


def fetch(source: str) -> bytes:
    try:
        if source.startswith(("https://", "http://")):
            with urlopen(source, timeout=DOWNLOAD_TIMEOUT_S) as response:
                return bytes(response.read())
        return Path(source).read_bytes()
    except (OSError, HTTPException, ValueError) as error:
        refuse(f"cannot read the input 'archive': {error}", "give a path in the workspace, or a URL without a login")


def executable_in(archive: bytes) -> bytes:
    try:
        with tarfile.open(fileobj=io.BytesIO(archive)) as files:
            if executable := files.extractfile("usr/bin/quorate"):
                return executable.read()
    except (tarfile.TarError, EOFError, KeyError):
        pass
    refuse("the input 'archive' has no usr/bin/quorate", "name quorate-VERSION-x86_64-linux.tar.gz")


def refuse(problem: str, remedy: str) -> NoReturn:
    print(f"error: {problem}\nhelp:  {remedy}", file=sys.stderr)
    sys.exit(2)


if __name__ == "__main__":
    main()
