"""A Postrider with the users of the package, the capabilities of its units, and a closed directory for its files."""

import contextlib
import os
import pathlib
import shutil
import tempfile

from .accounts import DAEMONS, Accounts, unit_capabilities
from .box import BIN, ROLES, Box, Process
from .reach import Role

USERS = {role: f"{DAEMONS}-{role}" for role in ("ingress", "deliverer")}


class SeparatedBox(Box):
    def __init__(self, name, config=None, users=()):
        super().__init__(name, config)
        self.open_dir = tempfile.mkdtemp(prefix="pr-", dir="/var/tmp")  # for what all users reach
        os.chmod(self.open_dir, 0o755)
        a = self.accounts = Accounts(self.open_dir, [*USERS.values(), *users])
        for user in USERS.values():
            a.add_to_group(DAEMONS, user)
        a.mounts[a.folder("bin")] = BIN  # the checkout may be closed to other users
        # The search for leaks traces its own process, which these daemons forbid. They cannot write reports to files.
        self.env = "env ASAN_OPTIONS=detect_leaks=0:exitcode=99 LSAN_OPTIONS= UBSAN_OPTIONS=print_stacktrace=1".split()
        self.spool = a.folder("spool", DAEMONS, 0o3733)
        os.chown(self.dir, 0, a.uid[DAEMONS])
        os.chmod(self.dir, 0o750)
        for role in ROLES:
            self.processes[role].argv = self.daemon(role, self.config_path)

    def service(self, unit, *argv):
        """The command line that starts a program as that unit does."""
        program, *arguments = argv
        line = [*self.env, f"{self.open_dir}/bin/{program}", *arguments]
        return self.accounts.command(line, DAEMONS, unit_capabilities(unit))

    def daemon(self, role, config_path):
        return self.service(f"postrider-{role}", f"postrider-{role}", "-c", config_path)

    def supervisor(self):
        argv = self.service("postrider", "postrider", "run", "-c", self.config_path)
        return self.processes.setdefault("run", Process("run", argv, self.dir))

    def base(self):
        return {
            **super().base(),
            "runtime_dir": f"{self.dir}/data/run",
            "sendmail": {"spool": str(self.spool)},
        }

    def give_files(self):
        """Everything becomes the daemons' own, as the manual says of keys."""
        for path in pathlib.Path(self.dir).rglob("*"):
            with contextlib.suppress(FileNotFoundError):  # a running scheduler renames and deletes files
                if path.lstat().st_uid == 0 and path.suffix != ".log":
                    self.accounts.give(path, DAEMONS, 0o750 if path.is_dir() else 0o600)

    def write_config(self, extra=None):
        config = super().write_config(extra)
        os.makedirs(config["runtime_dir"], exist_ok=True)
        self.give_files()
        self.accounts.give(pathlib.Path(self.config_path), "root", 0o644)
        return config

    def roles(self):
        return {role: Role(self.processes[role].pid) for role in ROLES}

    def close(self):
        try:
            super().close()
        finally:
            shutil.rmtree(self.open_dir)
