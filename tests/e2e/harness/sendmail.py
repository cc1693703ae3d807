"""The sendmail family of commands."""
import os
import subprocess

from .box import program, sanitizer_env


class Family:
    """The commands as links, as a package installs them."""

    def __init__(self, box):
        self.box = box
        self.dir = os.path.join(box.dir, "links")
        os.makedirs(self.dir, exist_ok=True)
        for name in (
            "sendmail",
            "mailq",
            "newaliases",
            "postqueue",
            "postsuper",
            "postmap",
            "postalias",
            "postcat",
            "qshape",
            "postfix",
        ):
            if not os.path.lexists(os.path.join(self.dir, name)):
                os.symlink(program("postrider"), os.path.join(self.dir, name))

    def run(self, name, *args, text="", **kw):
        env = sanitizer_env(self.box.dir, name)
        env["POSTRIDER_CONFIG"] = self.box.config_path
        if isinstance(text, str):
            text = text.encode()
        r = subprocess.run([os.path.join(self.dir, name), *args], input=text, capture_output=True, env=env, timeout=60,
                           cwd=self.box.dir, **kw)
        r.out, r.err = r.stdout.decode(), r.stderr.decode()
        return r

    def ok(self, name, *args, **kw):
        r = self.run(name, *args, **kw)
        assert r.returncode == 0, f"{name} {args}: {r.returncode}\n{r.out}\n{r.err}"
        return r.out
