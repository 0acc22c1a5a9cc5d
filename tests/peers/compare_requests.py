"""`all_requests`: what gateway_compare.py sends to both gateways.

A name starts with its area. It contains "missing" if, and only if, Kubo may answer 404; any other 404 means that the
content was not loaded. No request needs a DNS lookup.
"""

from urllib.parse import quote

from compare_content import BROKEN_REDIRECTS, HOSTILE_DIRECTORY, HOSTILE_NAMES
from compare_http import Request

MEDIA_TYPES = {
    "raw": "application/vnd.ipld.raw",
    "car": "application/vnd.ipld.car",
    "tar": "application/x-tar",
    "json": "application/json",
    "cbor": "application/cbor",
    "dag-json": "application/vnd.ipld.dag-json",
    "dag-cbor": "application/vnd.ipld.dag-cbor",
}
HTML = {"Accept": "text/html,*/*;q=0.8"}
SCOPES = ("block", "entity", "all")


def all_requests(content):
    paths = {label: f"/ipfs/{cid}" for label, cid in content.cids.items()}
    areas = (basics, negotiation, files, ranges, conditions, directories, cars, tars, codecs)
    requests = [request for area in areas for request in area(paths)]
    for area in (redirects, subdomains, dnslinks, names, fixtures, denylist):
        requests += area(content)
    assert len({request.name for request in requests}) == len(requests), "two requests have the same name"
    return requests


def basics(paths):
    tree = paths["tree"]
    for method in ("OPTIONS", "POST", "PUT", "DELETE"):
        yield Request(f"basics: {method}", f"{tree}/hello.txt", method=method)
    yield Request("basics: invalid CID", "/ipfs/QmNotACid", phrases=('invalid path "/ipfs/QmNotACid"',))
    yield Request("basics: no CID", "/ipfs/")
    yield Request("basics: no name", "/ipns/")
    yield Request("basics: missing namespace", "/other/path")
    yield Request("basics: repeated namespace", f"/ipfs{tree}/hello.txt?a=1")
    yield Request("basics: dot segments", f"{tree}/web/../hello.txt")
    yield Request("basics: empty segment", f"{tree}//hello.txt")
    yield Request("basics: upper-case CID", f"/ipfs/{tree[6:].upper()}/hello.txt")
    yield Request("basics: error page of a missing hostile name", f"{tree}/{quote(HOSTILE_NAMES[0])}", HTML)
    for query in ("", "?format=raw", "?format=car"):
        yield Request(f"basics: probe{query}", f"/ipfs/bafkqaaa{query}")
        yield Request(f"basics: identity CID{query}", f"/ipfs/bafkqaa3bmjrq{query}")
        yield Request(f"basics: missing block{query}", paths["missing"] + query)
    for label, suffix in {"root": "", "directory": "/", "file": "/web/app.js"}.items():
        yield Request(f"basics: service worker, {label}", tree + suffix, {"Service-Worker": "script"})
    uris = {"ipfs": f"ipfs://{paths['tree-v0'][6:]}/web/app.js", "ipns": "ipns://a.example", "http": "http://a.example"}
    for scheme, uri in uris.items():
        yield Request(f"basics: uri, {scheme}", f"/ipfs/?uri={quote(uri, safe='')}")


def negotiation(paths):
    file = f"{paths['tree']}/hello.txt"
    for name, media_type in MEDIA_TYPES.items():
        yield Request(f"format: {name} by query", f"{file}?format={name}")
        yield Request(f"format: {name} by Accept", f"{file}?z=1&a=2", {"Accept": media_type})
        yield Request(f"format: {name} overrides Accept", f"{file}?format={name}", {"Accept": MEDIA_TYPES["tar"]})
        yield Request(f"format: {name}, HEAD", f"{file}?format={name}", method="HEAD")
        yield Request(f"format: {name}, filename", f"{file}?format={name}&filename={quote('ü 1.txt')}")
    yield Request("format: unknown in query", f"{file}?format=unknown")
    for accept in ("*/*", "image/png", "application/vnd.ipld.unknown", f"text/html, {MEDIA_TYPES['raw']}"):
        yield Request(f"format: Accept {accept}", file, {"Accept": accept})
    for path in ("tree", "tree/web", "tree/link", "tree/levels.bin", "tree-v0/hello.txt", "hamt/7.txt", "dag-cbor/map"):
        yield Request(f"raw: {path}", f"{locate(paths, path)}?format=raw")


