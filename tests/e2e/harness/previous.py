"""The programs of earlier releases. tests/released/build.sh builds them."""

import functools
import os
import subprocess

OLD = os.environ.get("POSTRIDER_OLD_BIN")  # the previous release
TOO_OLD = os.environ.get("POSTRIDER_TOO_OLD_BIN")  # 0.5.0, the latest release that cannot run beside this one


@functools.cache
def old_version():
    return subprocess.check_output([f"{OLD}/postrider-scheduler", "--version"], text=True).split()[-1]
