"""The content that both gateways serve: `generate` makes it with Kubo, and `add_fixtures` adds the public fixtures."""

import hashlib
import json
import os
import re
from dataclasses import dataclass, field
from pathlib import Path

from compare_formats import BASE58, car_sections, encode, peer_id_to_name, raw_cid, read_car
from harness.nodes import Node, SetupError, http_request

# An element with this ID exists in a generated page only if a name was not escaped.
INJECTED_ID = "injected"
HOSTILE_NAMES = (
    f'<img id={INJECTED_ID} src=x onerror="alert(1)">.txt',
    f'"><b id={INJECTED_ID}>.txt',
    f"' id={INJECTED_ID} '.txt",
    "a&amp;b.txt",
    "100%25 +=.txt",
    "what?#now.txt",
    "javascript:alert(1).txt",
    "back\\slash.txt",
    "żółw 日本語 🐢.txt",
)
HOSTILE_DIRECTORY = f"<i id={INJECTED_ID}> ü"

PAGE = b"<!DOCTYPE html>\n<html><body>%s</body></html>\n"
PNG = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR" + bytes(17)
SVG = b'<svg xmlns="http://www.w3.org/2000/svg"></svg>\n'
REDIRECTS = b"""# A comment, then a blank line.

/default /one.html
/moved /one.html 301\r
  /found\t/one.html   302
/other /one.html 303
/temporary /one.html 307
/permanent /one.html 308
/one.html /never.html 302
/first /one.html 302
/first /never.html 302
/blog/:year/:slug /posts/:slug/:year/:slug
/files/* /archive/:splat
/search/:word /one.html?q=:word&lang=en 302
/away/* https://example.net/:splat 302
/app/* /index.html 200
/dangling /nothing.html 200
/lost/* /error.html 404
/removed/* /error.html 410
/legal/* /error.html 451
"""
BROKEN_REDIRECTS = {
    "forced": b"/a /b 301!\n",
    "status": b"/a /b 418\n",
    "one-field": b"/a\n",
    "four-fields": b"/a /b 301 x\n",
    "relative": b"a /b\n",
    "scheme": b"/a javascript:alert(1)\n",
    "inner-splat": b"/a/*/b /c\n",
    "large": b"/a /b\n" * 11000,
}


@dataclass
class Content:
    directory: Path
    cids: dict = field(default_factory=dict)  # By label.
    keys: dict = field(default_factory=dict)  # IPNS names in base36, by label.
    peer_ids: dict = field(default_factory=dict)  # The same names in base58.
    fixture_roots: dict = field(default_factory=dict)  # By the CAR's path, without its extension.
    fixture_names: dict = field(default_factory=dict)  # IPNS names in base36, by the record's file name.
    cars: list = field(default_factory=list)
    incomplete_cars: list = field(default_factory=list)
    records: dict = field(default_factory=dict)  # Files by IPNS name.
    invalid_records: dict = field(default_factory=dict)
    dnslinks: dict = field(default_factory=dict)

    @property
    def denylist(self):
        return self.directory / "test.deny"

    def write(self, name, data):
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        return path

    def write_tree(self, name, files):
        for path, data in files.items():
            self.write(f"{name}/{path}", data)
        return self.directory / name


def noise(seed, size):
    return hashlib.shake_128(seed.encode()).digest(size)


def export_records(kubo, names):
    """Returns the IPNS records of `names`, a dictionary, under the same keys."""
    # `ipfs routing get` refuses to run offline, but the gateway serves the same bytes.
    port, records = kubo.daemon("--offline"), {}
    for label, name in names.items():
        status, records[label] = http_request(port, "GET", f"/ipns/{name}?format=ipns-record")
        if status != 200:
            raise SetupError(f"Kubo answered {status} for the record of {name}")
    # Only the daemon: later commands still need the resolver.
    Node.stop(kubo)
    return records


def generate(kubo, directory):
    """Creates the content in the repository of `kubo`, which must not be running, and exports it to `directory`."""
    content = Content(directory)
    add_unixfs(kubo, content)
    add_documents(kubo, content)
    export(kubo, content)
    add_names(kubo, content)
    write_denylist(kubo, content)
    return content


