#!/usr/bin/env python3
"""Sends the same requests to Kubo's gateway and to ours, and compares the responses. Run it with compare.sh.

The content is in compare_content.py, the requests in compare_requests.py, and the compared fields in compare_http.py.
Every difference fails the test unless `ALLOWED` covers it.
"""

import argparse
import collections
import contextlib
import os
import re
import signal
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from compare_content import add_fixtures, generate
from compare_http import CONTENT_HEADERS, CORS_HEADERS, Request, digest, observe
from compare_requests import all_requests
from harness.nodes import GATEWAY_DOMAINS, IpfsKit, Kubo, SetupError, wait_for
from harness.skips import report_skip


@dataclass
class Exchange:
    request: Request
    kubo: dict
    ours: dict
    kubo_port: int

    def differing_fields(self):
        return {name for name in self.kubo.keys() | self.ours.keys() if self.kubo.get(name) != self.ours.get(name)}

    def matches_kubo_for(self, request, ignored=()):
        """Whether our response equals Kubo's response to an equivalent request."""
        other = replace(self, kubo=observe(self.kubo_port, request))
        return other.differing_fields() <= {*CORS_HEADERS, *ignored}


@dataclass
class Allowed:
    requests: str  # A regular expression for the names of the requests.
    fields: tuple | None  # The fields that may differ; None for all.
    condition: Callable[[Exchange], bool]  # What our response must be instead.
    reason: str


def status_is(status, instead_of):
    return lambda x: (x.ours["status"], x.kubo["status"]) == (status, instead_of)


def starts_with(name, prefix):
    return lambda x: (x.ours.get(name) or "").startswith(prefix)


def fails_visibly(x):
    return x.ours.get("body") == "aborted" or (x.ours["status"] or 0) >= 400


def has_more_cors(x):
    return all(set(x.kubo.get(name, ())) <= set(x.ours.get(name, ())) for name in CORS_HEADERS)


def has_every_range(x):
    parts = []
    for value in x.request.headers["Range"].removeprefix("bytes=").split(","):
        part = observe(x.kubo_port, x.request.with_header("Range", f"bytes={value}"))
        if part["status"] == 206:
            parts.append((part["content-range"], part["content-type"], part["body"]))
    return x.ours.get("body") == parts


def omits_unsafe_path(x):
    is_safe = re.fullmatch(r"[\w/.~-]*", x.kubo.get("x-ipfs-path") or "", re.ASCII)
    return not is_safe and (x.ours.get("x-ipfs-path") or "").isascii()


