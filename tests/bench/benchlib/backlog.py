"""A very long queue on one leader: its memory, its lists, and the time from a start to the first delivery."""
import json
import os
import re
import subprocess
import time

from . import SINK, SINK_PORT
from .system import read, resident
from .tools import Sink, load, wait_for_greeting

#: name -> messages, and what it is
BACKLOGS = {
    "m": (1000000, "a million messages of 2 KB deferred on one node"),
    "m10": (10000000, "ten million messages of 512 octets to a million domains wait in one shard"),
}
PER_DOMAIN = 10
COUNT_LIMIT_S = 900
LATER_S = 4 * 3600  # they become due within the longest pause between two attempts


def scheduler_rss(cgroup):
    """Resident set of the process that holds the queue, in MB."""
    sizes = [resident(p) for p in cgroup.processes() if re.search("postrider-(scheduler|node)", read(f"/proc/{p}/cmdline"))]
    return max(sizes, default=0) / 1e6


def timed(c, *words):
    start = time.time()
    done = c.cgroup.run(c.peer.command(*words), capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(words)}: {done.stderr[-200:]}")
    return time.time() - start


def look(c):
    r = c.result
    r["rss_scheduler_mb"] = scheduler_rss(c.cgroup)
    r["list_s"], r["shape_s"], r["dest_list_s"] = (timed(c, *words.split()) for words in ("queue list", "queue shape", "dest list"))


def restart(c):
    """The processes die where they stand; the destination is there when they come back."""
    c.cgroup.kill_now()
    c.sink = Sink(f"{SINK}:{SINK_PORT}")
    start = time.time()
    c.peer.start()
    c.result["complete"] = first_message(c, start)
    c.result["rss_restarted_mb"] = scheduler_rss(c.cgroup)


def first_message(c, start):
    """Restart to the first message at the sink; asks for a retry when all of it is deferred to later."""
    r = c.result
    r["greeting"] = wait_for_greeting(c.peer.address, 120)
    r["greeting_s"] = time.time() - start
    flushed = None
    while time.time() - start < 300:
        if c.sink.counters()[0] > 0:
            r["restart_to_dispatch_s"] = time.time() - (flushed or start) + (r["greeting_s"] if flushed else 0)
            return True
        if flushed is None and time.time() - start > r["greeting_s"] + 5:
            flushed = time.time()
            c.peer.flush()
        time.sleep(0.005)
    return False


def by_smtp(c, settle):
    r = c.result
    r["client"] = load(c.peer.address, c.n, sessions=100, size=2048, timeout=3600)
    r["accept_rate"] = r["client"].get("accepted", 0) / max(r["client"].get("secs", 1), 0.001)
    r["settle_s"] = settle(c, c.options.settle)
    look(c)
    restart(c)


def is_counted(c):
    """A new leader counts its flows in the background; until then lists have less to do."""
    done = c.cgroup.run(c.peer.command("queue", "shape", "-o", "json"), capture_output=True, text=True)
    return done.returncode == 0 and json.loads(done.stdout)["complete"]


def by_loader(c, _):
    """queue_bench writes to the shard's log while the scheduler is stopped."""
    c.peer.stop()
    queue = f"{c.peer.directory}/queue"
    member = re.search(r"^id (\d+)$", read(f"{queue}/identity"), re.M)[1]
    owner, start = os.stat(f"{queue}/shard-00"), time.time()
    subprocess.run([os.path.join(os.path.dirname(c.options.postrider), "queue_bench"), f"{queue}/shard-00", f"id={member}", f"messages={c.n}",
                    f"domains={c.n // PER_DOMAIN}", "bytes=512", f"later_s={LATER_S}", "window=4000"],
                   check=True, capture_output=True, user=owner.st_uid, group=owner.st_gid)
    c.result["accept_rate"] = c.n / (time.time() - start)
    start = time.time()
    restart(c)
    while not is_counted(c):
        if time.time() - start > COUNT_LIMIT_S:
            raise RuntimeError("the leader has not counted its queue")
        time.sleep(10)
    c.result["counted_s"] = time.time() - start
    look(c)


def run(c, settle):
    (by_smtp if c.work == "m" else by_loader)(c, settle)
    c.result["delivered"] = c.sink.counters()[0]
