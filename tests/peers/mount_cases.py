"""The cases of mount.sh."""

import errno
import hashlib
import json
import mmap
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import duckdb
import numpy
from harness.nodes import IpfsKit, free_port, wait_for
from harness.runner import HAMT_SUFFIX, parser_of, run
from mount_process import Mount
from python_loader_nodes import isolate, start_leecher, start_master, start_worker

from ipfs_kit import IPFSMissingBlockError
from ipfs_kit.filesystem import IPFSKitFileSystem

MIB = 1 << 20
SOON = ("--io-timeout", "1s")


@contextmanager
def raises(expected):
    """`expected` is an error number or a class."""
    try:
        yield
    except OSError as error:
        assert error.errno == expected if isinstance(expected, int) else isinstance(error, expected), repr(error)
    else:
        raise AssertionError(f"no error; expected {expected}")


def tree(network, files):
    top = network.path()
    for name, content in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_bytes(content)
    return top


def standalone(network):
    return network.keep(IpfsKit(network.options.program, network.path())).up()


def data_set(network):
    names = ["empty", "a\\x2fb", "new\nline", "100% ?#+", "é", "x" * 255]
    files = {name: os.urandom(number) for number, name in enumerate(names)}
    files |= {f"many/{'long-name-' * 20}{number}": os.urandom(number) for number in range(1500)}
    top = tree(network, files | {"deep/er/large": os.urandom(21 * MIB + 1), "run": b"#!/bin/sh\necho ran"})
    numpy.random.default_rng(0).random((2000, 1500)).tofile(top / "array")
    duckdb.sql(f"copy (select range n, hash(range) h from range(1000000)) to '{top}/table.parquet'")
    (top / "nothing").mkdir(0o700)
    (top / "run").chmod(0o750)
    (top / "link").symlink_to("deep/er")
    (top / "dangling").symlink_to(os.fsdecode(b"\\x41/\xff"))
    os.utime(top / "empty", ns=(0, -1_500_000_000))
    return top


def tar_digest(top):
    exact = ["--sort=name", "--format=posix", "--pax-option=exthdr.name=x,delete=atime,delete=ctime"]
    return hashlib.sha256(subprocess.check_output(["tar", "-cC", top, *exact, "."])).hexdigest()


def query(top):
    return duckdb.connect().sql(f"select count(*), sum(n), bit_xor(h) from '{top}/table.parquet'").fetchall()


def array_sums(top):
    array = numpy.memmap(top / "array", numpy.float64, "r", shape=(2000, 1500))
    return [array[::-97, 7].sum(), array.sum()]


def tools_give_what_they_give_on_the_source_while_a_holder_is_killed(network):
    master, source = start_master(network), data_set(network)
    workers = [start_worker(network, master, name) for name in ("w1", "w2")]
    cid = workers[0].add(source, "--replicas", "2", "--preserve-mode", "--preserve-mtime")
    assert HAMT_SUFFIX in master.run("block", "get", master.call("stat", path=f"{cid}/many")["cid"])
    leecher = start_leecher(network, master, "l1", cache=False)

    def diff(top):
        return subprocess.check_output(["diff", "-r", "--no-dereference", source, top])

    for number, tool in enumerate((diff, tar_digest, query, array_sums)):
        mount, expected, holder = Mount(network, leecher, cid), tool(source), workers[number % 2]
        before = leecher.call("cache.stats")
        with ThreadPoolExecutor(1) as pool:
            result = pool.submit(tool, mount.path)
            wait_for("a read", lambda before=before: leecher.call("cache.stats") != before, pause=0)
            holder.kill()
            assert result.result() == expected, tool.__name__
        holder.up()
        assert "cannot" not in mount.log() and "warning" not in mount.log(), mount.log()
    assert subprocess.check_output([mount.path / "run"]) == b"ran\n"
    for entry in os.scandir(mount.path):
        assert entry.inode() == entry.stat(follow_symlinks=False).st_ino
    # Without a listing before it, each name is looked up.
    unlisted = Mount(network, leecher, cid).path
    for path in source.iterdir():
        assert (unlisted / path.name).lstat().st_mtime_ns == path.lstat().st_mtime_ns, path