def locate(paths, path):
    """Replaces the first segment, a label, with its content path."""
    label, slash, rest = path.partition("/")
    return paths[label] + slash + quote(rest)


def files(paths):
    both = ("hello.txt", "hello.txt/", "empty.txt", "levels.bin", "repeated.bin", "link", "directory-link")
    web = ("index.html", "style.css", "app.js", "data.json", "logo.svg", "logo.png", "module.wasm")
    for path in (
        *(f"{root}/{name}" for root in ("tree", "tree-v0") for name in both),
        *(f"tree/web/{name}" for name in web),
        *(f"tree/sniff/{name}" for name in ("html", "json", "png", "svg", "pdf", "text", "binary")),
        *("large", "trickle", "long-hash", "inlined/app.js", "hamt/0.txt", "hamt/119.txt", "dated/run.txt"),
        *("tree/missing", "tree/hello.txt/missing", "tree/directory-link/missing", "hamt/missing"),
    ):
        yield Request(f"file: {path}", locate(paths, path))
        yield Request(f"file: {path}, HEAD", locate(paths, path), method="HEAD")
    for name in HOSTILE_NAMES:
        yield Request(f"file: named {name}", locate(paths, f"tree/names/{name}"))
    hello = f"{paths['tree']}/hello.txt"
    for query in ("filename=a.css", "filename=a.txt&download=true", "filename=a.txt&download=false", "download=true"):
        yield Request(f"file: {query}", f"{hello}?{query}")
    for name in ('a"b;c.txt', "a\r\nX-Injected: 1.txt", "日本語.txt"):
        yield Request(f"file: filename {name!r}", f"{hello}?filename={quote(name)}")
    yield Request("file: incomplete", paths["gap"])


def ranges(paths):
    def ranged(label, target, value, method="GET"):
        return Request(f"range: {label} {value}", target, {"Range": f"bytes={value}"}, method)

    single = ("0-0", "0-", "999-1000", "3990-8010", "9999-", "9000-20000", "-1", "-2500", "-10000", "-20000", "10000-")
    for root in ("tree", "tree-v0"):
        for value in (*single, "5-2", "x", "0-9,5000-5009", "8000-8009,10-19,-5", "0-9,20000-", "0-,0-"):
            yield ranged(root, f"{paths[root]}/levels.bin", value)
    tree = paths["tree"]
    yield ranged("HEAD", f"{tree}/levels.bin", "10-19", "HEAD")
    yield ranged("empty file", f"{tree}/empty.txt", "0-")
    yield ranged("index.html", f"{tree}/web/", "2-8")
    yield ranged("large", f"{paths['large']}?filename=a.bin", "262000-1100000")
    yield ranged("trickle", f"{paths['trickle']}?filename=a.bin", "3500-7500")
    for value in ("10-999", "2000-"):
        yield ranged("beside a gap", f"{paths['gap']}?filename=a.bin", value)
    for value in ("3-9", "-4", "7-9,1-3", "5000-"):
        yield ranged("raw", f"{tree}?format=raw", value)
        yield ranged("dag-cbor", paths["dag-cbor"], value)
    yield ranged("CAR", f"{tree}/hello.txt?format=car", "0-9")
    yield ranged("TAR", f"{tree}/hello.txt?format=tar", "0-9")


def conditions(paths):
    tree, large = paths["tree"], paths["large"]
    for path in ("/hello.txt", "/web/", "/", "?format=raw", "?format=car", "?format=tar"):
        yield Request(f"conditional: revalidate {path}", tree + path, revalidate=True)
    yield Request("conditional: revalidate dag-json", paths["dag-json"], revalidate=True)
    yield Request("conditional: revalidate HTML view", f"{paths['dag-cbor']}/", HTML, revalidate=True)
    etag = f'"{large[6:]}"'
    tags = {"own": etag, "weak": f"W/{etag}", "list": f'"a", "b", {etag}', "other": '"a"', "any": "*"}
    for label, value in tags.items():
        yield Request(f"conditional: If-None-Match {label}", large, {"If-None-Match": value})
        yield Request(f"conditional: If-Match {label}", large, {"If-Match": value}, "HEAD")
    for label in ("own", "weak", "other"):
        headers = {"If-Range": tags[label], "Range": "bytes=0-9"}
        yield Request(f"conditional: If-Range {label}", f"{large}?filename=a.bin", headers)
    yield Request("conditional: Etag of another format", f"{large}?format=raw", {"If-None-Match": etag})
    yield Request("conditional: missing path", f"{tree}/missing", {"If-None-Match": "*"})
    for header in ("If-Modified-Since", "If-Unmodified-Since"):
        for second in (19, 20):
            date = f"Tue, 14 Nov 2023 22:13:{second} GMT"
            yield Request(f"conditional: {header} {date}", f"{paths['dated']}/run.txt", {header: date})
    for method in ("GET", "HEAD"):
        for path in ("tree/hello.txt", "tree/missing", "missing"):
            headers = {"Cache-Control": "only-if-cached"}
            yield Request(f"conditional: only-if-cached {method} {path}", locate(paths, path), headers, method)


