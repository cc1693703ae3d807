"""A name server that computes its answers. The one of the end-to-end tests would use more processor time than the
MTA."""
import asyncio
import struct

A, MX, TXT = 1, 15, 16


def mx_record(exchanger: str) -> bytes:
    name = "".join(chr(len(label)) + label for label in exchanger.split("."))
    return f"\0\0{name}\0".encode()


def txt_record(text: bytes) -> bytes:
    parts = (text[at : at + 255] for at in range(0, len(text), 255))
    return b"".join(bytes([len(part)]) + part for part in parts)


class QuickNameServer(asyncio.DatagramProtocol):
    def record(self, labels: list[str], kind: int) -> bytes | None:
        """The data of the only record of this name and type, if there is one."""
        raise NotImplementedError

    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, data, sender):
        labels, rest = [], data[12:]
        while rest[0]:
            labels.append(rest[1 : rest[0] + 1].decode().lower())
            rest = rest[rest[0] + 1 :]
        kind = rest[2]
        value = self.record(labels, kind)
        answer = struct.pack("!HHHIH", 0xC00C, kind, 1, 3600, len(value)) + value if value else b""
        header = struct.pack("!2s5H", data, 0x8180, 1, bool(answer), 0, 0)
        self.transport.sendto(header + data[12 : len(data) - len(rest) + 5] + answer, sender)
