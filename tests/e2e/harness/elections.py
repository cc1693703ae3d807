"""Keeps a stall of the machine from causing elections (elections.c), until the test itself ends or freezes a
scheduler."""

import atexit
import functools
import os
import pathlib
import shutil
import subprocess
import tempfile

prevented_by_default = False  # conftest.py sets it for the tests of the plain run


@functools.cache
def library(source="elections"):
    """Compiles a C file of this folder for LD_PRELOAD."""
    folder = tempfile.mkdtemp(prefix="pr-elections-", dir="/var/tmp")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    path = f"{folder}/{source}.so"
    subprocess.run(
        ["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", f"{os.path.dirname(__file__)}/{source}.c", "-o", path], check=True
    )
    for name in (folder, path):
        os.chmod(name, 0o755)
    return path


class Elections:
    def __init__(self, directory):
        self.flag = pathlib.Path(directory, "no-elections")

    def environment(self):
        return {
            "LD_PRELOAD": f"{os.environ.get('LD_PRELOAD', '')} {library()}".strip(),
            "TEST_NO_ELECTIONS": str(self.flag),
        }

    def prevent(self):
        self.flag.touch()

    def allow(self):
        self.flag.unlink(missing_ok=True)
