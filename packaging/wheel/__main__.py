"""`python -m quorate` becomes the executable of this wheel, which need not be on the PATH."""

import os
import signal
import sys
from importlib import metadata
from pathlib import Path


def find_executable() -> Path:
    recorded = [Path(file.locate()) for file in metadata.files("quorate") or [] if file.name == "quorate"]
    # `pip install --target` moves the scripts beside the package, after it has recorded their paths.
    moved = Path(__file__).parent.parent / "bin" / "quorate"
    for path in [moved, *recorded]:
        if path.is_file():
            return path.resolve()
    raise FileNotFoundError("it is missing")


def restore_locale() -> None:
    """Without a locale Python sets LC_CTYPE. Tests would inherit it, and a replay that lacks it would diverge."""
    if b"\0LC_CTYPE=" not in b"\0" + Path("/proc/self/environ").read_bytes():
        os.environ.pop("LC_CTYPE", None)


def main() -> None:
    # Python ignores these, and the executable would inherit that.
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
    try:
        restore_locale()
        executable = find_executable()
        os.execv(executable, [str(executable), *sys.argv[1:]])
    except (OSError, metadata.PackageNotFoundError) as error:
        print(f"error: cannot start quorate's executable: {error}", file=sys.stderr)
        print("help:  install the wheel again, with --force-reinstall", file=sys.stderr)
        sys.exit(2)


if __name__ == "__main__":
    main()
