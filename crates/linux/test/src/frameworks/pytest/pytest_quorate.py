"""The plugin by which quorate orders pytest's tests, and learns their results. It needs Python 3.7.

This word spares each start the rewriting of assertions here: PYTEST_DONT_REWRITE
"""

from __future__ import annotations

import atexit
import contextlib
import functools
import gc
import json
import os
import random
import re
import sys
import time
import traceback
import warnings
from collections.abc import Generator
from typing import Any, BinaryIO

import pytest

ORDER_FILE = "/quorate/tests/order"
EVENTS_FILE = "/quorate/tests/events"
KNOWN_MAJOR_VERSIONS = {"5", "6", "7", "8", "9"}
# Those of pytest-order, pytest-ordering, pytest-dependency, pytest-depends, and of a recipe in pytest's manual.
ORDER_MARKERS = {"order", "run", "first", "second", "second_to_last", "last", "dependency", "depends", "incremental"}
# Whoever calls a test `test_01_create` means it to run before `test_02_read`.
FIRST_OF_NUMBERED = re.compile(r"test_?0*1_")
# asyncio logs this, and pytest shows the log only for a test that fails.
LOST_TASK = "Task exception was never retrieved"
# The Mersenne Twister renews its state each time that it has given this many bits.
TWISTER_BITS = 624 * 32
MAX_RENEWALS = 100
UNSEEDED_STATE = random.getstate()
# Libraries that freeze the time replace the usual functions, in every module.
read_clock = functools.partial(time.clock_gettime_ns, time.CLOCK_MONOTONIC)

# A third of a short run would go into looking for garbage among pytest's own objects, which are all that exist
# yet, and among those that are left at the exit. Python does not promise to finalize either.
gc.freeze()
atexit.register(gc.freeze)


def pytest_configure(config: pytest.Config) -> None:
    is_started_by_test = "PYTEST_CURRENT_TEST" in os.environ
    if pytest.__version__.split(".")[0] in KNOWN_MAJOR_VERSIONS and not is_started_by_test:
        config.pluginmanager.register(Adapter(config))


class Adapter:
    def __init__(self, config: pytest.Config) -> None:
        self.config = config
        # The controller of xdist collects nothing, so only its workers open this.
        self.events: BinaryIO | None = None
        self.result = "pass"
        # The first error of each test's latest attempt.
        self.errors: dict[str, str] = {}

    def pytest_collectstart(self, collector: pytest.Collector) -> None:
        if collector is collector.session:
            hide_from_tests()

    # As the innermost wrapper it sorts before other plugins do, whose groups and orders then prevail.
    @pytest.hookimpl(hookwrapper=True, trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> Generator[None, None, None]:
        # All runs share what comes before the order is read.
        declared = DeclaredOrder(items)
        is_unseeded = is_random_unseeded()
        self.events = open(EVENTS_FILE, "ab", buffering=0)
        with open(ORDER_FILE, "rb") as file:
            order = json.load(file)
        if is_unseeded:
            random.seed()
        reseed_numpy()
        if order["only"] == []:
            yield
            for item in items:
                self.write({"event": "list", "test": self.name(item.nodeid), "file": str(item.fspath)})
            items.clear()
            return
        if not any(order.values()) or is_sorted_by_conftest(self.config):
            yield
            return
        # Older versions of pytest-randomly would shuffle after us.
        self.config.option.randomly_reorganize = False
        ranks = {name: rank for rank, name in enumerate(order["only"] or [])}
        if ranks:
            declared.sort(items, {it: [ranks.get(self.name(it.nodeid), len(ranks))] for it in items})
        else:
            declared.sort(items, shuffled_keys(items, order["shuffle"]))
        yield
        wanted = {it for it in items if self.name(it.nodeid) in ranks}
        # A command may start pytest several times, and one without tests would fail.
        if wanted:
            kept = declared.with_prerequisites(items, wanted)
            self.config.hook.pytest_deselected(items=[it for it in items if it not in kept])
            items[:] = [it for it in items if it in kept]

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self.result = "pass"
        self.report("start", nodeid)

    # Plugins that retry a test keep its failure from the log, each in its own way. But all of them set it up again.
    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        if item.nodeid in self.errors:
            self.report("fail", item.nodeid, self.errors.pop(item.nodeid))
            self.report("start", item.nodeid)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, None]:
        outcome = yield
        if call.excinfo and not outcome.excinfo and outcome.get_result().failed:
            # A test's mocks may break any step of this, and the test must not notice.
            self.errors.setdefault(item.nodeid, "")
            with contextlib.suppress(Exception):
                # The traceback of a doctest has only pytest's own frames.
                if call.when != "call" or type(item).__name__ != "DoctestItem":
                    self.errors[item.nodeid] = self.errors[item.nodeid] or describe(call.excinfo)

    # It does not get the warnings that the user's filters ignore. pytest 5 lacks it.
    @pytest.hookimpl(optionalhook=True)
    def pytest_warning_recorded(self, warning_message: warnings.WarningMessage) -> None:
        if warning_message.category.__name__ == "PytestUnhandledThreadExceptionWarning":
            self.write({"event": "uncaught", "error": str(warning_message.message)})

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "teardown":
            for error in report.caplog.split(LOST_TASK)[1:]:
                self.write({"event": "uncaught", "error": LOST_TASK + error})
        if report.failed:
            self.result = "fail"
        elif report.skipped and self.result == "pass":
            self.result = "skip"

    def pytest_runtest_logfinish(self, nodeid: str) -> None:
        self.report(self.result, nodeid, self.errors.get(nodeid, ""))

    def pytest_unconfigure(self) -> None:
        if self.events:
            with contextlib.suppress(OSError):
                self.events.close()

    def report(self, event: str, nodeid: str, error: str = "") -> None:
        self.write({"event": event, "test": self.name(nodeid), "error": error, "at": read_clock()})

    def write(self, event: dict[str, str | int]) -> None:
        if self.events:
            # A fixture may have mocked `json.dumps`, or closed all descriptors.
            line = json.JSONEncoder().encode(event)
            with contextlib.suppress(OSError):
                self.events.write(f"{line}\n".encode())

    def name(self, nodeid: str) -> str:
        """As pytest's summary has it."""
        return self.config.cwd_relative_nodeid(nodeid)