def writes_fail_and_ctrl_c_unmounts_a_busy_mount(network):
    node = standalone(network)
    mount = Mount(network, node, node.add(tree(network, {"file": b"text"})))
    file, new = mount.path / "file", mount.path / "new"
    changes = [
        new.touch,
        new.mkdir,
        file.unlink,
        lambda: file.chmod(0),
        lambda: file.open("a"),
        lambda: file.rename(new),
    ]
    for change in changes:
        with raises(errno.EROFS):
            change()
    with raises(errno.ENOENT):
        new.stat()
    with subprocess.Popen(["cat"], cwd=mount.path, stdin=subprocess.PIPE):
        assert file.read_bytes() == b"text" and mount.stop() == 0
        assert os.listdir(mount.path) == []


def a_missing_block_is_eio_until_it_is_back(network):
    node, content = standalone(network), os.urandom(12 * MIB)
    source = tree(network, {"large": content, "lost/below/file": b"text"})
    cid = node.add(source)
    leaf = node.call("refs", path=f"{cid}/large")["items"][5]["cid"]
    directory = node.call("stat", path=f"{cid}/lost/below")["cid"]
    node.run("pin", "rm", cid)
    node.run("block", "rm", leaf)
    node.run("block", "rm", directory)
    mount = Mount(network, node, *SOON, cid)
    with (mount.path / "large").open("rb", buffering=0) as file:
        assert file.read(5 * MIB) == content[: 5 * MIB]
        with raises(errno.EIO):
            file.read(1)
        assert os.pread(file.fileno(), 6 * MIB, 6 * MIB) == content[6 * MIB :]
    mapped = f"import mmap; f = open('{mount.path}/large'); mmap.mmap(f.fileno(), 0, prot=1)[{5 * MIB}]"
    assert subprocess.call([sys.executable, "-c", mapped]) == -7, "expected SIGBUS"
    for use in ((mount.path / "lost/below/file").stat, lambda: os.listdir(mount.path / "lost")):
        with raises(errno.EIO):
            use()
    assert leaf in mount.log()
    node.add(source)
    subprocess.check_call(["diff", "-r", source, mount.path])


def reads_and_listings_outlast_a_restart_of_the_node(network):
    node, content = standalone(network), os.urandom(48 * MIB)
    names = {f"{'name-' * 40}{number}" for number in range(12_000)}
    mount = Mount(network, node, node.add(tree(network, {"large": content} | {f"many/{it}": b"" for it in names})))
    with (mount.path / "large").open("rb") as file, ThreadPoolExecutor() as pool:
        start, listing = file.read(MIB), os.scandir(mount.path / "many")
        first = next(listing).name
        node.kill()
        rest, others = pool.submit(file.read), pool.submit(lambda: [it.name for it in listing])
        node.up()
        assert start + rest.result() == content
        assert sorted([first, *others.result()]) == sorted(names)


def publish(node, path):
    """Returns the name. Without peers, the command says that none has the record."""
    node.run("key", "gen", "site", check=False)
    done = node.execute("--output", "json", "name", "publish", "--key", "site", "--ttl", "1s", path)
    return json.loads(done.stdout)["name"]


def is_collected(node, cid):
    node.run("store", "gc", check=False)
    return node.run("block", "stat", cid, check=False) is None