# "Path", "Trustless" and "Redirects" are the gateway specifications at specs.ipfs.tech/http-gateways.
ALLOWED = (
    Allowed("", CORS_HEADERS, has_more_cors, "Fetch standard, CORS: listing more names takes nothing from a client."),
    Allowed(
        "",
        ("x-ipfs-path",),
        omits_unsafe_path,
        "RFC 9110 5.5: field values should be ASCII. Kubo sends the decoded path; ours may be encoded or absent.",
    ),
    Allowed(
        r"^range: .*,",
        ("content-type", "content-range", "content-length", "body"),
        has_every_range,
        "Path, Range: several ranges are optional. Kubo sends only the first.",
    ),
    Allowed(
        r"^range: .* -20000$",
        None,
        lambda x: x.matches_kubo_for(x.request.with_header("Range", "bytes=0-")),
        "RFC 9110 14.1.2: a suffix longer than the file selects all of it. Kubo answers 500.",
    ),
    Allowed(
        r"^range: .* (5-2|x)$",
        None,
        lambda x: x.ours["status"] == 416 or x.matches_kubo_for(replace(x.request, headers={})),
        "RFC 9110 14.2: a server may ignore or reject an invalid range. Kubo answers 400.",
    ),
    Allowed(
        r"^file: download=true$",
        ("content-disposition",),
        starts_with("content-disposition", "attachment"),
        "Path, download: the response must be an attachment. Kubo needs a filename too.",
    ),
    Allowed(
        r"^conditional: only-if-cached HEAD",
        (*CONTENT_HEADERS, "content-length"),
        lambda x: x.matches_kubo_for(replace(x.request, headers={})),
        "RFC 9110 9.3.2: HEAD should have the headers of GET. Kubo omits them.",
    ),
    Allowed(
        r"^directory: .*, HEAD$",
        CONTENT_HEADERS,
        lambda x: x.matches_kubo_for(replace(x.request, method="GET"), ignored=("body", "unescaped", "x-ipfs-path")),
        "RFC 9110 9.3.2: HEAD should have the headers of GET. Kubo omits them for a listing.",
    ),
    Allowed(
        "",
        ("accept-ranges", "content-length"),
        lambda x: x.ours.get("content-type") == x.kubo.get("content-type") == "application/vnd.ipfs.ipns-record",
        "RFC 9110 8.6 and 14.3: a length and ranges are optional. Kubo has neither for a record.",
    ),
    Allowed(
        r"^fixture: subdomain_gateway/fixtures/\?format=car&dag-scope=all$",
        ("body",),
        lambda x: [block for block in x.ours["body"] if block in x.kubo["body"]] == x.kubo["body"],
        "Trustless, dups: blocks are named by CID. Kubo leaves out one whose multihash it sent under another CID.",
    ),
    Allowed(
        r"^fixture: dnslink-.*/(route|200-index)$",
        ("content-type",),
        starts_with("content-type", "text/html"),
        "Path, Content-Type: it follows from the file's name. Kubo ignores the name of a rewrite's target.",
    ),
    Allowed(
        r"^directory: query a=b%20c$",
        ("location",),
        lambda x: x.ours.get("location") == x.request.target.replace("?", "/?"),
        "Path, Location: the redirect only adds a slash. Kubo escapes the query a second time.",
    ),
    Allowed(
        r"^basics: missing block\?format=car$|^car: missing path$",
        None,
        status_is(404, instead_of=200),
        "Path, 404: required for a missing root, and the answer to a path that does not exist. Kubo starts a CAR.",
    ),
    Allowed(
        r"^car: entity-bytes without a scope$",
        None,
        lambda x: x.matches_kubo_for(replace(x.request, target=x.request.target + "&dag-scope=entity")),
        "Trustless, entity-bytes: it implies dag-scope=entity. Kubo sends the whole DAG.",
    ),
    Allowed(
        r"^car: entity-bytes 20000:",
        None,
        status_is(400, instead_of=200),
        "Trustless, entity-bytes: 400 if the range is known to be outside the file.",
    ),
    Allowed(
        r"^car: order=unk",
        ("content-type",),
        lambda x: x.ours.get("content-type") == x.kubo["content-type"].replace("unk", "dfs"),
        "Trustless, order: a client that asks for unk accepts any order, and the response may name it.",
    ),
    Allowed(
        r": incomplete$|^tar: path outside the root$",
        None,
        fails_visibly,
        "Path, 404, and RFC 9112 8: a response that can't be completed is cut off. Kubo ends the transfer normally.",
    ),
    Allowed(
        r"^tar: not UnixFS$",
        ("status",),
        status_is(406, instead_of=500),
        "Path, 406: the answer to a TAR request for content that is not UnixFS.",
    ),
    Allowed(
        r"^codec: \S+ as (json|cbor)",
        ("status",),
        status_is(406, instead_of=400),
        "Path, 406: the answer to a format that does not match the codec.",
    ),
    Allowed(
        r"^codec: HEAD of the HTML view$",
        None,
        lambda x: x.matches_kubo_for(replace(x.request, method="GET"), ignored=("body", "unescaped")),
        "RFC 9110 9.3.2: HEAD is GET without a body. Kubo answers 500.",
    ),
    Allowed(
        r"^redirects: .*\?lang=de$",
        ("location",),
        lambda x: x.ours.get("location") in ("/one.html?lang=de&q=cat", "/one.html?q=cat&lang=de"),
        "Redirects, Query Parameters: the request's value replaces the rule's. Kubo keeps both.",
    ),
    Allowed(
        r"^ipns: revalidate a record$",
        None,
        status_is(304, instead_of=200),
        "Path, Etag and If-None-Match: a matching tag gives 304. Kubo's tag has no quotes, so it never matches.",
    ),
    Allowed(
        r"^deny: paths /private/public.txt$",
        None,
        lambda x: x.ours["status"] == 200 and x.ours.get("body") == digest(b"paths private/public.txt\n"),
        "IPIP-383, Negated rules: the last matching rule wins. Kubo also checks the parent directory, and denies it.",
    ),
    Allowed(
        r"^deny: through a parent$",
        None,
        status_is(410, instead_of=200),
        "IPIP-383, /ipfs/CID: a node may refuse a denied block while it resolves a path. Kubo passes through it.",
    ),
)


