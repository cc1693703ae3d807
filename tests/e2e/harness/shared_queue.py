"""A box whose scheduler and deliverer serve all tests of a file. Each test starts an ingress with settings of its
own."""
import os
import shutil

from .box import Box
from .cli import Cli


class SharedQueue(Box):
    def __init__(self, name):
        super().__init__(name)
        super().start(["scheduler", "deliverer"])
        self.kept = set(os.listdir(self.dir))

    def start(self, config):
        assert set(config) == {"ingress"}, "the other daemons would not see these settings"
        return super().start(["ingress"], config)

    def clear(self):
        """Stops the ingress, and removes what the test has left in the queue, the sink and the directory."""
        ingress = self.processes["ingress"]
        assert ingress.stop() == 0, ingress.log.tail()
        reports = self.sanitizer_reports()
        assert not reports, reports
        self.overrides = {}
        self.write_config()
        if self.messages():
            Cli(self).delete("--all")
            self.queue_empty()
        with self.sink.lock:
            self.sink.transactions.clear()
        for folder, kept in ((self.dir, self.kept), (self.open_dir, set())):
            for name in set(os.listdir(folder)) - kept:
                path = os.path.join(folder, name)
                (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)
