"""The case of kubo_files.sh. A sequence depends only on its seed, and is printed up to the first difference."""

import json
import random
import subprocess
import sys

from harness.nodes import TIMEOUT_SECONDS
from harness.runner import HAMT_SUFFIX, parser_of, run
from kubo_nodes import on_both

SEEDS = range(50)
OPERATIONS = 20
NAMES = ["a", "b", "c", "d", "long name with spaces", "größe"]
# Around the chunk size of 256 KiB.
SIZES = [0, 1, 100, 100, 5000, 5000, 262_143, 262_144, 262_145, 600_000]
# A link takes the name's 200 bytes and 34 for the CID, so the directory is sharded from 1,121 entries.
WIDE_NAMES = [f"{number:0200}" for number in range(1122)]


class Sequence:
    """Generates operations. It assumes that they succeed, so some of the later ones fail on both servers."""

    def __init__(self, seed, sources):
        self.random, self.sources = random.Random(seed), sources
        self.directories, self.files, self.operations = ["/s"], {}, []
        self.add("files/mkdir", "/s", **({"cid_version": 1} if seed % 3 == 1 else {}))
        steps = [self.mkdir, self.create, self.create, self.write, self.write, self.cp, self.link, self.mv, self.rm]
        if seed % 5 == 0:
            self.add("files/cp", f"/ipfs/{sources['wide']}", "/s/wide")
            steps += [self.shrink_wide, self.shrink_wide, self.shrink_wide, self.grow_wide, self.grow_wide]
        while len(self.operations) < OPERATIONS:
            self.random.choice(steps)()

    def add(self, command, *arguments, **options):
        self.operations.append((command, arguments, options))

    def new_path(self):
        return f"{self.random.choice(self.directories)}/{self.random.choice(NAMES)}"

    def existing_path(self):
        return self.random.choice([*self.files, *self.directories[1:]] or ["/s/absent"])

    def data(self):
        return self.random.randbytes(self.random.choice(SIZES))

    def forget(self, path):
        def is_kept(other):
            return not f"{other}/".startswith(f"{path}/")

        self.directories = list(filter(is_kept, self.directories))
        self.files = {other: size for other, size in self.files.items() if is_kept(other)}

    def remember(self, path, like):
        if like in self.files:
            self.files[path] = self.files[like]
        elif like in self.directories:
            self.directories.append(path)

    def mkdir(self):
        path, parents = self.new_path(), self.random.random() < 0.5
        path += f"/{self.random.choice(NAMES)}" if parents else ""
        self.add("files/mkdir", path, parents=parents)
        self.directories.append(path)

    def create(self):
        path, data = self.new_path(), self.data()
        options = self.random.choice([{}, {}, {}, {"raw_leaves": True}, {"cid_version": 1}])
        self.add("files/write", path, data=data, create=True, truncate=True, **options)
        self.files[path] = len(data)

    def write(self):
        if self.files:
            path, data = self.random.choice(list(self.files)), self.data()
            size = self.files[path]
            offset = self.random.choice([0, size, size, self.random.randint(0, size), size + 1000])
            self.add("files/write", path, data=data, offset=offset)
            self.files[path] = max(size, offset + len(data))

    def cp(self):
        source, target = self.existing_path(), self.new_path()
        self.add("files/cp", source, target)
        self.remember(target, source)

    def link(self):
        path = self.new_path()
        self.add("files/cp", f"/ipfs/{self.sources[self.random.choice(['v0', 'v1'])]}", path)
        self.files[path] = SIZES[-1]

    def mv(self):
        source, target = self.existing_path(), self.new_path()
        # Kubo deletes an entry that is moved onto itself or below itself.
        if not f"{target}/".startswith(f"{source}/") and target != source.rpartition("/")[0]:
            self.add("files/mv", source, target)
            self.remember(target, source)
            self.forget(source)

    def rm(self):
        path, recursive = self.existing_path(), self.random.random() < 0.8
        self.add("files/rm", path, recursive=recursive)
        if recursive or path in self.files:
            self.forget(path)

    def shrink_wide(self):
        self.add("files/rm", f"/s/wide/{self.random.choice(WIDE_NAMES[:6])}")

    def grow_wide(self):
        path = f"/s/wide/{self.random.choice(WIDE_NAMES[:6])}"
        self.add("files/write", path, data=b"new", create=True, truncate=True)


def answer(rpc, command, *arguments, **options):
    status, body = rpc.post(command, *arguments, **options)
    assert status == 200, (command, body)
    return body


def add_sources(network, rpc):
    """Adds the content that sequences copy from /ipfs, and returns its CIDs."""
    data = random.Random(0).randbytes(SIZES[-1])
    sources = {f"v{it}": json.loads(answer(rpc, "add", data=data, cid_version=it))["Hash"] for it in (0, 1)}
    wide = network.path()
    wide.mkdir()
    for name in WIDE_NAMES:
        (wide / name).write_bytes(b"entry")
    command = [network.options.kubo, "--api", rpc.multiaddr, "add", "-Q", "-r", wide]
    environment = rpc.node.environment | {"IPFS_PATH": str(network.path()), "IPFS_TELEMETRY": "off"}
    sources["wide"] = subprocess.check_output(command, env=environment, timeout=TIMEOUT_SECONDS, text=True).strip()
    assert answer(rpc, "block/get", sources["wide"]).endswith(HAMT_SUFFIX), "the directory is not sharded"
    return sources


def play(network, rpc):
    """For each seed, returns each operation as text, whether it succeeded, and the root CID after it."""
    sources, traces = add_sources(network, rpc), []
    for seed in SEEDS:
        trace = []
        for command, arguments, options in Sequence(seed, sources).operations:
            status, body = rpc.post(command, *arguments, **options)
            # `files rm` reports the error of each path in a successful response.
            succeeded = status == 200 and not body.strip()
            shown = {name: f"{len(value)} bytes" if name == "data" else value for name, value in options.items()}
            root = json.loads(answer(rpc, "files/stat", "/"))["Hash"]
            trace.append((f"{command} {arguments} {shown}", succeeded, root))
        answer(rpc, "files/rm", "/s", recursive=True)
        traces.append(trace)
    return traces


def random_sequences(network):
    of_kubo, of_own = on_both(network, lambda rpc: play(network, rpc))
    successes = sum(succeeded for trace in of_kubo for _, succeeded, _ in trace)
    assert successes > len(SEEDS) * OPERATIONS / 2, f"only {successes} operations succeed on Kubo"
    differing = []
    for seed, kubo, own in zip(SEEDS, of_kubo, of_own, strict=True):
        if kubo != own:
            differing.append(seed)
            at = next(at for at in range(len(kubo)) if kubo[at] != own[at])
            steps = "\n".join(f"  {text}{'' if succeeded else ' (fails)'}" for text, succeeded, _ in kubo[: at + 1])
            print(f"seed {seed}:\n{steps}\n  Kubo: {kubo[at][1:]}\n  ours: {own[at][1:]}", file=sys.stderr)
    assert not differing, f"seeds {differing} differ"


if __name__ == "__main__":
    sys.exit(run(parser_of("kubo_files.sh", "--kubo"), [random_sequences]))
