"""A milter made with Sendmail's own libmilter, as a process: it notes each callback, and does what a plan says.

    python3 libmilter.py DIR CALLBACK...      listens on DIR/milter, reads DIR/plan at each callback, appends to DIR/calls
"""
import ctypes
import ctypes.util
import json
import os
import subprocess
import sys
from ctypes import CFUNCTYPE, POINTER, c_char_p, c_int, c_size_t, c_ulong, c_void_p

CONTINUE, REJECT, DISCARD, ACCEPT, TEMPFAIL, SKIP = 0, 1, 2, 3, 4, 8
ARGV = POINTER(c_char_p)
#: in the order of struct smfiDesc
CALLBACKS = {"connect": (c_char_p, c_void_p), "helo": (c_char_p,), "envfrom": (ARGV,), "envrcpt": (ARGV,), "header": (c_char_p, c_char_p), "eoh": (),
             "body": (c_void_p, c_size_t), "eom": (), "abort": (), "close": (), "unknown": (c_char_p,), "data": ()}
MACROS = ("j", "_", "i", "{daemon_name}", "{if_name}", "{if_addr}", "{tls_version}", "{cipher}", "{cipher_bits}",
          "{cert_subject}", "{cert_issuer}", "{auth_type}", "{auth_authen}",
          "{auth_ssf}", "{auth_author}", "{mail_addr}", "{mail_host}", "{mail_mailer}", "{rcpt_addr}", "{rcpt_host}", "{rcpt_mailer}", "{msg_id}")


def missing():
    return ctypes.util.find_library("milter") is None


class Libmilter:
    """callbacks: those that it registers; libmilter tells the mail server not to send the others."""

    def __init__(self, folder, callbacks=tuple(CALLBACKS)):
        from .box import die_with_parent
        from .wait import wait_until
        self.dir, self.address = folder, f"unix:{folder}/milter"
        os.mkdir(folder)
        self.plan()
        self.process = subprocess.Popen([sys.executable, "-I", __file__, folder, *callbacks], preexec_fn=die_with_parent)
        wait_until(lambda: os.path.exists(f"{folder}/ready"), 30, "libmilter listens")

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.process.kill()
        self.process.wait()

    def plan(self, **steps):
        """callback=[(function of libmilter without smfi_, arguments...), ..., what to return]. Forgets the calls so far."""
        with open(f"{self.dir}/plan.new", "w", encoding="utf-8") as f:
            json.dump(steps, f)
        os.replace(f"{self.dir}/plan.new", f"{self.dir}/plan")
        open(f"{self.dir}/calls", "w", encoding="utf-8").close()

    def calls(self, name=None):
        """Each has name, args and macros."""
        with open(f"{self.dir}/calls", encoding="utf-8") as f:
            return [c for c in (json.loads(line) for line in f if line.endswith("\n")) if name in (None, c["name"])]

    def names(self):
        return " ".join(c["name"] for c in self.calls())


def readable(name, args):
    if name == "body":
        return [args[1]]
    if name in ("envfrom", "envrcpt"):
        words = []
        while args[0][len(words)] is not None:
            words.append(args[0][len(words)])
        args = words
    return [a.decode() for a in args if isinstance(a, bytes)]


def serve(folder, wanted):
    lib = ctypes.CDLL(ctypes.util.find_library("milter"))
    lib.smfi_getsymval.restype = c_char_p

    def called(name, ctx, *args):
        ctx = c_void_p(ctx)
        with open(f"{folder}/plan", encoding="utf-8") as f:
            *steps, result = json.load(f).get(name, [CONTINUE])
        macros = {m: v.decode() for m in MACROS if (v := lib.smfi_getsymval(ctx, m.encode())) is not None}
        with open(f"{folder}/calls", "a", encoding="utf-8") as f:
            f.write(json.dumps({"name": name, "args": readable(name, args), "macros": macros}) + "\n")
        for function, *arguments in steps:
            if getattr(lib, "smfi_" + function)(ctx, *(a.encode() if isinstance(a, str) else a for a in arguments)) != 0:
                return TEMPFAIL
        return result

    types = {name: CFUNCTYPE(c_int, c_void_p, *args) for name, args in CALLBACKS.items()}

    class Description(ctypes.Structure):
        _fields_ = [("name", c_char_p), ("version", c_int), ("flags", c_ulong), *types.items(), ("negotiate", c_void_p)]

    d = Description(b"test", 0x01000001, 0xFF, **{name: types[name](lambda *a, name=name: called(name, *a)) for name in wanted})
    assert lib.smfi_setconn(f"unix:{folder}/milter".encode()) == 0 and lib.smfi_register(d) == 0 and lib.smfi_opensocket(1) == 0
    os.chmod(f"{folder}/milter", 0o666)
    open(f"{folder}/ready", "w", encoding="ascii").close()
    lib.smfi_main()


if __name__ == "__main__":
    serve(sys.argv[1], sys.argv[2:])