def directories(paths):
    inner = ("web", "names", "void", "ipfs/ipns", "odd", f"names/{HOSTILE_DIRECTORY}")
    for path in ("tree", "tree-v0", "hamt", "hamt/sub", "inlined", "dated", *(f"tree/{name}" for name in inner)):
        yield Request(f"directory: {path}", locate(paths, path))
        yield Request(f"directory: {path}/", locate(paths, path) + "/", HTML)
        yield Request(f"directory: {path}/, HEAD", locate(paths, path) + "/", method="HEAD")
    for query in ("a=1&b=2", "a=b%20c", "go-get=1"):
        yield Request(f"directory: query {query}", f"{paths['tree']}/web?{query}")


def cars(paths):
    tree, media_type = paths["tree"], MEDIA_TYPES["car"]
    for path in (
        *("tree", "tree-v0", "tree/ipfs/ipns", "tree/levels.bin", "tree/repeated.bin", "tree/empty.txt", "tree/link"),
        *("hamt", "hamt/77.txt", "hamt/sub/index.html", "inlined", "inlined/app.js", "trickle", "json"),
        *("dag-cbor", "dag-cbor/map", "dag-cbor/list/1", "dag-cbor/unixfs/private", "dag-json", "dag-json/map/leaf"),
    ):
        for scope in SCOPES:
            yield Request(f"car: {path}, {scope}", f"{locate(paths, path)}?format=car&dag-scope={scope}")
    for path in ("tree/repeated.bin", "hamt", "inlined", "dag-cbor"):
        yield Request(f"car: {path}, duplicates", locate(paths, path), {"Accept": f"{media_type}; order=dfs; dups=y"})
    entity = "format=car&dag-scope=entity&entity-bytes"
    for value in (
        *("0:*", "0:0", "999:1000", "1000:1999", "3999:8000", "9999:*", "9000:99999", "20000:*"),
        *("-1:*", "-1001:*", "-99999:*", "2000:-2000", "2000:-2001", "-3000:-1001", "-3000:7500"),
        *("5:2", "-2:-5", "5", "a:b"),
    ):
        yield Request(f"car: entity-bytes {value}", f"{tree}/levels.bin?{entity}={value}")
    for path in ("tree-v0/levels.bin", "trickle", "tree/hello.txt", "hamt", "dag-cbor"):
        yield Request(f"car: entity-bytes of {path}", f"{locate(paths, path)}?{entity}=4500:5500")
    for value in ("0:999", "2000:*"):
        yield Request(f"car: entity-bytes {value} beside a gap", f"{paths['gap']}?{entity}={value}")
    yield Request("car: entity-bytes without a scope", f"{tree}/levels.bin?format=car&entity-bytes=0:0")
    repeated = f"{tree}/repeated.bin?format=car"
    for parameter in ("version=1", "version=2", "order=dfs", "order=unk", "order=bfs", "dups=n", "dups=y", "dups=x"):
        yield Request(f"car: {parameter} in query", f"{repeated}&car-{parameter}")
        yield Request(f"car: {parameter} in Accept", repeated, {"Accept": f"{media_type}; {parameter}"})
    yield Request("car: query overrides Accept", f"{repeated}&car-dups=n", {"Accept": f"{media_type}; dups=y"})
    yield Request("car: unknown scope", f"{repeated}&dag-scope=some")
    yield Request("car: missing path", f"{tree}/web/missing?format=car")
    yield Request("car: incomplete", f"{paths['gap']}?format=car")


