"""The S3 cases of services.sh."""

import base64
import gzip
import hashlib
import os
import subprocess
from html import escape
from urllib.parse import unquote, urlsplit

from harness.nodes import IpfsKit, wait_for
from servers import http_server, self_signed, tls_proxy

KEYS = {"AWS_ACCESS_KEY_ID": "mock-id", "AWS_SECRET_ACCESS_KEY": "mock-secret"}


def error(status, code):
    return status, f"<Error><Code>{code}</Code></Error>", {}


class Bucket:
    """The bucket `b`, and a node that has its keys. A response of `intercept` replaces the bucket's own."""

    def __init__(self, network, objects=(), intercept=lambda _: None):
        self.objects, self.parts, self.requests, self.intercept = dict(objects), {}, [], intercept
        self.url = http_server(network, self.respond)
        self.node = network.keep(IpfsKit(network.options.program, network.path()))
        self.node.environment |= KEYS | {"HOME": str(network.work)}
        self.node.up()

    def remote(self, *arguments, status=0):
        return self.node.json("remote", *arguments, "--endpoint", self.url, status=status)

    def respond(self, request):
        key = request.key = unquote(urlsplit(request.path).path).removeprefix("/b/")
        self.requests.append(request)
        if response := self.intercept(request):
            return response
        if "list-type" in request.query:
            return 200, self.listing(request.query.get("prefix", "")), {}
        if request.command in ("PUT", "POST", "DELETE"):
            return self.write(request)
        if (body := self.objects.get(key)) is None:
            return error(404, "NoSuchKey")
        if "Range" not in request.headers:
            return 200, body, {}
        first, last = map(int, request.headers["Range"].removeprefix("bytes=").split("-"))
        return 206, body[first : last + 1], {"Content-Range": f"bytes {first}-{last}/{len(body)}"}

    def listing(self, prefix):
        time = "<LastModified>2026-01-01T00:00:00Z</LastModified>"
        sizes = [(key, len(body)) for key, body in sorted(self.objects.items()) if key.startswith(prefix)]
        rows = "".join(f"<Contents><Key>{escape(key)}</Key><Size>{size}</Size>{time}</Contents>" for key, size in sizes)
        return f"<ListBucketResult>{rows}</ListBucketResult>".replace("\r", "&#xD;")

    def write(self, request):
        if request.command == "DELETE":
            if "uploadId" not in request.query:
                self.objects.pop(request.key, None)
        elif "partNumber" in request.query:
            self.parts[int(request.query["partNumber"])] = request.body
        elif "uploadId" in request.query:
            self.objects[request.key] = b"".join(part for _, part in sorted(self.parts.items()))
        elif request.command == "PUT":
            self.objects[request.key] = request.body
        return 200, "<Result><UploadId>1</UploadId><ETag>1</ETag></Result>", {"ETag": "1"}


def odd_objects_are_listed_and_skipped(network):
    def intercept(request):
        if request.key == "gzip" and "gzip" not in request.headers.get("Accept-Encoding", ""):
            return 200, "text", {"Content-Length": None}
        return {"cold/a": error(403, "InvalidObjectState"), "denied": error(403, "AccessDenied")}.get(request.key)

    kept = {"lead": b"1", " a&b ": b"2", "gzip": gzip.compress(b"text")}
    odd = ["Icon\r", "a//b", "/lead", "a/../b", "marker/", "cold/a", "denied"]
    bucket = Bucket(network, kept | dict.fromkeys(odd, b"x"), intercept)
    report, out = bucket.remote("import", "s3://b", status=4), network.path()
    assert sorted(line.split(": ")[0] for line in report["left_out"]) == sorted(repr(key)[1:-1] for key in odd), report
    bucket.node.run("get", report["root"], "--to", out)
    assert {path.name: path.read_bytes() for path in out.iterdir()} == kept
    assert "E_REMOTE" in bucket.node.error("remote", "import", "s3://b/cold", "--endpoint", bucket.url)
    # After the listing and two objects, the whole account is refused.
    allowed = [None] * 3
    bucket.intercept = lambda _: allowed.pop() if allowed else error(403, "AccessDenied")
    assert "E_REMOTE" in bucket.node.error("remote", "import", "s3://b", "--endpoint", bucket.url)


def transfers_outlast_throttling(network):
    refusals = [error(503, "SlowDown")] * 6
    bucket = Bucket(network, {"a": b"1"}, lambda it: it.key == "a" and refusals and refusals.pop())
    assert bucket.remote("import", "s3://b")["files"] == 1
    refusals.append(error(400, "RequestTimeout"))
    bucket.intercept = lambda it: "partNumber" in it.query and refusals and refusals.pop()
    file = network.file(9 << 20)
    bucket.remote("export", bucket.node.add(file), "s3://b/large")
    assert bucket.objects["large"] == file.read_bytes() and not refusals


