"""The TCP traffic of a network namespace that the test has to itself."""

import collections
import contextlib
import socket
import struct
import threading

from . import netns

IPV4, TCP, SO_RCVBUFFORCE, SOL_PACKET, PACKET_STATISTICS = 0x0800, 6, 33, 263, 6
END = b"the end of this capture"


def own_network():
    """Everything that the test starts in this context has a loopback interface that nobody else uses."""
    return contextlib.closing(netns.Network([]))


class Capture:
    """A context. Afterwards `streams` has what was sent from one port to another."""

    def __init__(self):
        self.streams = collections.defaultdict(bytearray)
        self.wire = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
        self.wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 128 << 20)
        self.reader = threading.Thread(target=self.read, daemon=True)

    def __enter__(self):
        self.wire.bind(("lo", IPV4))
        self.reader.start()
        return self

    def read(self):
        while not (packet := self.wire.recv(1 << 17)).endswith(END):
            segment = packet[(packet[0] & 15) * 4 :]
            if packet[9] == TCP:
                self.streams[struct.unpack("!HH", segment[:4])] += segment[(segment[12] >> 4) * 4 :]

    def __exit__(self, *_):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            s.bind(("127.0.0.1", 0))
            s.sendto(END, s.getsockname())
        self.reader.join(60)
        _, dropped = struct.unpack("II", self.wire.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
        self.wire.close()
        assert not self.reader.is_alive() and dropped == 0, "the capture is not complete"

    def of(self, *ports):
        return b"".join(data for ends, data in self.streams.items() if set(ends) & set(ports))

    def without(self, *ports):
        return b"".join(data for ends, data in self.streams.items() if not set(ends) & set(ports))
