"""A Postrider with exactly the capabilities of the package's units, so its files must really belong to `postrider`."""

import contextlib
import os
import pathlib

from .accounts import DAEMONS, Accounts
from .box import BIN, ROLES, Box, Process
from .package_users import unit_capabilities
from .reach import Role


class SeparatedBox(Box):
    def __init__(self, name, config=None, users=()):
        super().__init__(name, config)
        a = self.accounts = Accounts(self.open_dir, users)
        a.mounts[a.folder("bin")] = BIN  # the checkout may be closed to other users
        self.spool = a.folder("spool", DAEMONS, 0o3733)
        os.chown(self.dir, 0, a.uid[DAEMONS])
        os.chmod(self.dir, 0o750)
        for role in ROLES:
            self.processes[role] = Process(role, self.daemon(role, self.config_path), self.dir)

    def service(self, unit, *argv):
        """The command line that starts a program as that unit does."""
        program, *arguments = argv
        line = [f"{self.open_dir}/bin/{program}", *arguments]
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