def tars(paths):
    inner = ("names", "long", "void", "link", "levels.bin", "empty.txt", "missing")
    for path in ("tree", "tree-v0", "hamt", "inlined", "dated", "dated/run.txt", *(f"tree/{name}" for name in inner)):
        yield Request(f"tar: {path}", f"{locate(paths, path)}?format=tar")
    for name, label in {"not UnixFS": "dag-cbor", "path outside the root": "escaping", "incomplete": "gap"}.items():
        yield Request(f"tar: {name}", f"{paths[label]}?format=tar")


def codecs(paths):
    formats = ("json", "cbor", "dag-json", "dag-cbor")
    for codec in formats:
        root = paths[codec]
        yield Request(f"codec: {codec}", root)
        yield Request(f"codec: {codec}, HEAD", root, method="HEAD")
        yield Request(f"codec: {codec}, download", f"{root}?download=true", HTML)
        yield Request(f"codec: {codec}, filename", f"{root}?filename=a.data")
        yield Request(f"codec: {codec}, browser", root, HTML)
        yield Request(f"codec: {codec}/, browser", f"{root}/", HTML)
        for wanted in formats:
            yield Request(f"codec: {codec} as {wanted}", f"{root}?format={wanted}")
            yield Request(f"codec: {codec} as {wanted} by Accept", root, {"Accept": MEDIA_TYPES[wanted]})
    for codec in ("dag-json", "dag-cbor"):
        for path in ("map", "map/number", "map/leaf", "map/leaf/text", "list/1", "map/missing", "unixfs/run.txt"):
            yield Request(f"codec: {codec}/{path}", f"{paths[codec]}/{path}")
        yield Request(f"codec: {codec}, hostile text", f"{paths[codec]}/map/leaf/", HTML)
    yield Request("codec: HEAD of the HTML view", f"{paths['dag-cbor']}/", HTML, "HEAD")


def redirects(content):
    def host(label):
        return {"Host": f"{content.cids[f'sites/{label}']}.ipfs.example.com"}

    for kind, headers in {"subdomain": host("rules"), "DNSLink": {"Host": "rules.example.org"}}.items():
        for path in (
            *("default", "default/", "moved", "found", "other", "temporary", "permanent", "one.html", "first"),
            *("blog/2024/hello", "blog/missing", "files/a/b.txt", "search/cat", "away/a/b", "app/deep/link"),
            *("moved?b=2&a=1", "search/cat?page=2", "search/cat?lang=de", "missing"),
        ):
            yield Request(f"redirects: {kind} /{path}", f"/{path}", headers)
        for path in ("lost", "removed", "legal"):
            yield Request(f"redirects: {kind} /{path}/missing", f"/{path}/missing", headers, error_page=True)
    yield Request("redirects: missing target", "/dangling", host("rules"))
    yield Request("redirects: missing for raw", "/moved?format=raw", host("rules"))
    yield Request("redirects: missing on a path gateway", f"/ipfs/{content.cids['sites/rules']}/moved")
    yield Request("redirects: SPA", "/any/route", host("spa"))
    yield Request("redirects: SPA, HEAD", "/any/route", host("spa"), "HEAD")
    yield Request("redirects: SPA, revalidate", "/any/route", host("spa"), revalidate=True)
    phrases = ("could not parse _redirects:", "redirects file size cannot exceed")
    for label in BROKEN_REDIRECTS:
        yield Request(f"redirects: broken, {label}", "/a", host(label), phrases=phrases)
    yield Request("redirects: broken, existing path", "/one.html", host("forced"))


