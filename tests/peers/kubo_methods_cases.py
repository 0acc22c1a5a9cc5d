"""The cases of kubo_methods.sh, one for each client."""

import io
import json
import re
import shutil
import sys
import tarfile
from concurrent.futures import ThreadPoolExecutor, wait
from fnmatch import fnmatchcase
from pathlib import Path

from harness.javascript import Script, node_command
from harness.nodes import OwnPeer, free_ports, wait_for
from harness.runner import parser_of, run
from kubo_methods_calls import ALLOWED, CALLS, EXCLUDED
from kubo_nodes import kubo_rpc, own_rpc, stopped_kubo
from pinning_nodes import standalone

MANUAL = Path(__file__).parents[2] / "docs/guides/from-kubo.md"
# "topic" in multibase.
TOPIC = "udG9waWM"
FILES = {"hello": b"hello\n", "tree/a": b"a", "tree/sub/b": b"b", "value.json": b'{"a":1}', "encoded": TOPIC.encode()}
# An Ed25519 key in PKCS #8, with a seed of zeros.
KEY = f"-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEI{'A' * 43}\n-----END PRIVATE KEY-----\n"
ABSENT = "QmT78zSuBmuS4z925WZfrqQ1qHaJ56DQaTfyMUF7F8ff5o"
ENDLESS = ("first", "log")
NEEDS_ADMIN = re.compile(r"stop|.*shutdown|config\.(set|profile).*|pin\.remote\.service\.(add|rm)")


def checked(rpc, *request, **options):
    status, body = rpc.post(*request, **options)
    assert status == 200, (request, body)
    return body


def fixtures(network):
    """Returns a directory with the files that the calls name, and the variables that are the same for all servers."""
    directory, kubo = network.path(), stopped_kubo(network)
    for name, content in (FILES | {"key.pem": KEY.encode()}).items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(content)
    variables = {"TOPIC": TOPIC, "NAME": kubo.import_key("k", directory / "key.pem", "pem-pkcs8-cleartext")}
    kubo.run("key", "export", "-o", directory / "key", "k")
    for variable, name in {"FILE": "hello", "TREE": "tree", "SUB": "tree/sub", "VALUE": "value.json"}.items():
        variables[variable] = kubo.text("add", "-Qr", directory / name)
    (directory / "tree.car").write_bytes(kubo.run("dag", "export", variables["TREE"]))
    kubo.run("name", "publish", "--allow-offline", "--key=k", variables["FILE"])
    (directory / "record").write_bytes(kubo.up().run("--offline", "name", "get", variables["NAME"]))
    kubo.stop()
    return directory, variables


