"""Keys and certificates that are replaced, or whose folder hangs, while the daemons run."""

import contextlib
import ctypes
import itertools
import os
import pathlib

import dkim
import pytest
from harness import barrier, clock, tls
from harness.cli import Cli
from harness.dkim_keys import Keys
from harness.wait import wait_until

MNT_DETACH = 2
numbers = itertools.count()


def signs_with_the_published_key(box, keys):
    to = f"reader-{next(numbers)}@dest.example"
    box.submit(to)
    return dkim.verify(box.sink.one(to).content, dnsfunc=keys.txt)


def test_a_replaced_dkim_key_is_used(box):
    keys = Keys(box)
    keys.new("s")
    box.start(config=keys.config())
    assert signs_with_the_published_key(box, keys)
    renewed = keys.new("next", publish=False)
    keys.publish("s._domainkey.src.example", renewed["strings"])
    assert not signs_with_the_published_key(box, keys)
    os.rename(keys.entries[1]["key_file"], keys.entries[0]["key_file"])
    wait_until(lambda: signs_with_the_published_key(box, keys), 30, "the new key signs", poll=0.3)


def test_a_dkim_key_stays_in_use_while_its_file_is_broken(box):
    def failures():
        return [p for p in box.api.get("/api/v2/status")["problems"] if p["kind"] == "load_failed"]

    keys = Keys(box)
    keys.new("s")
    box.start(config=keys.config())
    file = pathlib.Path(keys.entries[0]["key_file"])
    whole = file.read_text()
    file.write_text(whole[:100])
    wait_until(failures, 30, "the broken file is a problem")
    assert signs_with_the_published_key(box, keys)
    file.write_text(whole)
    wait_until(lambda: not failures(), 30, failures)


@contextlib.contextmanager
def hanging(folder):
    """Covers it with a file system whose server never answers."""
    libc = ctypes.CDLL(None, use_errno=True)
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        pytest.skip("needs FUSE")
    with open("/dev/fuse", "r+b", buffering=0) as server:
        options = f"fd={server.fileno()},rootmode=40000,user_id=0,group_id=0,allow_other"
        if libc.mount(b"hanging", folder.encode(), b"fuse", 0, options.encode()) != 0:
            pytest.skip(f"cannot mount: {os.strerror(ctypes.get_errno())}")
        try:
            yield
        finally:
            libc.umount2(folder.encode(), MNT_DETACH)


def test_a_folder_of_certificates_that_hangs(box, monkeypatch):
    monkeypatch.setenv("LSAN_OPTIONS", "detect_leaks=0")  # at the exit it would wait for the thread that hangs
    os.mkdir(folder := f"{box.dir}/tls")
    certificate, key = tls.make(folder)
    files = {"certificate": certificate, "key": key}
    box.start(config={"ingress": {"certificates": [{"name": "main", **files}]}, "admin": {"tls": files}})
    clock.advance(25)  # new files are read again until their times can be trusted
    with hanging(folder):
        clock.advance(11)  # the scheduler looks at its certificate every ten seconds
        barrier.flush()
        assert Cli(box).json("status")["health"]["state"] == "good"
        with box.smtp() as c:
            c.ehlo()
            c.starttls()
        box.submit("a@dest.example")
        box.sink.one("a@dest.example")
        box.stop()
