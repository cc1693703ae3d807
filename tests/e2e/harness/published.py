"""What other domains run for DANE, MTA-STS and TLS reports: a certificate authority, a web server, and mail hosts in a signed DNS."""
import datetime
import gzip
import http.server
import itertools
import json
import ssl
import threading

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from .dnssec import Dnssec
from .ports import free_port
from .tls import server_context
from .wait import wait_until

POLICY_PATH = "/.well-known/mta-sts.txt"


class Authority:
    def __init__(self, directory, name="authority"):
        self.dir, self.name, self.numbers = directory, name, itertools.count()
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.pem = self._make(name, self.key, 30, x509.BasicConstraints(ca=True, path_length=None))
        self.file = self._write("crt", self.pem)

    def issue(self, *names, days=30):
        """(certificate file with the chain, key file); days below zero: it has expired."""
        key = ec.generate_private_key(ec.SECP256R1())
        pem = self._make(names[0][-64:], key, days, x509.SubjectAlternativeName([x509.DNSName(n) for n in names]))
        secret = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        return self._write("crt", pem + self.pem), self._write("key", secret)

    def _make(self, subject, key, days, extension):
        def name(text):
            return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, text)])

        now = datetime.datetime.now(datetime.timezone.utc)
        return (x509.CertificateBuilder().subject_name(name(subject)).issuer_name(name(self.name)).public_key(key.public_key())
                .serial_number(x509.random_serial_number()).not_valid_before(now - datetime.timedelta(days=60))
                .not_valid_after(now + datetime.timedelta(days=days)).add_extension(extension, isinstance(extension, x509.BasicConstraints))
                .sign(self.key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))

    def _write(self, suffix, octets):
        path = f"{self.dir}/{self.name}-{next(self.numbers)}.{suffix}"
        with open(path, "wb") as f:
            f.write(octets)
        return path


class Web:
    """HTTPS for any host name. pages: (host, path) -> text, (status, fields, text), or a function that returns either."""

    def __init__(self, authority):
        self.authority, self.port = authority, free_port()
        self.pages, self.certificates = {}, {}  # host -> (certificate, key), if it is not to get a good one
        self.requests, self.reports = [], []    # (host, path); JSON of the reports that were accepted
        self.lock = threading.Lock()
        web = self
        context = self.context = server_context(*authority.issue("web.example"))
        context.sni_callback = self._choose

        class Handler(http.server.BaseHTTPRequestHandler):
            def handle(self):
                try:
                    with context.wrap_socket(self.request, server_side=True) as self.request:
                        self.setup()
                        super().handle()
                except (ssl.SSLError, OSError):
                    pass

            def do_GET(self):
                where = (self.headers["Host"].split(":")[0], self.path)
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                web.requests.append(where)
                page = web.pages.get(where, (404, {}, ""))
                page = page() if callable(page) else page
                status, fields, text = (200, {"Content-Type": "text/plain"}, page) if isinstance(page, str) else page
                if self.command == "POST" and status == 200 and self.headers["Content-Type"] == "application/tlsrpt+gzip":
                    web.reports.append(json.loads(gzip.decompress(body)))
                self.send_response(status)
                for name, value in {**fields, "Content-Length": len(text)}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(text.encode())

            do_POST = do_GET

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def _choose(self, sock, host, _):
        with self.lock:
            if host not in self.certificates:
                self.certificates[host] = self.authority.issue(host)
            sock.context = server_context(*self.certificates[host])

    def fetches(self, domain):
        return self.requests.count((f"mta-sts.{domain}", POLICY_PATH))

    def close(self):
        self.server.shutdown()
        self.server.server_close()


class World:
    """The domains that a box sends to. Call dns.publish() after setting them up."""

    def __init__(self, box):
        self.box, self.dns = box, Dnssec()
        self.authority, self.stranger = Authority(box.dir), Authority(box.dir, "stranger")
        self.web = Web(self.authority)
        self.dns.mx("src.example", (10, "mx.src.example", box.sink.host))

    def settings(self, **delivery):
        return {"queue": {"retry": ["1h"], "delay_warning": "0s"},
                "delivery": {"tls": "dane", "dns": self.dns.settings, "tls_ca_file": self.authority.file,
                             "mta_sts": {"port": self.web.port, "timeout": "1m"}, **delivery}}

    def host(self, name, certificate=True, **kw):
        """A sink at that name. certificate: True for a good one, None for no TLS."""
        certificate = self.authority.issue(name) if certificate is True else certificate
        s = self.box.new_sink(host=self.box.host(), name=name, tls=certificate and server_context(*certificate), **kw)
        s.certificate = certificate and certificate[0]
        self.dns.set(name, "A", s.host)
        return s

    def domain(self, name, certificate=True, **kw):
        """A domain with one host, mx.NAME; returns its sink."""
        s = self.host(f"mx.{name}", certificate, **kw)
        self.dns.mx(name, (10, s.name, None))
        return s

    def tlsa(self, sink, *certificates, **form):
        self.dns.tlsa(sink.name, sink.port, *(certificates or [sink.certificate]), **form)

    def policy(self, domain, mode="enforce", mx=None, id_="1", max_age=86400, page=None):
        text = f"version: STSv1\r\nmode: {mode}\r\nmx: {mx or 'mx.' + domain}\r\nmax_age: {max_age}\r\n"
        self.web.pages[f"mta-sts.{domain}", POLICY_PATH] = page or text
        self.dns.txt(f"_mta-sts.{domain}", f"v=STSv1; id={id_}")
        self.dns.set(f"mta-sts.{domain}", "A", "127.0.0.1")
        return text

    def send(self, rcpt, **kw):
        """Submits a message; returns the log record of its first attempt."""
        return self.outcome(self.box.submit(rcpt, **kw))

    def outcome(self, id_):
        logs = [p.log for name, p in self.box.processes.items() if name.startswith("deliverer")]
        return wait_until(lambda: [r for log in logs for r in log.events("delivery", id=id_)], 40, f"an attempt for {id_}", poll=0.05)[0]

    def close(self):
        try:
            self.box.close()
        finally:
            self.web.close()
            self.dns.close()
