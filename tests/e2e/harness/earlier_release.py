"""Lets the programs of POSTRIDER_OLD_BIN write data that the present ones can read, but no longer write."""

import contextlib
import os

from .box import ROLES, merge, program
from .previous import OLD, old_version


@contextlib.contextmanager
def earlier_release(box, settings):
    """The block starts the box, whose file then has these settings too. Afterwards it is stopped and upgraded."""
    base = box.base
    box.base = lambda: merge(merge(base(), {"written_for": old_version(), "separate_users": False}), settings)
    for role in ROLES:
        box.processes[role].argv[0] = os.path.join(OLD, f"postrider-{role}")
    yield
    box.stop()
    box.base = base
    for role in ROLES:
        box.processes[role].argv[0] = program(f"postrider-{role}")
    box.start()