def subdomains(content):
    cids, tree = content.cids, content.cids["tree"]
    too_long = ("CID incompatible with DNS label length limit of 63",)
    targets = {
        "CIDv1": f"/ipfs/{tree}",
        "CIDv0": f"/ipfs/{cids['tree-v0']}/web/?a=1&b=c%20d",
        "escaped path": f"/ipfs/{tree}/names/100%2525%20+=%C3%BC.txt",
        "dag-json": f"/ipfs/{cids['dag-json']}",
        "raw format": f"/ipfs/{tree}?format=raw",
        "long CID": f"/ipfs/{cids['long-hash']}",
        "invalid CID": "/ipfs/QmNotACid",
        "key": f"/ipns/{content.keys['ed25519']}/web",
        "Ed25519 peer ID": f"/ipns/{content.peer_ids['ed25519']}",
        "RSA peer ID": f"/ipns/{content.peer_ids['rsa']}",
        "DNSLink": "/ipns/my-tree.example.org/web/",
    }
    for domain in ("example.com", "localhost:8080"):
        for label, target in targets.items():
            yield Request(f"subdomain: {domain}, {label}", target, {"Host": domain}, phrases=too_long)
        for path in ("/", "/web", "/web/", "/names/", "/hello.txt", "/ipfs/ipns/inner.txt", "/?format=car", "/missing"):
            yield Request(f"subdomain: CID.ipfs.{domain}{path}", path, {"Host": f"{tree}.ipfs.{domain}"})
    hosts = {
        "long CID": f"{cids['long-hash']}.ipfs",
        "invalid CID": "nonsense.ipfs",
        "Ed25519": f"{content.keys['ed25519']}.ipns",
        "RSA": f"{content.keys['rsa']}.ipns",
        "key with another codec": f"{tree}.ipns",
        "DNSLink": "my-tree.example.org.ipns",
        "inlined DNSLink": "my--tree-example-org.ipns",
    }
    for label, host in hosts.items():
        yield Request(f"subdomain: host, {label}", "/hello.txt", {"Host": f"{host}.example.com"}, phrases=too_long)
    site = f"{tree}.ipfs.example.com"
    yield Request("subdomain: Content-Location", "/hello.txt", {"Host": site, "Accept": MEDIA_TYPES["raw"]})
    yield Request("subdomain: service worker", "/web/app.js", {"Host": site, "Service-Worker": "script"})
    for scheme in ("http", "https"):
        headers = {"X-Forwarded-Host": "example.com", "X-Forwarded-Proto": scheme}
        yield Request(f"subdomain: forwarded {scheme}", f"/ipfs/{tree}/web/", headers)
    for label, tunnel in {"proxy": False, "CONNECT": True}.items():
        yield Request(f"subdomain: {label}, file", f"http://{site}/hello.txt", {"Host": site}, tunnel=tunnel)
        headers = {"Host": "example.com"}
        yield Request(f"subdomain: {label}, redirect", f"http://example.com/ipfs/{tree}", headers, tunnel=tunnel)


def dnslinks(content):
    for host in ("my-tree.example.org", "my-tree.example.org:8080", "key.example.org", "peer.example.org"):
        for path in ("/", "/web", "/web/", "/hello.txt", "/ipfs/ipns/", "/hello.txt?format=car", "/missing"):
            yield Request(f"dnslink: {host}{path}", path, {"Host": host})
    yield Request("dnslink: value with a path", "/ipns/inner.txt", {"Host": "subpath.example.org"})
    yield Request("dnslink: forwarded", "/hello.txt", {"X-Forwarded-Host": "my-tree.example.org"})
    yield Request("dnslink: on a path gateway", "/ipns/my-tree.example.org/hello.txt")
    yield Request("dnslink: as a record", "/ipns/my-tree.example.org?format=ipns-record")


def names(content):
    keys = content.keys
    for label in ("ed25519", "rsa"):
        root = f"/ipns/{keys[label]}"
        for path in (
            *("", "/", "/web/", "/hello.txt", "/missing", "?format=raw", "/web?format=car", "/web?format=tar"),
            *("?format=ipns-record", "?format=ipns-record&filename=a.record", "/web?format=ipns-record"),
        ):
            yield Request(f"ipns: {label}{path}", root + path)
        yield Request(f"ipns: {label}, record by Accept", root, {"Accept": "application/vnd.ipfs.ipns-record"})
        yield Request(f"ipns: {label}, revalidate", f"{root}/hello.txt", revalidate=True)
        yield Request(f"ipns: {label}, peer ID", f"/ipns/{content.peer_ids[label]}/web/?a=1")
    yield Request("ipns: revalidate a record", f"/ipns/{keys['rsa']}?format=ipns-record", revalidate=True)
    yield Request("ipns: value with a path", f"/ipns/{keys['subpath']}/ipns/inner.txt")
    yield Request("ipns: value is a name", f"/ipns/{keys['chain']}/hello.txt")
    yield Request("ipns: record of a CID", f"/ipfs/{content.cids['tree']}?format=ipns-record")
    for label in ("tampered", "foreign", "unpublished"):
        yield Request(f"ipns: {label}", f"/ipns/{keys[label]}/")
    yield Request("ipns: unpublished record", f"/ipns/{keys['unpublished']}?format=ipns-record")