class Side:
    """A server with its own client, peer, pinning service and working directory."""

    def __init__(self, network, client, rpc):
        self.rpc, self.directory = rpc, network.path()
        source, variables = network.shared(fixtures)
        shutil.copytree(source, self.directory)
        peer, service = network.kubo(), standalone(network)
        service.node.run("dag", "import", source / "tree.car")
        network.enter_context(peer.background("pubsub", "sub", "topic"))
        rpc.node.connect(peer)
        checked(rpc, "dag/import", data=(source / "tree.car").read_bytes())
        for name in ("hello", "value.json"):
            checked(rpc, "add", data=FILES[name])
        checked(rpc, "files/write", "/file", create=True, data=b"old")
        (self.directory / "config.json").write_bytes(checked(rpc, "config/show"))
        wait_for("the DHT has the peer", lambda: peer.id.encode() in rpc.post("dht/query", rpc.node.id)[1])
        wait_for("the peer has a DHT peer", lambda: rpc.node.id in peer.text("stats", "dht", "lan"))
        # Kubo counts a peer as a bitswap partner only while it wants a block.
        network.enter_context(peer.background("block", "get", ABSENT))
        wait_for("the peer is a partner", lambda: peer.id.encode() in checked(rpc, "bitswap/stat"))
        wait_for("the peer subscribes", lambda: peer.id.encode() in checked(rpc, "pubsub/peers", TOPIC))
        self.specific = {
            "ADDRESS": peer.address(),
            "TRANSPORT": peer.address().partition("/p2p/")[0],
            "PEER": peer.id,
            "SELF": rpc.node.id,
            "SELF_NAME": json.loads(checked(rpc, "key/list"))["Keys"][0]["Id"],
            "SERVICE": service.url,
        }
        self.variables = variables | self.specific | {"TOKEN": service.token}
        self.variables["FREE"] = [f"/ip4/127.0.0.1/tcp/{port}" for port in free_ports(4)]
        self.variables["BLOCK"] = json.loads(checked(rpc, "block/put", data=b"block"))["Key"]
        self.variables["NODE"] = json.loads(checked(rpc, "dag/put", data=b'{"b":2}'))["Cid"]["/"]
        path = getattr(network.options, client)
        if path.is_dir():
            command = node_command("kubo_methods.mjs", path, network.path())
        else:
            command = [sys.executable, str(Path(__file__).with_name("kubo_methods_driver.py")), str(path)]
        self.script = network.keep(Script(command))
        self.methods = self.connect({})

    def connect(self, headers):
        return self.script.call("connect", self.rpc.port, self.directory, self.variables, headers)

    def call(self, mode, method, source):
        """Returns {"value": ...}, {"failure": text} or {"timeout": True}, with variables for node-specific values."""
        if is_admin := NEEDS_ADMIN.fullmatch(method) and isinstance(self.rpc.node, OwnPeer):
            self.connect({"Authorization": f"Bearer {self.rpc.node.token()}"})
        with ThreadPoolExecutor(1) as pool:
            pending = pool.submit(self.script.call, "call", method, source, mode in ENDLESS)
            while mode in ENDLESS and wait([pending], 0.2).not_done:
                # These give a subscription and the log something to send.
                self.rpc.post("pubsub/pub", TOPIC, data=b"message")
                self.rpc.post("log/level", "all", "debug")
        outcome = pending.result()
        if is_admin and not method.endswith(("stop", "shutdown")):
            self.connect({})
        if mode in ENDLESS:
            self.rpc.post("log/level", "all", "error")
        if mode == "saved" and "value" in outcome:
            outcome["value"] = self.take_download()
        text = json.dumps(outcome)
        for name, value in self.specific.items():
            text = text.replace(value, name)
        return json.loads(text)

    def take_download(self):
        root = self.directory / self.variables["TREE"]
        files = {str(path.relative_to(root)): path.is_file() and path.read_text() for path in root.rglob("*")}
        shutil.rmtree(root, ignore_errors=True)
        return files


def canonical(value):
    return json.dumps(value, sort_keys=True)


def unordered(value):
    if isinstance(value, dict):
        return {key: unordered(item) for key, item in value.items()}
    return sorted(map(unordered, value), key=canonical) if isinstance(value, list) else value


def shape(value):
    if isinstance(value, dict):
        return {key: shape(item) for key, item in value.items()}
    if isinstance(value, list):
        return [json.loads(text) for text in sorted({canonical(shape(item)) for item in value})]
    return "number" if type(value) in (int, float) else type(value).__name__


def command_fields(command):
    own = [f"{key}: {type(value).__name__}" for key, value in command.items()]
    return sorted(set(own).union(*map(command_fields, command.get("Subcommands", []))))


def tar_entries(text):
    with tarfile.open(fileobj=io.BytesIO(text.encode("latin1"))) as tar:
        return [(entry.name, entry.mode, entry.isfile() and tar.extractfile(entry).read().hex()) for entry in tar]


def lookup_results(events):
    """The order and number of a lookup's progress events depend on timing, so only its results count."""
    kinds = [(event.get("Type", event.get("type")), event) for event in events]
    return shape([event for kind, event in kinds if kind in (2, 4, 5)])


