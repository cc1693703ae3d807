"""TLS and SASL for librdkafka's mock brokers, which have neither: a listener in front of each asks for a client certificate and for
SCRAM-SHA-512 (RFC 5802), and then passes the requests on."""
import base64
import hashlib
import hmac
import socket
import ssl
import struct
import threading

from harness import tls

HANDSHAKE, VERSIONS, AUTHENTICATE, LOGIN_FAILED = 17, 18, 36, 58


def frame(stream):
    size, = struct.unpack(">i", stream.read(4))
    return stream.read(size)


def sized(data, form=">i"):
    return struct.pack(form, len(data)) + data


class KafkaFront:
    def __init__(self, kafka, certificate, client_ca, user, password):
        self.client_ca, self.user, self.password, self.logins = client_ca, user, password, []
        self.show(certificate)
        self.listeners = {int(b.rsplit(":", 1)[1]): socket.create_server(("127.0.0.1", 0)) for b in kafka.brokers}
        self.ports = {behind: s.getsockname()[1] for behind, s in self.listeners.items()}
        self.brokers = [f"localhost:{port}" for port in self.ports.values()]
        for behind in self.listeners:
            threading.Thread(target=self.accept, args=(behind,), daemon=True).start()

    def show(self, certificate):
        context = tls.server_context(*certificate)
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(self.client_ca)
        self.context = context

    def accept(self, behind):
        try:
            while True:
                threading.Thread(target=self.serve, args=(self.listeners[behind].accept()[0], behind), daemon=True).start()
        except OSError:
            pass

    def scram(self, client):
        """Is sent each message of the client, and yields the answer; None for a wrong proof."""
        first = (yield).split(b",", 2)[2]
        user, nonce = (field[2:] for field in first.split(b","))
        challenge = b"r=%sfront,s=%s,i=4096" % (nonce, base64.b64encode(b"salt"))
        last, proof = (yield challenge).rsplit(b",p=", 1)
        salted, said = hashlib.pbkdf2_hmac("sha512", self.password.encode(), b"salt", 4096), b",".join((first, challenge, last))
        key = hmac.digest(salted, b"Client Key", "sha512")
        right = bytes(a ^ b for a, b in zip(key, hmac.digest(hashlib.sha512(key).digest(), said, "sha512")))
        if user != self.user.encode() or base64.b64decode(proof) != right:
            yield None
        self.logins.append(client.getpeercert()["subject"][0][0][1])
        yield b"v=" + base64.b64encode(hmac.digest(hmac.digest(salted, b"Server Key", "sha512"), said, "sha512"))

    def serve(self, plain, behind):
        client = self.context.wrap_socket(plain, server_side=True, do_handshake_on_connect=False)
        try:
            client.do_handshake()
            with socket.create_connection(("127.0.0.1", behind)) as broker, client.makefile("rb") as asked, broker.makefile("rb") as answered:
                self.converse(client, asked, broker, answered)
        except ssl.SSLError:
            with socket.socket(fileno=client.detach()) as rest:  # closing with unread input would destroy the alert
                try:
                    while rest.recv(4096):
                        pass
                except OSError:
                    pass
        except (OSError, struct.error):
            pass
        finally:
            client.close()

    def converse(self, client, asked, broker, answered):
        login, known = self.scram(client), False
        next(login)
        while True:
            request = frame(asked)
            key, version, number, name_len = struct.unpack_from(">hh4sh", request)
            if key == HANDSHAKE:
                answer = number + struct.pack(">hi", 0, 1) + sized(b"SCRAM-SHA-512", ">h")
            elif key == AUTHENTICATE:
                step = login.send(request[10 + name_len + 4:])
                known = step is not None and step.startswith(b"v=")
                answer = number + struct.pack(">h", 0 if step else LOGIN_FAILED) + sized(b"" if step else b"wrong password", ">h") + sized(step or b"")
            elif key == VERSIONS or known:
                broker.sendall(sized(request))
                answer = frame(answered)
            else:
                return
            if key == VERSIONS and version < 3:  # the mock refuses the later form
                answer = answer[:6] + struct.pack(">i6h", struct.unpack_from(">i", answer, 6)[0] + 2, HANDSHAKE, 0, 1, AUTHENTICATE, 0, 0) + answer[10:]
            for behind, port in self.ports.items():
                answer = answer.replace(b"127.0.0.1" + struct.pack(">i", behind), b"localhost" + struct.pack(">i", port))
            client.sendall(sized(answer))

    def close(self):
        for s in self.listeners.values():
            s.shutdown(socket.SHUT_RDWR)
            s.close()
