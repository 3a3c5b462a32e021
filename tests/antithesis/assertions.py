"""Makes assertions of each kind with Antithesis' SDK. The argument names the one that fails."""

import sys
import time

from antithesis.assertions import always, reachable, sometimes, unreachable
from antithesis.lifecycle import setup_complete
from antithesis.random import get_random

mistake, details = sys.argv[1], {"drawn": get_random()}
print(details)
setup_complete(details)
reachable("reached", details)
sometimes(True, "true at times", details)
sometimes(False, "never true", details)
always(mistake != "always", "always", details)
if mistake == "unreachable":
    unreachable("unreachable", details)
# The faults have begun by then, and the runs that share this start have their own seeds.
time.sleep(0.5)
always(mistake != "draw" or get_random() % 8 != 0, "draw", {})
