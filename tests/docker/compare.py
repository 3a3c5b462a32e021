"""compare.py FOLDER [NAME…]: runs the comparisons with these names, or all, under Docker and under quorate."""

import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

import containers
import upgrades
from tools import make_base_image


def main() -> None:
    work = Path(sys.argv[1])
    comparisons: dict[str, Callable[[Path], list[str]]] = {"containers": containers.compare}
    comparisons |= {name: partial(upgrades.compare, upgrade) for name, upgrade in upgrades.UPGRADES.items()}
    names = sys.argv[2:] or list(comparisons)
    if unknown := [name for name in names if name not in comparisons]:
        raise SystemExit(f"there is no comparison {unknown[0]}; name some of {', '.join(comparisons)}")
    make_base_image(work)
    failed = 0
    for name in names:
        (work / name).mkdir()
        problems = comparisons[name](work / name)
        print(f"{name}: {'FAILED' if problems else 'ok'}", *problems, sep="\n    ", flush=True)
        failed += bool(problems)
    print(f"{len(names) - failed} passed, {failed} failed")
    sys.exit(1 if failed else 0)


main()