def add_unixfs(kubo, content):
    def add(label, path, *options):
        content.cids[label] = kubo.text("add", "--recursive", "--quieter", "--pin=false", *options, path)

    # With small chunks and few links, 10,000 bytes make a file of three levels.
    small_blocks = ("--chunker=size-1000", "--max-file-links=4")
    files = {
        "hello.txt": b"Hello from the gateway.\n",
        "empty.txt": b"",
        "levels.bin": noise("levels", 10_000),
        "repeated.bin": noise("repeated", 1000) * 9,
        "web/index.html": PAGE % b"home",
        "web/style.css": b"body { margin: 0 }\n",
        "web/app.js": b"export default 1;\n",
        "web/data.json": b'{"answer": 42}\n',
        "web/logo.svg": SVG,
        "web/logo.png": PNG,
        "web/module.wasm": b"\0asm\1\0\0\0",
        "sniff/html": PAGE % b"sniffed",
        "sniff/json": b'{"list": [1, 2, 3]}\n',
        "sniff/png": PNG,
        "sniff/svg": SVG,
        "sniff/pdf": b"%PDF-1.4\n",
        "sniff/text": "Grüße\n".encode(),
        "sniff/binary": bytes(range(256)),
        "ipfs/ipns/inner.txt": b"These directories are not namespaces.\n",
        "odd/index.html/file.txt": b"index.html is a directory.\n",
        f"long/{'n' * 150}.txt": b"Too long for a plain TAR header.\n",
        f"names/{HOSTILE_DIRECTORY}/inner.txt": b"inner\n",
    } | {f"names/{name}": name.encode() for name in HOSTILE_NAMES}
    tree = content.write_tree("tree", files)
    (tree / "void").mkdir()
    (tree / "link").symlink_to("hello.txt")
    (tree / "directory-link").symlink_to("web")
    add("tree", tree, "--cid-version=1", *small_blocks)
    add("tree-v0", tree, "--cid-version=0", *small_blocks)
    add("inlined", tree / "web", "--cid-version=1", "--inline", "--inline-limit=32")
    add("long-hash", tree / "hello.txt", "--cid-version=1", "--hash=sha2-512")
    add("trickle", tree / "levels.bin", "--cid-version=1", "--trickle", *small_blocks)
    add("large", content.write("large", noise("large", 3_000_000)), "--cid-version=1")
    add("gap", content.write("gap", noise("gap", 3000)), "--cid-version=1", *small_blocks)

    entries = {f"{number}.txt": b"entry %d\n" % (number % 40) for number in range(120)}
    hamt = content.write_tree("hamt", entries | {"sub/index.html": PAGE % b"in a HAMT"})
    add("hamt", hamt, "--cid-version=1", "--max-directory-links=16", "--max-hamt-fanout=16")

    dated = content.write_tree("dated", {"run.txt": b"executable\n", "private/key.txt": b"private\n"})
    modes = {"run.txt": 0o755, "private/key.txt": 0o600, "private": 0o700, "": 0o750}
    for number, (name, mode) in enumerate(modes.items()):
        (dated / name).chmod(mode)
        os.utime(dated / name, (1_700_000_000 + number * 3600,) * 2)
    add("dated", dated, "--cid-version=1", "--preserve-mode", "--preserve-mtime")

    pages = {"index.html": PAGE % b"application", "one.html": PAGE % b"one", "error.html": PAGE % b"sorry"}
    sites = {"rules": REDIRECTS, "spa": b"/* /index.html 200"} | BROKEN_REDIRECTS
    for label, rules in sites.items():
        content.write_tree(f"sites/{label}", pages | {"_redirects": rules})
    for label in ("cid", "paths", "modern", "legacy"):
        names = ("open.txt", "secret.txt", "private/a.txt", "private/public.txt", "privateer.txt")
        content.write_tree(f"sites/deny-{label}", {name: f"{label} {name}\n".encode() for name in names})
    add("sites", content.directory / "sites", "--cid-version=1")
    for line in kubo.text("ls", "--size=false", content.cids["sites"]).splitlines():
        cid, name = line.split()
        content.cids[f"sites/{name.rstrip('/')}"] = cid


def add_documents(kubo, content):
    cids = content.cids

    def put(label, codec, value):
        cids[label] = kubo.text("dag", "put", f"--store-codec={codec}", stdin=json.dumps(value).encode())

    for codec in ("dag-cbor", "dag-json"):
        put(f"{codec} leaf", codec, {"text": f"<b id={INJECTED_ID}>", "bytes": {"/": {"bytes": "AAEC"}}})
        leaf = {"/": cids[f"{codec} leaf"]}
        put(codec, codec, {"map": {"leaf": leaf, "number": 7}, "list": [1, leaf], "unixfs": {"/": cids["dated"]}})
    for codec in ("cbor", "json"):
        put(codec, codec, {"plain": [1, 2, 3], "codec": codec})
    link = {"Name": "../outside", "Hash": {"/": raw_cid(b"entry 0\n")}, "Tsize": 8}
    put("escaping", "dag-pb", {"Data": {"/": {"bytes": "CAE"}}, "Links": [link]})


