"""A mail server that misbehaves at one stage of the session in one way, and counts what each client address does."""
import collections
import contextlib
import socket
import struct
import threading

STAGES = ("greeting", "ehlo", "starttls", "tls_ehlo", "mail", "rcpt", "data", "dot", "quit")
#: What it sends in place of a reply. Its own state follows the usual reply, unless the way is one of REFUSALS.
WAYS = {
    "closes": "",
    "resets": "",
    "closes_with_tls": "",
    "closes_in_the_line": "{code}-o",
    "closes_after_text": "out of memory\r\n",
    "closes_after_reply": "{reply}",
    "closes_after_extra_421": "{reply}421 4.4.2 bye\r\n",
    "closes_after_421": "421 4.3.2 not now\r\n",
    "defers": "{temporary} not now\r\n",
    "refuses": "{permanent} no\r\n",
    "unknown_command": "502 5.5.1 what\r\n",
    "code_changes": "451-wait\r\n{reply}",
    "similar_code": "{similar} ok\r\n",
    "bare_code": "{code}\r\n",
    "bare_lf": "{code} ok\n",
    "long_line": "{code} " + "x" * 5000 + "\r\n",
    "many_lines": "{code}-more\r\n" * 200 + "{reply}",
    "control_bytes": "{code} \0\x1b\xff\r\n",
    "text_before": "{text}\r\n{reply}",
    "text_inside": "{code}-ok\r\n{text}\r\n{reply}",
    "text_behind": "{reply}{text}\r\n",
    "twice": "{reply}{reply}",
}
REFUSALS = ("defers", "refuses", "unknown_command")


class OddReceiver:
    def __init__(self, address, stage, way, context, rng):
        self.host, self.stage, self.way, self.context = address[0], stage, way, context
        self.pipelining = rng.random() < 0.5
        self.offers_tls = rng.random() < 0.3 or "tls" in stage + way
        self.words = {"text": rng.choice(["", " ", "scanned: clean", "25 ok"]),
                      "temporary": rng.choice([450, 451, 452]), "permanent": rng.choice([550, 553, 554])}
        self.connections, self.copies = collections.Counter(), collections.Counter()
        self.listener = socket.create_server(address)
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                sock, (client, _) = self.listener.accept()
                self.connections[client] += 1
                threading.Thread(target=Session(self, sock, client).run, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


class Session:
    def __init__(self, receiver, sock, client):
        self.receiver, self.sock, self.client = receiver, sock, client
        self.buffer, self.tls, self.reached = b"", False, None

    def line(self):
        while b"\n" not in self.buffer:
            if not (data := self.sock.recv(65536)):
                raise EOFError
            self.buffer += data
        line, _, self.buffer = self.buffer.partition(b"\n")
        return line.decode("latin-1").strip()

    def say(self, stage, reply):
        """True if the command has succeeded."""
        r, code = self.receiver, int(reply[:3])
        way = r.way if stage == r.stage and (self.tls or r.way != "closes_with_tls") else ""
        if stage == "dot" and way not in (*REFUSALS, "closes_after_421", "closes_with_tls"):
            r.copies[self.client] += 1
        text = WAYS.get(way, "{reply}").format(reply=reply + "\r\n", code=code, similar=code + 2, **r.words)
        self.sock.sendall(text.encode("latin-1"))
        if way == "resets":
            self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            raise EOFError
        if way.startswith("closes"):
            self.sock.shutdown(socket.SHUT_WR)
            while True:  # unread input would turn the close into a reset, which may overtake the reply
                self.line()
        return way not in REFUSALS

    def content(self):
        while (line := self.line()) != ".":
            if line in ("RSET", "QUIT"):  # the client has missed the 354: spares it the time-out
                raise EOFError
        self.reached = None
        self.say("dot", "250 2.0.0 taken")

    def command(self, verb):
        r = self.receiver
        if verb == "EHLO":
            offers = "250-PIPELINING\r\n" * r.pipelining + "250-STARTTLS\r\n" * (r.offers_tls and not self.tls)
            self.say("tls_ehlo" if self.tls else "ehlo", f"250-odd.example\r\n{offers}250 8BITMIME")
        elif verb == "STARTTLS":
            if self.say("starttls", "220 2.0.0 go ahead"):
                self.sock, self.tls = r.context.wrap_socket(self.sock, server_side=True), True
        elif (self.reached, verb) in ((None, "MAIL"), ("MAIL", "RCPT")):
            if self.say(verb.lower(), "250 ok"):
                self.reached = verb
        elif (self.reached, verb) == ("RCPT", "DATA"):
            if self.say("data", "354 go ahead"):
                self.content()
        elif verb in ("HELO", "RSET"):
            self.reached = None
            self.say(None, "250 ok")
        else:
            self.say(None, "503 5.5.1 bad sequence")

    def run(self):
        with contextlib.suppress(OSError, EOFError):
            self.say("greeting", "220 odd.example ESMTP")
            while (verb := self.line().partition(" ")[0]) != "QUIT":
                self.command(verb)
            self.say("quit", "221 2.0.0 bye")
        self.sock.close()
