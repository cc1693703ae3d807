"""A Postfix policy server."""
import socket
import threading


class Server:
    """answers: the action for each protocol state, or one for all; None: silence. once: closes after each answer."""

    def __init__(self, answers="DUNNO", once=False, port=0):
        self.answers, self.once, self.asked, self.connections = answers, once, [], 0
        self.socket = socket.create_server(("127.0.0.1", port))
        self.address = f"inet:127.0.0.1:{self.socket.getsockname()[1]}"
        self.sockets = [self.socket]
        threading.Thread(target=self.serve, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        for s in self.sockets:
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass
            s.close()

    def serve(self):
        while True:
            try:
                s, _ = self.socket.accept()
            except OSError:
                return
            self.sockets.append(s)
            self.connections += 1
            threading.Thread(target=self.talk, args=(s,), daemon=True).start()

    def talk(self, s):
        with s.makefile("rb") as f:
            while True:
                q = {}
                for line in iter(f.readline, b"\n"):
                    if not line:
                        return
                    name, value = line.decode().rstrip("\n").split("=", 1)
                    q[name] = value
                self.asked.append(q)
                action = (
                    self.answers.get(q["protocol_state"], "DUNNO") if isinstance(self.answers, dict) else self.answers
                )
                if action is None:
                    continue
                s.sendall(action if isinstance(action, bytes) else f"action={action}\n\n".encode())
                if self.once:
                    s.shutdown(socket.SHUT_RDWR)
                    return
