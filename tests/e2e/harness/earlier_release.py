"""Lets the programs of POSTRIDER_OLD_BIN write data that the present ones can read, but no longer write."""

import contextlib
import os

from .box import ROLES, merge, program
from .previous import OLD, old_version


@contextlib.contextmanager
def earlier_release(box, settings, way_back=False):
    """The block starts the box, whose file then has these settings too. Afterwards it is stopped and upgraded."""
    base = box.base
    box.base = lambda: merge(merge(base(), {"written_for": old_version(), "separate_users": False}), settings)
    for role in ROLES:
        box.processes[role].argv[0] = os.path.join(OLD, f"postrider-{role}")
    yield
    box.stop()
    box.base = (lambda: {**base(), "rollback_to": old_version()}) if way_back else base
    for role in ROLES:
        box.processes[role].argv[0] = program(f"postrider-{role}")
    box.start()
    box.base = base