def denylist(content):
    cids = content.cids
    for label in ("cid", "paths", "modern", "legacy"):
        for path in ("", "open.txt", "secret.txt", "private/a.txt", "private/public.txt", "privateer.txt"):
            yield Request(f"deny: {label} /{path}", f"/ipfs/{cids[f'sites/deny-{label}']}/{path}")
    for name in ("raw", "car", "tar"):
        yield Request(f"deny: CID as {name}", f"/ipfs/{cids['sites/deny-cid']}?format={name}")
        yield Request(f"deny: path as {name}", f"/ipfs/{cids['sites/deny-paths']}/secret.txt?format={name}")
    yield Request("deny: other CID version", f"/ipfs/{cids['sites/deny-cid v0']}/")
    yield Request("deny: through a parent", f"/ipfs/{cids['sites']}/deny-cid/open.txt")
    yield Request("deny: subdomain", "/secret.txt", {"Host": f"{cids['sites/deny-paths']}.ipfs.example.com"})
    yield Request("deny: key", f"/ipns/{content.keys['denied']}/")
    for domain in ("denied.example.org", "hashed.example.org"):
        yield Request(f"deny: {domain}", f"/ipns/{domain}/")


# Paths below the roots of the public fixtures. Every root is requested too.
FIXTURE_PATHS = {
    "dir_listing/fixtures": ("ą/ę", "ą/ę/", "ą/ę/file-źł.txt"),
    "gateway-cache/fixtures": ("root2/root3/", "root2/root3/root4/", "root2/root3/root4/index.html"),
    "gateway-raw-block": ("dir/", "dir/ascii.txt"),
    "path_gateway_dag/dag-cbor-traversal": ("foo", "foo/link/bar"),
    "path_gateway_dag/dag-json-traversal": ("foo", "foo/link/bar"),
    "path_gateway_dag/gateway-json-cbor": ("ą/ę/t.json",),
    "path_gateway_unixfs/dir-with-percent-encoded-filename": ("Portugal%2C+España=Peninsula Ibérica.txt",),
    "path_gateway_unixfs/symlink": ("foo", "bar"),
    "subdomain_gateway/fixtures": ("hello-CIDv0", "hello-CIDv1_TOO_LONG", "testdirlisting/"),
    "trustless_gateway_car/dir-with-dag-cbor-with-links": ("document",),
    "trustless_gateway_car/single-layer-hamt-with-multi-block-files": ("685.txt",),
    "trustless_gateway_car/subdir-with-mixed-block-files": ("subdir/", "subdir/multiblock.txt"),
}


def fixtures(content):
    for label, root in content.fixture_roots.items():
        if "missing-block" in label:
            for value in ("997-1000", "2200-2201"):
                yield Request(f"fixture: gap, {value}", f"/ipfs/{root}?filename=a.bin", {"Range": f"bytes={value}"})
            continue
        for path in ("", *FIXTURE_PATHS.get(label, ())):
            for query in ("", "?format=raw", *(f"?format=car&dag-scope={scope}" for scope in SCOPES)):
                yield Request(f"fixture: {label}/{path}{query}", f"/ipfs/{root}/{quote(path)}{query}")
        if label in ("path_gateway_tar/fixtures", "path_gateway_tar/inside-root", "path_gateway_unixfs/symlink"):
            yield Request(f"fixture: {label} as TAR", f"/ipfs/{root}?format=tar")
    for label, name in content.fixture_names.items():
        yield Request(f"fixture: name {label}", f"/ipns/{name}/")
        yield Request(f"fixture: record {label}", f"/ipns/{name}?format=ipns-record")
    sites = {
        "dnslink-dir-listing.example.org": ("", "ą/ę", "ą/ę/"),
        "dnslink-subpath.example.org": ("root3/root4/index.html",),
        "dnslink-over-ipns.example.org": ("",),
        "dnslink-enabled-with-spa.example.org": ("route",),
        "dnslink-redirects-examples.example.org": ("redirect-one", "200-index", "posts/1/2/3/a", "splat/a", "gone/a"),
    }
    for host, paths in sites.items():
        for path in paths if host in content.dnslinks else ():
            yield Request(f"fixture: {host}/{path}", f"/{quote(path)}", {"Host": host}, error_page=True)
