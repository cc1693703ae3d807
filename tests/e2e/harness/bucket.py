"""A bucket with what Amazon has and SeaweedFS lacks: its paging tokens, host names, errors and Object Lock."""

import base64
import collections
import hashlib
import http.server
import itertools
import pathlib
import threading
import time
import urllib.parse

from .backups import recovery_key
from .ports import free_port

PAGE = 7
Version = collections.namedtuple("Version", "id time body")  # without a body it is a delete marker


def xml(**fields):
    return "".join(f"<{name}>{value}</{name}>" for name, value in fields.items())


def error(status, code, message="", **headers):
    return status, xml(Error=xml(Code=code, Message=message)).encode(), headers


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with self.server.lock:
            status, answer, headers = self.server.fault(self) or self.server.answer(self, body)
        self.send_response(status)
        for name, value in {"Content_Length": len(answer), "x_amz_version_id": 1, **headers}.items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        self.wfile.write(answer)

    do_PUT = do_DELETE = do_GET

    def log_message(self, *_):
        pass


class Bucket(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", free_port()), Handler)
        self.versions, self.ids, self.lock = collections.defaultdict(list), itertools.count(1), threading.Lock()
        self.fault, self.locked = lambda _: None, False
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def settings(self, directory):
        """libcurl takes every name under localhost for the loopback address."""
        path = pathlib.Path(directory, "credentials")
        lines = "[{}]\r\naws_access_key_id = \"{}\"\r\naws_secret_access_key = 'secret'\r\n"
        path.write_text(lines.format("other", "WRONG") + lines.format("default", "RIGHT"), encoding="utf-16")
        s3 = {"endpoint": f"http://localhost:{self.server_port}", "credentials_file": str(path)}
        s3 |= {"path_style": False}
        return {"to": "s3://mail", "key_file": recovery_key(directory), "s3": s3}

    def close(self):
        self.shutdown()
        self.server_close()

    def current(self, key):
        return self.versions[key][-1].body if self.versions.get(key) else None

    def empty(self, prefixes):
        """As `aws s3 rm --recursive` does. Returns the ids of the delete markers."""
        with self.lock:
            markers = {k: next(self.ids) for k in self.versions if k.startswith(prefixes) and self.current(k)}
            for key, id_ in markers.items():
                self.versions[key].append(Version(id_, time.time(), b""))
        return set(markers.values())

    def remove_versions(self, ids):
        with self.lock:
            for versions in self.versions.values():
                versions[:] = [v for v in versions if v.id not in ids]

    def version_ids(self, part):
        """Of the keys that contain this text."""
        with self.lock:
            return {v.id for key, versions in self.versions.items() if part in key for v in versions}

    def list_objects(self, query):
        if "continuation-token" in query:
            return error(403, "SignatureDoesNotMatch", "as with libcurl 8.14")
        keys = [k for k in sorted(self.versions) if k.startswith(query["prefix"]) and self.current(k)]
        keys = [k for k in keys if k > query.get("start-after", "")]
        more = xml(IsTruncated=str(len(keys) > PAGE).lower(), NextContinuationToken="a+b=")
        return 200, xml(ListBucketResult=more + "".join(xml(Contents=xml(Key=k)) for k in keys[:PAGE])).encode(), {}

    def list_versions(self, query):
        after = query.get("key-marker", ""), int(query.get("version-id-marker", 0))
        found = [(k, v) for k in sorted(self.versions) for v in self.versions[k] if k.startswith(query["prefix"])]
        found = [(k, v) for k, v in found if (k, v.id) > after]
        text = xml(IsTruncated=str(len(found) > PAGE).lower())
        for key, v in found[:PAGE]:
            when = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(v.time))
            fields = xml(Key=key, VersionId=v.id, IsLatest=str(v is self.versions[key][-1]).lower(), LastModified=when)
            text += xml(Version=fields) if v.body else xml(DeleteMarker=fields)
        if len(found) > PAGE:
            text += xml(NextKeyMarker=key, NextVersionIdMarker=v.id)
        return 200, xml(ListVersionsResult=text).encode(), {}

    def change(self, request, key, query, body):
        if body and request.headers["Content-MD5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
            return error(400, "InvalidRequest", "no checksum")
        if "versionId" not in query:
            self.versions[key].append(Version(next(self.ids), time.time(), body))
        elif self.locked:
            return error(403, "AccessDenied", "protected by object lock")
        else:
            self.versions[key] = [v for v in self.versions[key] if v.id != int(query["versionId"])]
        return 200, b"", {}

    def answer(self, request, body):
        key, _, query = request.path[1:].partition("?")
        query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        if not request.headers["Host"].startswith("mail.") or "=RIGHT/" not in request.headers["Authorization"]:
            return error(403, "AccessDenied")
        if request.command != "GET":
            return self.change(request, key, query, body)
        if not key:
            return self.list_versions(query) if "versions" in query else self.list_objects(query)
        return (200, self.current(key), {}) if self.current(key) else error(404, "NoSuchKey")