def export(kubo, content):
    # One CAR for everything that is complete, because each command takes time to start.
    links = [{"/": cid} for label, cid in content.cids.items() if label != "gap"]
    root = kubo.text("dag", "put", stdin=json.dumps(links).encode())
    content.cars.append(content.write("generated.car", kubo.run("dag", "export", root)))

    sections = [section for _, section in car_sections(kubo.run("dag", "export", content.cids["gap"]))]
    del sections[3]  # The second of three leaves, after the header and the root.
    content.incomplete_cars.append(content.write("gap.car", b"".join(sections)))
    content.cids["missing"] = raw_cid(b"This block is on neither node.")


def add_names(kubo, content):
    cids, keys = content.cids, content.keys

    def publish(label, value, *key_options):
        keys[label] = kubo.text("key", "gen", *key_options, label)
        options = ("--allow-offline", "--resolve=false", "--lifetime=48h", "--ttl=10m")
        kubo.run("name", "publish", *options, f"--key={label}", value)

    tree = f"/ipfs/{cids['tree']}"
    publish("ed25519", tree)
    publish("rsa", tree, "--type=rsa", "--size=2048")
    publish("subpath", f"{tree}/ipfs")
    publish("chain", f"/ipns/{keys['ed25519']}")
    publish("denied", tree)
    publish("tampered", f"{tree}/web")
    records = export_records(kubo, keys)
    tampered = records.pop("tampered").replace(b"/web", b"/odd")
    for label, record in records.items():
        content.records[keys[label]] = content.write(f"{label}.ipns-record", record)

    content.invalid_records[keys["tampered"]] = content.write("tampered.ipns-record", tampered)
    # A valid record, but signed by the key of another name.
    keys["foreign"] = kubo.text("key", "gen", "foreign")
    content.invalid_records[keys["foreign"]] = content.write("foreign.ipns-record", records["rsa"])
    keys["unpublished"] = kubo.text("key", "gen", "unpublished")
    for line in kubo.text("key", "list", "-l", "--ipns-base=b58mh").splitlines():
        peer_id, label = line.split()
        content.peer_ids[label] = peer_id

    content.dnslinks |= {
        "my-tree.example.org": tree,
        "subpath.example.org": f"{tree}/ipfs",
        "key.example.org": f"/ipns/{keys['rsa']}",
        "peer.example.org": f"/ipns/{content.peer_ids['ed25519']}",
        "rules.example.org": f"/ipfs/{cids['sites/rules']}",
        "denied.example.org": tree,
        "hashed.example.org": tree,
    }


def write_denylist(kubo, content):
    cid, paths, modern, legacy = (content.cids[f"sites/deny-{label}"] for label in ("cid", "paths", "modern", "legacy"))
    content.cids["sites/deny-cid v0"], modern_multihash = kubo.text("cid", "format", "-v", "0", cid, modern).split()
    modern_hash = hashlib.sha256(f"{modern_multihash}/secret.txt".encode()).digest()
    rules = [
        "version: 1",
        "name: comparison",
        "---",
        "# A comment.",
        f"/ipfs/{cid}",
        f"/ipfs/{paths}/secret.txt reason:test",
        f"/ipfs/{paths}/private/*",
        f"!/ipfs/{paths}/private/public.txt",
        "//" + encode(b"\x12\x20" + modern_hash, BASE58),
        "//" + hashlib.sha256(f"{legacy}/secret.txt".encode()).hexdigest(),
        "//" + hashlib.sha256(b"hashed.example.org/").hexdigest(),
        f"/ipns/{content.keys['denied']}",
        "/ipns/denied.example.org",
    ]
    content.denylist.write_text("\n".join(rules) + "\n")


def add_fixtures(content, fixtures):
    """Adds the CARs, IPNS records and DNSLink maps of the gateway-conformance suite."""
    for path in sorted(fixtures.rglob("*.car")):
        label = path.relative_to(fixtures).with_suffix("").as_posix()
        car = path.read_bytes()
        content.fixture_roots[label] = read_car(car)[0][0]
        # Kubo refuses to import two files of the same name at once.
        copy = content.write(label.replace("/", "-") + ".car", car)
        (content.incomplete_cars if "missing-block" in label else content.cars).append(copy)
    for path in sorted(fixtures.rglob("*.ipns-record")):
        name, _, variant = path.stem.partition("_")
        is_invalid = variant in ("v1", "v1-v2-broken-v1-value", "v1-v2-broken-signature-v2")
        (content.invalid_records if is_invalid else content.records)[name] = path
        content.fixture_names[path.stem] = name if name.startswith("k") else peer_id_to_name(name)
    for path in sorted(fixtures.rglob("dnslink.yml")):
        content.dnslinks |= re.findall(r"domain: (\S+)\s+(?:#.*\s+)*path: (\S+)", path.read_text())
