"""A running `postrider dev`."""
import json
import os
import signal
import subprocess

from .box import program, sanitizer_env
from .cli import Cli
from .wait import wait_until


class Trial:
    """A running `postrider dev`. The other commands find it as a user's would: by the link in the temporary folder."""

    def __init__(self, box, *options):
        self.box, self.cli, self.out = box, Cli(box), os.path.join(box.dir, "dev.out")
        self.env = {"TMPDIR": box.dir}
        os.chmod(box.dir, 0o1777)  # as /tmp: started by root, the daemons are somebody else
        with open(self.out, "wb") as out:
            self.popen = subprocess.Popen(
                [program("postrider"), "dev", *options],
                stdout=out,
                stderr=out,
                stdin=subprocess.DEVNULL,
                env={**sanitizer_env(box.dir, "dev"), **self.env},
                cwd=box.dir,
            )
        wait_until(lambda: "Ctrl-C ends it" in self.said() or self.popen.poll() is not None, 90, self.said)
        assert self.popen.poll() is None, self.said()

    def said(self):
        with open(self.out) as f:
            return f.read()

    def run(self, *words, **kw):
        return self.cli.run(*words, config=False, env=self.env, **kw)

    def json(self, *words, code=0, **kw):
        r = self.run(*words, "-o", "json", **kw)
        assert r.returncode == code, f"{words}: {r.returncode}\n{r.stdout}\n{r.stderr}"
        return json.loads(r.stdout)

    def stop(self):
        self.popen.send_signal(signal.SIGINT)
        assert self.popen.wait(60) == 0, self.said()
