"""`Request`, and `observe`, which sends one and reduces the response to the fields that are compared."""

import hashlib
import http.client
import io
import re
import tarfile
import time
from dataclasses import dataclass, field, replace
from html.parser import HTMLParser
from urllib.parse import unquote, urljoin, urlsplit

from compare_content import INJECTED_ID
from compare_formats import read_car

CORS_HEADERS = tuple(
    f"access-control-{name}" for name in ("allow-origin", "allow-methods", "allow-headers", "expose-headers")
)
CONTENT_HEADERS = (
    "accept-ranges",
    "cache-control",
    "content-disposition",
    "content-location",
    "content-range",
    "content-type",
    "etag",
    "last-modified",
    "x-content-type-options",
    "x-ipfs-path",
    "x-ipfs-roots",
)
YEAR_SECONDS = 365 * 24 * 3600


@dataclass(frozen=True)
class Request:
    name: str
    target: str
    headers: dict = field(default_factory=dict)
    method: str = "GET"
    tunnel: bool = False  # Send CONNECT first, on the same connection.
    revalidate: bool = False  # Send it twice, the second time with the first Etag in If-None-Match.
    error_page: bool = False  # The body of an error is content, and is compared.
    phrases: tuple = ()  # Text to look for in the body of an error.

    def with_header(self, name, value):
        return replace(self, headers=self.headers | {name: value})