VIEWS = {"set": unordered, "shape": shape, "first": shape, "tar": tar_entries, "found": lookup_results}
VIEWS |= {"tree": command_fields, "last": lambda items: items[-1:]}
VIEWS["log"] = lambda entry: shape({key: entry.get(key) for key in ("level", "ts", "logger", "msg")})
VIEWS |= dict.fromkeys(("equal", "saved", "fails"), lambda value: value)


def view(mode, outcome):
    """The part of an outcome that must be the same on both servers."""
    return canonical(VIEWS[mode](outcome["value"])) if "value" in outcome else next(iter(outcome))


def calls_of(table):
    for line in table.strip().splitlines():
        mode, calls = line.split(maxsplit=1)
        for call in calls.split("; "):
            methods, source = re.fullmatch(r"([\w.|]+)\((.*)\)", call).groups()
            yield from ((mode, method, source) for method in methods.split("|"))


def documented_status(endpoint):
    """An endpoint without a row is absent if one above it is."""
    rows = re.findall(r"^\| (`.*?) \| (\w+) \|", MANUAL.read_text().partition("\n## Endpoints\n")[2], re.MULTILINE)
    statuses = {name: status for names, status in rows for name in re.findall("`(.*?)`", names)}
    inherited = any(statuses.get(str(parent)) == "absent" for parent in Path(endpoint).parents)
    return statuses.get(endpoint, "absent" if inherited else "not listed")


def coverage_problems(client, methods, called):
    excluded = {method for method in methods if any(fnmatchcase(method, it) for it in EXCLUDED[client].split())}
    yield from (f"{method} has no call" for method in sorted(methods - called - excluded))
    yield from (f"{method} is not a public method" for method in sorted(called - methods))


def problems_of(client, sides):
    calls, allowed, used = list(calls_of(CALLS[client])), ALLOWED[client], set()
    yield from coverage_problems(client, set(sides[0].methods), {method for _, method, _ in calls})
    for mode, method, source in calls:
        with ThreadPoolExecutor(len(sides)) as pool:
            pending = [pool.submit(side.call, mode, method, source) for side in sides]
        kubo, own = (it.result() for it in pending)
        values = f"\n    Kubo:     {canonical(kubo):.2000}\n    ipfs-kit: {canonical(own):.2000}"
        if ("failure" if mode == "fails" else "value") not in kubo:
            yield f"{method}({source}) is listed as `{mode}`, which does not fit Kubo's outcome{values}"
        elif view(mode, kubo) != view(mode, own):
            entries = {pattern for pattern in allowed if fnmatchcase(method, pattern)}
            used |= entries
            if not entries:
                yield f"{method}({source}) differs (`{mode}`){values}"
    for method, endpoint in allowed.items():
        if method not in used:
            yield f"{method} no longer differs: remove it from ALLOWED"
        elif (status := documented_status(endpoint)) not in ("different", "absent"):
            yield f"{method} differs, but {endpoint} is {status} in {MANUAL.name}"


def start_sides(network, client):
    kubo = stopped_kubo(network)
    # Ipns.UsePubsub stays off: it adds topics, and makes the number of results of name/resolve depend on timing.
    kubo.configure({"Experimental.FilestoreEnabled": True, "Experimental.Libp2pStreamMounting": True})
    return [Side(network, client, rpc) for rpc in (kubo_rpc(kubo), own_rpc(network))]


def case_of(client):
    def case(network):
        count = 0
        for problem in problems_of(client, start_sides(network, client)):
            print(f"{client}: {problem}", flush=True)
            count += 1
        assert count == 0, f"{count} problems"

    case.__name__ = client
    return case


if __name__ == "__main__":
    parser = parser_of("kubo_methods.sh", "--kubo", "--kubo-rpc-client", "--ipfshttpclient", "--aioipfs")
    sys.exit(run(parser, [case_of(client) for client in CALLS]))
