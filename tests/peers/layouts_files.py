"""The cases of layouts.sh with mutable files."""

import itertools
from concurrent.futures import ThreadPoolExecutor

from harness.nodes import wait_for
from layouts_nodes import MIB, Cluster, digest_of_output, large_file

RETAINED_ROOTS = 3


class Files:
    def __init__(self, network, workers, capacity_mib, **options):
        self.network, self.digests, self.modes = network, {}, itertools.count(0o600)
        self.cluster = Cluster(network, workers, capacity_mib * MIB, **options)
        self.cluster.master.run("cluster", "config", "set", "pins.replicas_max", 2)

    def write(self, path, mib):
        digest = large_file(file := self.network.path(), mib)
        self.cluster.master.run("files", "write", "--create", "--parents", path, file)
        self.digests[path] = digest
        return file

    def remove(self, path):
        self.cluster.master.run("files", "rm", "--force", path)
        del self.digests[path]

    def root(self):
        return self.cluster.master.text("-q", "files", "flush")

    def layout(self):
        return self.cluster.pin(self.root())["layouts"][-1]

    def is_spread(self):
        return self.cluster.pin(self.root()).get("split", False)

    def check(self, command=("files", "read"), root=""):
        for path, digest in self.digests.items():
            assert digest_of_output(self.cluster.master, *command, root + path) == digest, path

    def wait_until_stored(self, mib_max):
        """Earlier roots keep their parts, so each attempt replaces them."""

        def is_reached():
            for _ in range(RETAINED_ROOTS + 1):
                self.cluster.master.call("files.chmod", path=min(self.digests), mode=next(self.modes))
            return self.cluster.stored_bytes() <= mib_max * MIB

        wait_for(f"at most {mib_max} MiB are stored", is_reached, 120, 2)


def files_outgrow_their_workers_and_shrink_again(network):
    files = Files(network, 8, 64)
    cluster = files.cluster
    for number in range(25):
        files.write(f"/{number % 3}/{number}", 4)
        cluster.stored_bytes()
    assert files.is_spread()
    files.wait_until_stored(2 * 100 + 10)
    for worker in cluster.workers[:3]:
        with cluster.without(worker):
            files.check()

    cluster.master.run("files", "cp", "/1", "/copy")
    cluster.master.run("files", "mv", "/copy", "/2/moved")
    assert cluster.stored_bytes() <= 215 * MIB
    for path in list(files.digests)[5:]:
        files.remove(path)
    cluster.master.run("files", "rm", "-r", "/2/moved")
    files.wait_until_stored(2 * 20 + 10)
    files.check()
    for path in list(files.digests)[1:]:
        files.remove(path)
    assert not files.is_spread()
    files.wait_until_stored(4 * 4)
    files.check()


def two_writers_pass_the_size_of_a_worker_and_then_fill_all(network):
    files = Files(network, 5, 48)
    cluster, master = files.cluster, files.cluster.master
    master.run("node", "cordon", "m1")

    def write_many(name):
        for number in range(5):
            files.write(f"/{name}/{number}", 6)
            master.run("store", "gc", check=False)

    with ThreadPoolExecutor() as pool:
        list(pool.map(write_many, "ab"))
    assert files.is_spread()
    for number in range(20):
        cluster.stored_bytes()
        write = "files", "write", "--create", f"/{number}", network.file(12 * MIB)
        done = master.execute(*write)
        if done.returncode:
            break
    assert b"E_FULL" in done.stderr and b"add workers" in done.stderr, done.stderr
    files.check()
    for _ in range(2):
        cluster.add_worker()
    master.run(*write)


def spread_files_are_compacted_while_they_are_written(network):
    files = Files(network, 4, 256)
    master = files.cluster.master
    files.write("/large", 24)
    master.run("cluster", "config", "set", "files.spread_above", "1MiB")
    wait_for("the files are spread", files.is_spread)
    snapshot = files.root()
    master.run("pin", "add", snapshot, "--wait")

    def write_many(node):
        for number in range(30):
            node.run("files", "mkdir", "-p", f"/{node.json('status')['name']}/{number}")

    with ThreadPoolExecutor() as pool:
        list(pool.map(write_many, files.cluster.workers[:3]))
    wait_for("small parts are merged", lambda: files.layout()["parts"] < 60)
    assert [len(master.json("files", "ls", f"/w{number}")) for number in (1, 2, 3)] == [30] * 3
    files.wait_until_stored(2 * 24 + 4)
    files.check()
    master.run("files", "rm", "/large")
    files.cluster.stored_bytes()
    files.check(("cat",), snapshot)