def judge(exchange, allowances):
    """Returns the fields that differ without a justification, and the reasons for the other differences."""
    fields, reasons = exchange.differing_fields(), []
    for allowed in allowances:
        covered = fields if allowed.fields is None else fields & set(allowed.fields)
        if covered and re.search(allowed.requests, exchange.request.name) and allowed.condition(exchange):
            fields = fields - covered
            reasons.append(allowed.reason)
    return fields, reasons


def describe(exchange, fields):
    request = exchange.request
    lines = [f"{request.method} {request.target} {request.headers or ''}"]
    for name in ["status"] if "status" in fields else sorted(fields):
        kubo, ours = exchange.kubo.get(name), exchange.ours.get(name)
        if isinstance(kubo, list) and isinstance(ours, list):
            index = len(os.path.commonprefix([list(map(repr, kubo)), list(map(repr, ours))]))
            name = f"{name}, from item {index} (Kubo has {len(kubo)}, ours {len(ours)})"
            kubo, ours = kubo[index : index + 2], ours[index : index + 2]
        lines += [f"{name}:", f"  Kubo: {kubo!r}", f"  ours: {ours!r}"]
    return lines


def compare(requests, kubo_port, our_port, allowances, verbose):
    """Prints the failures and a summary, and returns the number of failures."""
    failed, used = 0, collections.Counter()
    for request in requests:
        exchange = Exchange(request, observe(kubo_port, request), observe(our_port, request), kubo_port)
        fields, reasons = judge(exchange, allowances)
        used.update(reasons)
        problems = describe(exchange, fields) if fields else []
        problems += [side["failure"] for side in (exchange.kubo, exchange.ours) if "failure" in side]
        if exchange.kubo["status"] is None or (exchange.kubo["status"] == 404 and "missing" not in request.name):
            problems.append(f"Kubo's status is {exchange.kubo['status']}, so the request tests nothing")
        if problems:
            failed += 1
            print(f"FAILED  {request.name}", *problems, sep="\n        ")
        elif verbose:
            print(f"{'allowed' if reasons else 'ok':7} {request.name} ({exchange.ours['status']})")
    for reason, count in used.items():
        print(f"allowed {count} x {reason}")
    print(f"{len(requests) - failed} passed, {failed} failed")
    return failed


def parse_arguments():
    parser = argparse.ArgumentParser(prog="compare.sh", description=__doc__.splitlines()[0], allow_abbrev=False)
    parser.add_argument("--kubo", type=Path, required=True, metavar="FILE", help="the Kubo binary")
    subject = parser.add_mutually_exclusive_group(required=True)
    subject.add_argument("--program", type=Path, metavar="FILE", help="the ipfs-kit binary to test")
    subject.add_argument("--self-check", action="store_true", help="compare two Kubo nodes, and allow no difference")
    parser.add_argument("--only", default="", metavar="PATTERN", help="a regular expression for the requests' names")
    parser.add_argument("--verbose", action="store_true", help="also list the requests that pass")
    arguments = parser.parse_args()
    if arguments.program and not (arguments.program.is_file() and os.access(arguments.program, os.X_OK)):
        parser.error(f"{arguments.program} is not an executable file")
    try:
        arguments.only = re.compile(arguments.only)
    except re.error as error:
        parser.error(f"--only: {error}")
    return arguments


