"""The postrider command as a person or a script uses it."""
import json
import os
import subprocess

from . import barrier, package_users
from .box import program, sanitizer_env
from .wait import wait_until


class Cli:
    def __init__(self, box):
        self.box = box

    def run(self, *words, **kw):
        """Tests invent their tenants and campaigns, so it confirms a new name when it is asked to."""
        r = self.run_once(*words, **kw)
        return self.run_once(*words, "--new-name", **kw) if r.returncode and "add --new-name" in r.stderr else r

    def run_once(self, *words, config=True, timeout=60, env=None, **kw):
        if words[:1] in (("notes",), ("cache",), ("events",)):
            barrier.flush()
        # Before the words: they may hold a "--".
        argv = [program("postrider"), *(["-c", self.box.config_path] if config else []), *words]
        e = sanitizer_env(self.box.dir, "postrider")
        e.update(env or {})
        return subprocess.run(argv, capture_output=True, text=True, timeout=timeout, env=e, cwd=self.box.dir,
                              stdin=subprocess.DEVNULL, **kw)

    def ok(self, *words, **kw):
        """Standard output of a command that must succeed."""
        r = self.run(*words, **kw)
        assert r.returncode == 0, f"postrider {' '.join(words)}: {r.returncode}\n{r.stdout[-1500:]}\n{r.stderr[-1500:]}"
        return r.stdout

    def delete(self, which):
        """Removes mail that a test leaves behind. A message stays until the deliverer that has it is done."""
        first = self.run("msg", "delete", "--yes", which).returncode
        assert first != 3 or which == "--all", "the queue may be empty, but a named message must exist"
        if first not in (0, 3):
            wait_until(lambda: self.run("msg", "delete", "--yes", which).returncode in (0, 3), 30, f"{which} deleted")

    def json(self, *words, **kw):
        return json.loads(self.ok(*words, "-o", "json", **kw))

    def lines(self, *words, **kw):
        return [json.loads(line) for line in self.ok(*words, "-o", "jsonl", **kw).splitlines()]


def supervised(box, *options):
    """`postrider run` on the box's configuration, as a Popen; its log in postrider-run.log."""
    box.write_config()
    if os.geteuid() == 0:  # the daemons give root up: their user needs the folder
        os.chown(box.dir, package_users.owner().pw_uid, -1)
        options += ("--user", package_users.owner().pw_name)
    with open(os.path.join(box.dir, "postrider-run.log"), "ab") as out:
        return subprocess.Popen([program("postrider"), "run", *options, "-c", box.config_path], stdout=out, stderr=out,
                                stdin=subprocess.DEVNULL, env=sanitizer_env(None, "run"), cwd=box.dir)