def send(port, request):
    """Returns the response, and its body or None if the transfer was aborted."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    try:
        if request.tunnel:
            connection.set_tunnel("127.0.0.1", port)
        # The same Host for both nodes, so that redirects don't differ by port.
        connection.request(request.method, request.target, headers={"Host": "127.0.0.1"} | request.headers)
        response = connection.getresponse()
        try:
            return response, response.read()
        except http.client.IncompleteRead, ConnectionResetError:
            return response, None
    finally:
        connection.close()


def observe(port, request):
    """Returns the compared fields by name. Headers are in lower case, and None if absent."""
    try:
        response, body = send(port, request)
        if request.revalidate:
            response, body = send(port, request.with_header("If-None-Match", response.getheader("etag", "")))
    except ConnectionResetError:
        return {"status": None, "body": "aborted"}
    except (OSError, http.client.HTTPException) as error:
        return {"status": None, "failure": repr(error)}

    header, status = response.getheader, response.status
    fields = {"status": status} | {name: header_list(header(name)) for name in CORS_HEADERS}
    if request.method == "OPTIONS" or status == 304:
        return fields
    if 300 <= status < 400:
        return fields | {"location": header("location")}
    if status >= 400 and not request.error_page:
        fields |= {"content-range": header("content-range"), "allow": header_list(header("allow"))}
        fields["phrases"] = [phrase for phrase in request.phrases if phrase.encode() in (body or b"")]
        is_page = header("content-type", "").startswith("text/html")
        return fields | {"unescaped": is_page and Page(body or b"").unescaped}

    fields |= {name: header(name) for name in CONTENT_HEADERS}
    if header("accept-ranges") == "bytes":
        fields["content-length"] = header("content-length")
    mask_variable_parts(fields)
    if body is None:
        fields["body"] = "aborted"
    elif request.method != "HEAD":
        try:
            fields |= describe_body(request, fields, body)
        except (ValueError, tarfile.TarError) as error:
            fields["body"] = f"malformed: {error}"
    return fields


def header_list(value):
    return sorted(item.strip().lower() for item in value.split(",")) if value else []


def mask_variable_parts(fields):
    """Removes what depends on the clock, and the parts of an Etag that each implementation chooses."""
    if etag := fields["etag"]:
        etag = re.sub(r'^"(DirIndex|DagIndex)-.+_CID-', r'"\1-*_CID-', etag)
        etag = re.sub(r'\.car\.[^"]+"$', '.car.*"', etag)
        fields["etag"] = "*" if fields["content-type"] == "application/vnd.ipfs.ipns-record" else etag
    if cache_control := fields["cache-control"]:
        # A TTL of decades is capped by the time until the record expires.
        fields["cache-control"] = re.sub(
            r"(?<=max-age=)\d+", lambda age: "*" if int(age[0]) > 10 * YEAR_SECONDS else age[0], cache_control
        )
    if (fields["x-ipfs-path"] or "").startswith("/ipns/"):
        del fields["last-modified"]  # Kubo sends the current time.


def digest(data):
    return repr(data) if len(data) <= 40 else f"{len(data)} bytes, SHA-256 {hashlib.sha256(data).hexdigest()[:16]}"


def describe_body(request, fields, body):
    content_type, etag = fields["content-type"] or "", fields["etag"] or ""
    if content_type.startswith("application/vnd.ipld.car"):
        roots, blocks = read_car(body)
        return {"roots": roots, "body": [(cid, digest(data)) for cid, data in blocks]}
    if content_type == "application/x-tar":
        return {"body": tar_members(body)}
    if content_type.startswith("multipart/byteranges"):
        return {"body": range_parts(content_type, body)}
    if etag.startswith('"DirIndex-'):
        page = Page(body)
        return {"body": page.entries(request), "unescaped": page.unescaped}
    if etag.startswith('"DagIndex-'):
        return {"body": "HTML" if b"</html>" in body else digest(body), "unescaped": Page(body).unescaped}
    return {"body": digest(body)}


def tar_members(body):
    if len(body) % tarfile.BLOCKSIZE or not body.endswith(bytes(2 * tarfile.BLOCKSIZE)):
        raise ValueError("the TAR has no end marker")
    members = []
    with tarfile.open(fileobj=io.BytesIO(body), mode="r:", encoding="utf-8") as archive:
        for member in archive:
            data = digest(archive.extractfile(member).read()) if member.isfile() else member.linkname
            # Without an mtime in UnixFS, a gateway uses the current time or none.
            mtime = int(member.mtime) if 0 < member.mtime < time.time() - 3600 else None
            members.append((member.name, member.type, oct(member.mode & 0o7777), mtime, data))
    # The specification leaves the order open, which is why the Etag is weak.
    return sorted(members, key=lambda member: member[0])


def range_parts(content_type, body):
    """Returns (Content-Range, Content-Type, body) for each part."""
    boundary = content_type.partition("boundary=")[2].strip('"').encode()
    _, *parts, end = (b"\r\n" + body).split(b"\r\n--" + boundary)
    if not end.startswith(b"--"):
        raise ValueError("no closing boundary")
    result = []
    for part in parts:
        stream = io.BytesIO(part.removeprefix(b"\r\n"))
        headers = http.client.parse_headers(stream)
        result.append((headers["content-range"], headers["content-type"], digest(stream.read())))
    return result


class Page(HTMLParser):
    """The links of a generated page, and whether a hostile name became markup."""

    def __init__(self, body):
        super().__init__()
        self.links = []
        self.in_link = False
        self.unescaped = False
        self.feed(body.decode(errors="replace"))

    def handle_starttag(self, tag, attrs):
        self.unescaped |= ("id", INJECTED_ID) in attrs
        if tag == "a":
            self.links.append([dict(attrs).get("href") or "", ""])
            self.in_link = True

    def handle_endtag(self, tag):
        self.in_link &= tag != "a"

    def handle_data(self, data):
        if self.in_link:
            self.links[-1][1] += data

    def entries(self, request):
        """Returns (name in the URL, text) for each link to a child of the requested directory."""
        base = urlsplit(urljoin(f"http://{request.headers.get('Host', '127.0.0.1')}", request.target))
        entries = []
        for href, text in self.links:
            url = urlsplit(urljoin(base.geturl(), href))
            parent, _, name = url.path.rpartition("/")
            if name and url.netloc == base.netloc and unquote(parent) == unquote(base.path).rstrip("/"):
                entries.append((unquote(name), text.strip()))
        return sorted(entries)