def serve_with_kubo(kubo, content):
    """Loads the content, and returns the gateway's port."""
    kubo.run("dag", "import", "--pin-roots=false", *content.cars, *content.incomplete_cars)
    # An offline Kubo stores invalid records too, and rejects them when it reads them.
    for name, path in (content.records | content.invalid_records).items():
        kubo.run("routing", "put", "--allow-offline", f"/ipns/{name}", path)
    (kubo.directory / "denylists").mkdir()
    (kubo.directory / "denylists" / "test.deny").write_bytes(content.denylist.read_bytes())
    dnslinks = ",".join(f"{name}:{path}" for name, path in content.dnslinks.items())
    return kubo.daemon("--offline", IPFS_NS_MAP=dnslinks)


def serve_with_ipfs_kit(node, content):
    environment = {
        "IPFS_KIT_GATEWAY_LISTEN": "127.0.0.1:0",
        "IPFS_KIT_GATEWAY_DOMAINS": ",".join(GATEWAY_DOMAINS),
        "IPFS_KIT_GATEWAY_DNSLINK": ",".join(f"{name}={path}" for name, path in content.dnslinks.items()),
    }
    port = node.up(**environment).port_of("gateway")
    node.run("dag", "import", *content.cars)
    node.run("dag", "import", "--pin-roots=false", *content.incomplete_cars)
    for name, path in content.records.items():
        node.run("name", "import", name, path)
    for name, path in content.invalid_records.items():
        if node.run("name", "import", name, path, check=False) is not None:
            raise SetupError(f"name import accepted the invalid record {path.name}")
    if content.denylist.stat().st_size:
        node.run("deny", "import", content.denylist)
    return port


def run(arguments, fixtures, stack):
    work = Path(stack.enter_context(tempfile.TemporaryDirectory()))

    def create(kind, binary, name):
        node = kind(binary.resolve(), work / name)
        stack.callback(node.stop)
        return node

    # A repository of its own, so that both gateways get the content in the same way.
    author = create(Kubo, arguments.kubo, "author")
    content = generate(author, work / "content")
    if fixtures:
        add_fixtures(content, fixtures)
    requests = [request for request in all_requests(content) if arguments.only.search(request.name)]
    if not requests:
        raise SetupError(f"no request matches {arguments.only.pattern}")
    has_denials = any(request.name.startswith("deny:") for request in requests)
    if not has_denials:
        content.denylist.write_bytes(b"")

    subject = (Kubo, arguments.kubo) if arguments.self_check else (IpfsKit, arguments.program)
    nodes = create(Kubo, arguments.kubo, "kubo"), create(*subject, "subject")
    serve = {Kubo: serve_with_kubo, IpfsKit: serve_with_ipfs_kit}
    with ThreadPoolExecutor() as pool:
        ports = list(pool.map(lambda node: serve[type(node)](node, content), nodes))
    if has_denials:
        last_rule = Request("", "/ipns/denied.example.org/")
        wait_for("the denylist applies", lambda: all(observe(port, last_rule)["status"] == 410 for port in ports))
    return compare(requests, *ports, () if arguments.self_check else ALLOWED, arguments.verbose)


def main():
    arguments = parse_arguments()
    default = Path(__file__).resolve().parents[2].parent / "shared" / "fixtures"
    fixtures = Path(os.environ.get("IPFS_KIT_FIXTURES") or default).resolve() / "gateway"
    has_fixtures = any(fixtures.rglob("*.car"))

    # Unwinds the stack, which stops the nodes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        with contextlib.ExitStack() as stack:
            failed = run(arguments, fixtures if has_fixtures else None, stack)
    except SetupError as error:
        print(f"compare.sh: {error}", file=sys.stderr)
        return 1
    status = 0 if has_fixtures else report_skip("compare.sh", "needs the public fixtures in IPFS_KIT_FIXTURES")
    return 1 if failed else status


if __name__ == "__main__":
    sys.exit(main())
