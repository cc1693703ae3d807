"""A TCP relay between local processes. It can cut connections, or drop the data of one direction."""
import select
import socket
import struct
import threading

from .ports import free_port


class Relay:
    """Passes bytes between whoever connects to it and 127.0.0.1:target."""

    def __init__(self, target, port=None):
        self.target, self.port = target, port or free_port()
        self.lock = threading.Lock()
        self.pairs = []
        self.stopping = False
        self.swallow = None  # "up": what the client says is lost; "down": what the server says
        self.cut_at = None  # bytes: the next piece from the server that holds them is lost, with its connection; then None
        self.listener = socket.create_server(("127.0.0.1", self.port), reuse_port=False)
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def cut(self):
        """Resets all connections; data on its way is lost in both directions."""
        with self.lock:
            pairs, self.pairs = self.pairs, []
        for pair in pairs:
            for s in pair:
                try:
                    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                except OSError:
                    pass
                s.close()
        return len(pairs)

    def close(self):
        self.stopping = True
        self.listener.close()
        self.thread.join(5)
        self.cut()

    def _accept(self):
        client, _ = self.listener.accept()
        try:
            server = socket.create_connection(("127.0.0.1", self.target), 2)
        except OSError:
            client.close()
            return
        for s in (client, server):
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with self.lock:
            self.pairs.append((client, server))

    def _pass(self, pair, source):
        client, server = pair
        try:
            data = source.recv(1 << 16)
            if not data:
                raise OSError("end")
            if source is server and self.cut_at and self.cut_at in data:
                self.cut_at = None
                raise OSError("cut")
            if self.swallow == ("up" if source is client else "down"):
                return
            (server if source is client else client).sendall(data)
        except (OSError, ValueError):
            with self.lock:
                if pair in self.pairs:
                    self.pairs.remove(pair)
            client.close()
            server.close()

    def _run(self):
        while not self.stopping:
            with self.lock:
                sources = {s: p for p in self.pairs for s in p if s.fileno() >= 0}
            try:
                ready, _, _ = select.select([self.listener, *sources], [], [], 0.05)
            except (OSError, ValueError):
                continue  # one was closed meanwhile
            for s in ready:
                if s is self.listener:
                    try:
                        self._accept()
                    except OSError:
                        pass
                elif s.fileno() >= 0:
                    self._pass(sources[s], s)