class DeclaredOrder:
    """The tests that their authors mean to run after others. The whole file of such a test keeps its order."""

    def __init__(self, items: list[pytest.Item]) -> None:
        self.marked = {it for it in items if any(mark.name in ORDER_MARKERS for mark in it.iter_markers())}
        self.files = {file_of(it) for it in items if it in self.marked or is_step(it)}

    def sort(self, items: list[pytest.Item], keys: dict[pytest.Item, list[float]]) -> None:
        """Such files move as one block, since a marker may refer to another file."""
        block = min((keys[it] for it in items if file_of(it) in self.files), default=[])
        items.sort(key=lambda it: block if file_of(it) in self.files else keys[it])

    def with_prerequisites(self, items: list[pytest.Item], wanted: set[pytest.Item]) -> set[pytest.Item]:
        """A test may rely on any marked one before it, and a marked one on any at all."""
        kept: set[pytest.Item] = set()
        needed_files: set[str] = set()
        for position, item in reversed(list(enumerate(items))):
            if item in self.marked and (kept or item in wanted):
                return kept.union(items[: position + 1])
            if item in wanted or file_of(item) in needed_files:
                kept.add(item)
                needed_files |= self.files & {file_of(item)}
        return kept


def describe(error: pytest.ExceptionInfo[BaseException]) -> str:
    """A traceback without the frames that pytest hides. Python's own would read each source file."""
    lines = ["Traceback (most recent call last):"]
    for frame, number in traceback.walk_tb(error.tb):
        if not (frame.f_locals.get("__tracebackhide__") or frame.f_globals.get("__tracebackhide__")):
            lines.append(f'  File "{frame.f_code.co_filename}", line {number}, in {frame.f_code.co_name}')
    return "\n".join([*lines, error.exconly(tryshort=True)])


def file_of(item: pytest.Item) -> str:
    return item.nodeid.split("::")[0]


def is_step(item: pytest.Item) -> bool:
    """What is no function may be a cell of a notebook, or an example that goes on from the one before."""
    return not isinstance(item, pytest.Function) or bool(FIRST_OF_NUMBERED.match(item.name))


def is_sorted_by_conftest(config: pytest.Config) -> bool:
    """Watching the hook would not tell, since it changes nothing if the tests are in its order already."""
    hooks = config.pluginmanager.hook.pytest_collection_modifyitems.get_hookimpls()
    codes = [getattr(it.function, "__code__", None) for it in hooks if it.plugin_name.endswith("conftest.py")]
    return any({"sort", "sorted", "insert", "reverse"}.intersection(code.co_names) for code in codes if code)


def shuffled_keys(items: list[pytest.Item], seed: int) -> dict[pytest.Item, list[float]]:
    """The tests of a package, a module or a class stay together, so that its fixtures are set up once."""
    generator = random.Random(seed)
    keys: dict[str, float] = {}
    return {it: [keys.setdefault(node.nodeid, generator.random()) for node in it.listchain()] for it in items}


def hide_from_tests() -> None:
    """Tests get the user's own paths, and a pytest that they start does not find this plugin."""
    folder = os.path.dirname(__file__)
    sys.path[:] = [it for it in sys.path if it != folder]
    paths = os.environ.get("PYTHONPATH", "").split(":")
    others = [it for it in paths if it != folder]
    if not others:
        del os.environ["PYTHONPATH"]
    elif others != paths:
        os.environ["PYTHONPATH"] = ":".join(others)


def is_random_unseeded() -> bool:
    """Whether draws alone lead to the generator's state from the one that it had before any conftest.py."""
    is_worker = "PYTEST_XDIST_WORKER" in os.environ
    if not is_worker and not sys.argv[0].endswith(("pytest", "py.test", "pytest/__main__.py")):
        # A script may have seeded it before it called `pytest.main`.
        return False
    copy = random.Random(0)
    copy.setstate(UNSEEDED_STATE)
    # The last number is the position within the others.
    present = random.getstate()[1][:-1]
    for _ in range(MAX_RENEWALS):
        if copy.getstate()[1][:-1] == present:
            return True
        copy.getrandbits(TWISTER_BITS)
    return False


def reseed_numpy() -> None:
    with contextlib.suppress(KeyError, AttributeError):
        generator = sys.modules["numpy.random.mtrand"]._rand
        # `numpy.random.seed` drops the sequence from which the generator has seeded itself.
        if generator._bit_generator._seed_seq is not None:
            generator.seed()