def writes_have_checksums_and_types(network):
    def object_lock(request):
        checksum = base64.b64encode(hashlib.sha256(request.body).digest()).decode()
        return request.command == "PUT" and request.headers["x-amz-checksum-sha256"] != checksum and error(400, "Lock")

    bucket = Bucket(network, intercept=object_lock)
    bucket.remote("export", bucket.node.add(network.file(9 << 20)), "s3://b/large")
    bucket.remote("export", bucket.node.add(network.file(10)), "s3://b/index.html")
    assert bucket.requests[-1].headers["Content-Type"] == "text/html"
    bucket.remote("add", "r", "s3://b/r")
    bucket.node.run("remote", "check", "r")


def an_export_replaces_no_object_that_appears_meanwhile(network):
    def race(request):
        if request.command in ("PUT", "POST") and set(request.query) <= {"uploadId"}:
            bucket.objects[request.key] = b"other"
        return request.headers["If-None-Match"] == "*" and error(412, "PreconditionFailed")

    bucket = Bucket(network, intercept=race)
    for size in (9 << 20, 10):
        cid = bucket.node.add(network.file(size))
        assert "E_DESTINATION" in bucket.node.error("remote", "export", cid, f"s3://b/{size}", "--endpoint", bucket.url)
        assert bucket.objects[str(size)] == b"other"
    bucket.intercept = lambda it: "If-None-Match" in it.headers and error(501, "NotImplemented")
    for size in (9 << 20, 10):
        assert bucket.remote("export", bucket.node.add(network.file(size)), f"s3://b/plain{size}")["written"] == 1
    bucket.intercept = lambda it: "partNumber" in it.query and bucket.objects.update(late=b"other")
    cid = bucket.node.add(network.file(9 << 20))
    bucket.node.error("remote", "export", cid, "s3://b/late", "--endpoint", bucket.url)
    assert bucket.objects["late"] == b"other"


def mistakes_and_retries_are_reported(network):
    refusals = [error(503, "SlowDown")]
    bucket = Bucket(network, {"a": b"1"}, lambda _: refusals and refusals.pop())
    command = ["remote", "import", "s3://b", "--endpoint", bucket.url, "--credentials", "r"]
    warnings = bucket.node.execute(*command).stderr.decode()
    assert "stored as [r]" in warnings and "SlowDown; retrying" in warnings, warnings
    file = bucket.node.directory / "remotes.credentials"
    file.touch(0o600)
    file.write_text("[r]\nserver_side_encrytion = AES256\n")
    assert "did you mean server_side_encryption" in bucket.node.error(*command)


def variables_apply_to_commands_but_move_no_remote(network):
    bucket, (certificate, context) = Bucket(network, {"a": b"1"}), self_signed(network)
    node, url = bucket.node, f"https://localhost:{tls_proxy(network, context, urlsplit(bucket.url).port)}"
    # Its endpoint is AWS, which this namespace has no route to.
    node.run("remote", "add", "before", "s3://b/before", "--backup-every", "never")
    node.stop()
    node.environment |= {"AWS_ENDPOINT_URL": url, "AWS_REGION": "eu-1", "AWS_CA_BUNDLE": str(certificate)}
    node.up().run("remote", "import", "s3://b")
    assert "/eu-1/" in bucket.requests[-1].headers["Authorization"]
    node.run("remote", "import", "s3://b", "--anonymous")
    assert "Authorization" not in bucket.requests[-1].headers
    added = node.json("remote", "add", "after", "s3://b/after")
    assert (added["endpoint"], added["region"]) == (url, "eu-1")
    node.run("remote", "check", "after")
    node.error("remote", "check", "before")
    assert not any("before" in request.path for request in bucket.requests)


def everything_completes_at_4_mbit(network):
    bucket, directory = Bucket(network), network.path()
    directory.mkdir()
    for number in range(16):
        (directory / str(number)).write_bytes(os.urandom(2 << 20))
    node, root = bucket.node, bucket.node.add(directory)
    node.timeout_seconds = 600
    slow = "ip link set lo mtu 1500 && tc qdisc add dev lo root tbf rate 4mbit burst 16k latency 200ms"
    subprocess.run(slow, shell=True, check=True)
    network.callback(subprocess.run, "tc qdisc del dev lo root", shell=True, check=True)
    bucket.remote("export", root, "s3://b/d")
    assert bucket.remote("import", "s3://b/d")["root"] == root
    bucket.remote("add", "r", "s3://b/r", "--pack-size", "10MiB")
    node.run("pin", "add", root, "--remote", "r")
    wait_for("the copy", lambda: "stored" in node.text("pin", "status", root), seconds=600, pause=2)


CASES = [
    odd_objects_are_listed_and_skipped,
    transfers_outlast_throttling,
    writes_have_checksums_and_types,
    an_export_replaces_no_object_that_appears_meanwhile,
    mistakes_and_retries_are_reported,
    variables_apply_to_commands_but_move_no_remote,
    everything_completes_at_4_mbit,
]
