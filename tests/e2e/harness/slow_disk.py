"""A disk that a test can slow down or hang (slow_disk.c)."""

import contextlib
import os
import pathlib

from .elections import library


class SlowDisk:
    def __init__(self, process):
        """Call this before the process starts."""
        self.path = pathlib.Path(process.directory, process.name + ".slow-disk")
        env = process.environment()
        preload = f"{env.get('LD_PRELOAD', os.environ.get('LD_PRELOAD', ''))} {library('slow_disk')}"
        process.environment = lambda: env | {"LD_PRELOAD": preload.strip(), "TEST_SLOW_DISK": str(self.path)}

    @contextlib.contextmanager
    def takes(self, seconds):
        with self.path.open("wb") as f:
            f.truncate(int(seconds * 1000))
        try:
            yield
        finally:
            self.path.unlink()

    def hangs(self):
        return self.takes(3600)
