"""A daemon that is short of memory or files, or has an expired certificate, says so and goes on; a stop waits for no
neighbour."""
import os
import socket

from harness.cli import Cli
from harness.milter import Milter, hang
from harness.ports import free_port
from harness.published import Authority
from harness.smtp import Smtp, mail
from harness.wait import wait_until

from harness.policy_server import Server
from harness.reload import reload

MIB = 1 << 20


def test_clients_beyond_the_open_files(box):
    box.start(config={"log": {"level": "info"}})
    ingress = box.processes["ingress"]
    ingress.limit_files(200)
    with box.smtp() as early:
        idle = [socket.create_connection(box.address, 20, (f"127.0.1.{i % 50 + 1}", 0)) for i in range(250)]
        assert {s.recv(100)[:4] for s in idle} == {b"220 ", b"421 "}
        assert box.admin("ingress").status_of("/livez") == 200
        ingress.log.wait("problem", kind="files_low")
        early.message("s@src.example", "early@dest.example", mail())

        # With no descriptor left at all, a waiting client does not keep the thread from its sessions.
        ingress.limit_files(3)
        late = [socket.create_connection(box.address, 20) for _ in range(8)]
        early.message("s@src.example", "still@dest.example", mail())
    for s in idle:
        s.close()
    ingress.limit_files(1000)
    for s in late:
        with s:
            assert s.recv(100).startswith(b"220 ")
    box.submit("after@dest.example")
    box.sink.one("after@dest.example")


def test_connections_to_the_bus_leave_the_scheduler_its_files(box):
    box.start(config={"log": {"level": "info"}})
    scheduler = box.processes["scheduler"]
    scheduler.limit_files(300)
    idle = [socket.socket(socket.AF_UNIX) for _ in range(300)]
    for s in idle:
        s.connect(os.path.join(box.config["runtime_dir"], "bus"))
    scheduler.log.wait("problem", kind="files_low")
    box.submit("a@dest.example")
    box.sink.one("a@dest.example")
    for s in idle:
        s.close()
    box.wait_ready()


def test_reload_leaves_what_needs_a_restart(box):
    box.start()
    node = {"name": "q1", "address": f"tcp://127.0.0.1:{free_port()}"}
    reload(box, {"hostname": "new.test.example", "cluster": {"node": "q1", "nodes": [node]},
                 "ingress": {"limits": {"message_size": "1MiB"}}})
    with box.smtp() as c:
        assert c.extensions["SIZE"] == [str(MIB)]
        c.message("s@src.example", "a@dest.example", mail())
    assert b"by mx.test.example" in box.sink.one("a@dest.example").content
    assert {"hostname", "cluster.nodes[q1].address"} <= {c["path"] for c in box.api.get("/api/v1/config")["restart"]}


def test_expired_certificate(box):
    expired, key = Authority(box.dir).issue("mx.test.example", days=-3)  # by both clocks
    files = {"certificate": expired, "key": key}
    box.start(
        config={"ingress": {"listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "tls": files}]}}
    )
    box.log("ingress").wait("problem", kind="certificate_expired", subject=files["certificate"])
    check = Cli(box).run("config", "check")
    assert check.returncode == 0 and "has expired" in check.stdout + check.stderr
    assert f"{files['certificate']} is no longer valid" in Cli(box).run("doctor").stdout


def test_stop_while_neighbours_are_silent(box):
    """Each client is told to try again; without that it would be cut off at the end of the drain."""
    ports = {name: free_port() for name in ("policy", "milter", "table", "filter", "back")}
    with Server(None) as policy, Milter(answers={"E": hang}) as milter, socket.create_server(("127.0.0.1", 0)) as mute:
        silent = mute.getsockname()[1]
        extra = {"filter": {"proxy_filter": "f"}, "back": {"kind": "private", "filtered": True}}
        box.start(
            config={
                "tables": [
                    {
                        "name": "t",
                        "type": "socketmap",
                        "servers": [f"127.0.0.1:{silent}"],
                        "query": "map",
                        "timeout": "1m",
                    }
                ],
                "routes": [{"domain": "filter:f", "via": f"[127.0.0.1]:{silent}"}],
                "ingress": {
                    "listeners": [
                        {"name": n, "address": f"127.0.0.1:{p}", **extra.get(n, {})} for n, p in ports.items()
                    ],
                    "policy_services": [{"name": "p", "address": policy.address}],
                    "milters": [{"name": "m", "address": milter.address, "listeners": ["milter"]}],
                    "restrictions": {
                        "rcpt": [
                            {"if": "policy_service", "service": "p", "listeners": ["policy"]},
                            {"if": "recipient_table", "table": "t", "listeners": ["table"]},
                        ]
                    },
                },
            }
        )
        clients = {
            name: Smtp(("127.0.0.1", ports[name]), timeout=60) for name in ("policy", "table", "milter", "filter")
        }
        for name, c in clients.items():
            if name in ("policy", "table"):
                c.expect("MAIL FROM:<s@src.example>", 250)
                c.send(b"RCPT TO:<a@dest.example>\r\n")
            else:
                c.envelope("s@src.example", "a@dest.example")
                c.expect("DATA", 354)
                c.send(b"Subject: x\r\n\r\nhello\r\n.\r\n")
        wait_until(lambda: policy.asked and milter.said("E"), 20, "policy server and milter are asked")
        assert box.processes["ingress"].stop() == 0
        for c in clients.values():
            with c:
                assert c.reply() == 421
        assert len(box.log("ingress").wait("check_abandoned", len(clients))) == len(clients)
    assert not box.messages()


def test_large_mail_with_little_memory(box):
    """A thread's share has no room to read ahead, so it asks for one chunk at a time."""
    box.start(roles=("scheduler", "ingress"))
    box.start(roles=("deliverer",), config={"memory": "64MiB", "delivery": {"threads": 9}})
    assert box.log("deliverer").wait("memory_budget", bytes=str(64 * MIB))
    body = "".join(f"line {i} of a large message\r\n" for i in range(40000))
    for i in range(3):
        box.submit(f"r{i}@dest.example", mail(body=body))
    for i in range(3):
        assert box.sink.one(f"r{i}@dest.example").content.endswith(body.encode())