def check_snapshots(network, node, reader, *token):
    """Mounts a CID on `reader`, and a name and a mutable directory on `node`, and removes all else that keeps them."""
    contents = [os.urandom(3 * MIB) for _ in range(3)]
    cid, published = (node.add(tree(network, {"file": it}), *token) for it in contents[:2])
    name, before = publish(node, published), node.json("pin", "ls")
    node.run(*token, "files", "write", "--create", "--parents", "/data/file", stdin=contents[2])
    sources = [(reader, cid), (node, f"/ipns/{name}"), (node, "/data")]
    assert Mount(network, node, *token, cid).stop() == 0 and node.json("pin", "ls")[0]["name"] == before[0]["name"]
    mounts = [Mount(network, on, *token, *SOON, path) for on, path in sources]
    publish(node, cid)
    for root in (cid, published):
        node.run(*token, "pin", "rm", root, "--name", "item")
    # More changes than the history keeps roots.
    for number in range(5):
        node.run(*token, "files", "write", "--truncate", "/data/file", stdin=b"%d" % number)
    node.kill()
    node.up()
    wait_for("a collection", lambda: node.run("store", "gc", check=False))
    for mount, content in zip(mounts, contents, strict=True):
        if node.has_joined():
            claims = node.json("pin", "status", mount.info["snapshot"].split("/")[2])["claims"]
            assert [it["name"] for it in claims] == [mount.info["claim"]]
        assert (mount.path / "file").read_bytes() == content
        assert mount.stop() == 0 and "warning" not in mount.log(), mount.log()
    assert node.json("pin", "ls") == []
    # In a cluster, the lease of an import outlasts its pin.
    assert node.has_joined() or all(is_collected(node, it.info["snapshot"].split("/")[2]) for it in mounts)


def user_token(network, node, user):
    file = network.path()
    node.run("user", "add", user)
    file.write_text(node.text("-q", "api", "token", "create", user, "--user", user, "--scope", "read,pin,files"))
    file.chmod(0o600)
    return file


def a_snapshot_is_kept_until_it_is_unmounted_in_a_cluster(network):
    master = start_master(network)
    check_snapshots(network, master, start_leecher(network, master, "l1", cache=False))


def a_snapshot_is_kept_until_it_is_unmounted_on_a_standalone_node(network):
    node = standalone(network)
    check_snapshots(network, node, node)


def a_users_snapshot_is_kept_until_it_is_unmounted(network):
    for node in (standalone(network), start_master(network)):
        token = ("--token-file", user_token(network, node, "alice"))
        check_snapshots(network, node, node, *token)
        lease = json.dumps({"cid": node.add(network.file(1)), "id": 1, "expires_in_ms": 1000})
        assert "E_NOT_PERMITTED" in node.error(*token, "call", "store.lease", lease)


def a_claim_copies_and_announces_nothing(network):
    master = start_master(network)
    start_worker(network, master, "w1")
    token = ("--token-file", user_token(network, master, "alice"))
    cid = master.add(tree(network, {"file": b"text"}), "--replicas", "1")
    master.run("pin", "add", cid, "--name", "more", "--replicas", "2")
    master.run(*token, "files", "write", "--create", "/file", stdin=b"public")
    master.run("private", "default", "true")
    mounts = [Mount(network, master, cid), Mount(network, master, *token, "/")]
    master.run("pin", "rm", cid, "--name", "more")
    master.run("pin", "rm", cid, "--name", "item")
    pins = [master.json("pin", "status", it.info["snapshot"].split("/")[2]) for it in mounts]
    assert pins[0]["replicas_max"] == 1 and pins[0]["metadata"]["ipfs-kit.public"] == "false"
    assert mounts[1].info["claim"] in [it["name"] for it in pins[1]["claims"]] and not pins[1].get("private")


def a_lease_expires(network):
    node = standalone(network)
    kept, expiring = (node.add(network.file(3 * MIB)) for _ in range(2))
    for cid, durations in ((kept, [2000, 600_000]), (expiring, [600_000, 1])):
        for duration in durations:
            node.call("store.lease", cid=cid, id=1, expires_in_ms=duration)
        node.run("pin", "rm", cid)
    time.sleep(2)
    assert is_collected(node, expiring) and len(node.run("cat", kept)) == 3 * MIB


