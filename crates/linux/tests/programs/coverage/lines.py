"""A comment says of some lines whether they run."""

import sys
import threading


def unused() -> None:
    print("unused")  # never


def work() -> None:
    try:
        int("x")  # runs
        print("parsed")  # never
    except ValueError:
        print("caught")  # runs


thread = threading.Thread(target=work)  # runs
thread.start()
thread.join()
if sys.argv[1:] == ["--trace"]:
    sys.settrace(None)  # never
print("done")  # runs