def a_spread_pin_is_linked_into_the_files_without_a_copy(network):
    files, file = Files(network, 6, 64), network.path()
    master, files.digests["/linked"] = files.cluster.master, large_file(file, 96)
    cid = master.add(file, "--spread", "--profile", "unixfs-v0-2015")
    master.run("files", "cp", f"/ipfs/{cid}", "/linked")
    assert files.cluster.stored_bytes() <= 2 * 98 * MIB
    master.run("pin", "rm", cid)
    files.wait_until_stored(2 * 98)
    files.check()


def files_with_a_lost_part_stay_writable(network):
    files = Files(network, 1, 64, timeout="1s")
    cluster, master, (lost,) = files.cluster, files.cluster.master, files.cluster.workers
    master.run("cluster", "config", "set", "files.spread_above", "0B", "pins.replicas_min", 1, "pins.replicas_max", 1)
    again = files.write("/again", 2)
    files.write("/lost", 8)
    cluster.add_worker()
    master.run("node", "cordon", "w1")
    files.write("/kept", 1)
    cluster.stored_bytes()
    lost.kill()
    wait_for("health is critical", lambda: master.call("cluster.overview")["health"]["level"] == "critical")
    assert "not lost" in master.error("files", "reset", "--force", "--yes")
    master.run("node", "rm", "w1", "--yes")
    assert "may still be readable" in master.error("files", "reset", "--yes")
    master.run("files", "write", "--create", "/same", again)
    cluster.stored_bytes()
    assert digest_of_output(master, "files", "read", "/same") == files.digests["/again"]
    files.remove("/lost")
    wait_for("the lost part is dropped", lambda: files.layout()["tolerates"] == 0)
    files.check()


def files_are_removed_from_full_workers(network):
    files = Files(network, 2, 24)
    cluster, master = files.cluster, files.cluster.master
    master.run("cluster", "config", "set", "files.spread_above", "0B")
    master.run("node", "cordon", "m1")
    files.write("/first", 10)
    files.write("/second", 10)
    for worker in cluster.workers:
        for size in MIB, 64 << 10, 4 << 10, 256, 16:
            while worker.run("add", "--pin=false", network.file(size), check=False) is not None:
                pass
    files.remove("/first")
    files.check()


def spread_files_change_their_privacy(network):
    files = Files(network, 8, 48)
    master = files.cluster.master
    master.run("cluster", "config", "set", "files.spread_above", "0B")
    for number in range(5):
        files.cluster.stored_bytes()
        files.write(f"/{number}", 10)
    for wanted in "true", "false":
        master.run("files", "private", wanted)
        files.wait_until_stored(2 * 50 + 6)
        files.check()


def a_backup_that_lacks_the_newest_spread_files_is_restored(network):
    files, backup = Files(network, 4, 128, timeout="1s"), network.path()
    cluster = files.cluster
    cluster.master.run("cluster", "config", "set", "files.spread_above", "0B")
    files.write("/old", 8)
    cluster.master.run("cluster", "backup", backup)
    for number in range(6):
        files.write(f"/new/{number}", 2)
    root = files.root()
    cluster.stored_bytes()
    cluster.restore(backup)
    wait_for("the root is recovered", lambda: root in [it["cid"] for it in cluster.master.json("pin", "ls")])
    cluster.wait_for_layout(root, "spread", 1)
    for worker in cluster.workers:
        wait_for("its parts are kept", lambda it=worker: not it.call("pin.local.ls")["items"])
    cluster.stored_bytes()
    files.check(("cat",), root)
    files.digests = {"/old": files.digests["/old"]}
    files.write("/later", 1)
    files.check()


CASES = [
    files_outgrow_their_workers_and_shrink_again,
    two_writers_pass_the_size_of_a_worker_and_then_fill_all,
    spread_files_are_compacted_while_they_are_written,
    a_spread_pin_is_linked_into_the_files_without_a_copy,
    files_with_a_lost_part_stay_writable,
    files_are_removed_from_full_workers,
    spread_files_change_their_privacy,
    a_backup_that_lacks_the_newest_spread_files_is_restored,
]