def both_paths_survive_fork_and_compaction(network):
    isolate(network)
    node, content = standalone(network), os.urandom(40 * MIB)
    garbage = [node.add(network.file(100 * MIB))]
    cid = node.add(tree(network, {"file": content}))
    # It fills the segment, so that collection moves the file's blocks.
    garbage.append(node.add(network.file(150 * MIB)))
    mounted = (Mount(network, node, cid).path / "file").open("rb")
    with mounted, IPFSKitFileSystem(node.directory).open(f"{cid}/file") as direct:
        assert mounted.read(2 * MIB) == direct.read(2 * MIB) == content[: 2 * MIB]
        mapped = mmap.mmap(mounted.fileno(), 0, prot=mmap.PROT_READ)
        if (child := os.fork()) == 0:
            os._exit(mapped[-MIB:] != content[-MIB:])
        assert os.waitpid(child, 0)[1] == 0
        for root in garbage:
            node.run("pin", "rm", root)
        with ThreadPoolExecutor(1) as pool:
            collection = pool.submit(node.json, "store", "gc")
            for at in range(2 * MIB, len(content), MIB):
                assert mounted.read(MIB) == direct.read(MIB) == content[at : at + MIB]
            assert collection.result()["moved_blocks"] > 0


def another_users_private_content_is_unreadable_by_both_paths(network):
    isolate(network)
    master, content = start_master(network), os.urandom(3 * MIB)
    tokens = {user: user_token(network, master, user) for user in ("alice", "bob")}
    alice, bob = (("--token-file", file) for file in tokens.values())
    cid = master.add(tree(network, {"file": content}), *alice, "--private")
    inner = master.json(*alice, "call", "stat", json.dumps({"path": f"{cid}/file"}))["cid"]
    for node in (master, start_leecher(network, master, "l1")):
        own = Mount(network, node, *alice, cid)
        assert (own.path / "file").read_bytes() == content and own.info["claim"]
        own_fs, other_fs = (
            IPFSKitFileSystem(api=f"unix:{node.directory}/api.sock", api_token_file=str(it)) for it in tokens.values()
        )
        assert own_fs.open(inner).read() == content
        assert "E_NOT_FOUND" in node.error(*bob, "mount", cid, network.directory(0))
        everything = Mount(network, node, *bob, *SOON).path / "ipfs"
        for path in (f"{cid}/file", inner):
            with raises(errno.EIO):
                (everything / path).read_bytes()
            with raises(IPFSMissingBlockError):
                other_fs.open(path, size=len(content)).read()
    assert all(it["private"] for it in master.json("pin", "ls"))


def without_a_path_it_serves_any_cid_and_name_through_a_context(network):
    port = free_port()
    node = network.keep(IpfsKit(network.options.program, network.path())).up(IPFS_KIT_API_LISTEN=f"127.0.0.1:{port}")
    node.environment["XDG_CONFIG_HOME"] = str(network.path())
    node.run("context", "add", "far", f"127.0.0.1:{port}", "--token-file", node.directory / "api.token")
    content = os.urandom(5 * MIB)
    old, new = (node.add(tree(network, {"docs/file": it})) for it in (content, b"new"))
    name = publish(node, f"/ipfs/{old}/docs")
    top = Mount(network, node, "--context", "far").path
    assert sorted(os.listdir(top)) == ["ipfs", "ipns"]
    assert (top / "ipfs" / old / "docs/file").read_bytes() == (top / "ipns" / name / "file").read_bytes() == content
    publish(node, f"/ipfs/{new}/docs")
    wait_for("the new version", lambda: (top / "ipns" / name / "file").read_bytes() == b"new")
    for absent in ("other", "ipfs/.git", "ipns/not a name", f"ipfs/{old}/none"):
        with raises(errno.ENOENT):
            (top / absent).stat()
    with raises(errno.EPERM):
        os.listdir(top / "ipfs")


def a_malformed_directory_gives_no_wrong_content(network):
    node = standalone(network)
    file, value = node.text("-q", "block", "put", stdin=b"12345"), node.text("-q", "dag", "put", stdin=b"{}")

    def directory(*entries):
        links = [{"Hash": {"/": cid}, "Name": name, "Tsize": size} for name, cid, size in entries]
        block = json.dumps({"Data": {"/": {"bytes": "CAE"}}, "Links": links}).encode()
        return node.text("-q", "dag", "put", "--store-codec", "dag-pb", stdin=block)

    cid = directory(
        ("..", file, 5), ("a/b", file, 5), ("long", file, 9), ("short", file, 3), ("value", value, 1), ("zero", file, 0)
    )
    listed, unlisted = (Mount(network, node, cid).path for _ in range(2))
    assert sorted(os.listdir(listed)) == ["\\x2e\\x2e", "a\\x2fb", "long", "short", "value", "zero"]
    for top in (listed, unlisted):
        for name in ("\\x2e\\x2e", "a\\x2fb", "long", "short", "zero"):
            assert (top / name).read_bytes() == b"12345", name
        with raises(errno.EIO):
            (top / "value").read_bytes()
    for length in (5000, 200_000):
        with raises(errno.EIO):
            os.listdir(Mount(network, node, directory(("a", file, 5), ("b" * length, file, 5))).path)


def it_says_what_is_missing(network):
    node = start_master(network)
    cid, empty = node.add(tree(network, {"file": b"", "below/file": b""})), network.directory(0)
    assert "not a directory" in node.error("mount", f"{cid}/file", empty)
    assert "neither a CID" in node.error("mount", "photos", empty)
    assert "E_NOT_FOUND" in node.error("mount", "/photos", empty)
    for unusable in (node.directory, empty / "none"):
        assert "an empty directory" in node.error("mount", cid, unusable)
    without_device = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /dev && exec "$@"', "sh"]
    failed = subprocess.run([*without_device, *node.command, "mount", cid, empty], capture_output=True, check=False)
    assert failed.returncode == 1 and b"modprobe fuse" in failed.stderr, failed
    assert node.json("pin", "status", cid)["claim_count"] == 1

    killed = Mount(network, node, cid)
    killed.process.kill()
    killed.process.wait()
    network.callback(subprocess.check_call, ["umount", killed.path])
    assert "was killed" in node.error("mount", cid, killed.path)
    assert node.json("pin", "status", cid)["claims"][1]["expires_ms"]

    other = Mount(network, node, node.call("stat", path=f"{cid}/below")["cid"])
    assert "does not keep" in other.log() and not other.info["kept"]
    subprocess.check_call(["umount", other.path])
    assert other.process.wait(30) == 0


if __name__ == "__main__":
    subprocess.check_call(["ip", "link", "set", "lo", "up"])
    cases = [
        tools_give_what_they_give_on_the_source_while_a_holder_is_killed,
        writes_fail_and_ctrl_c_unmounts_a_busy_mount,
        a_missing_block_is_eio_until_it_is_back,
        reads_and_listings_outlast_a_restart_of_the_node,
        a_snapshot_is_kept_until_it_is_unmounted_in_a_cluster,
        a_snapshot_is_kept_until_it_is_unmounted_on_a_standalone_node,
        a_users_snapshot_is_kept_until_it_is_unmounted,
        a_claim_copies_and_announces_nothing,
        a_lease_expires,
        both_paths_survive_fork_and_compaction,
        another_users_private_content_is_unreadable_by_both_paths,
        without_a_path_it_serves_any_cid_and_name_through_a_context,
        a_malformed_directory_gives_no_wrong_content,
        it_says_what_is_missing,
    ]
    sys.exit(run(parser_of("tests/peers/mount.sh"), cases))
