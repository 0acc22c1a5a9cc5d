"""The cases of layouts.sh."""

import hashlib
import itertools
import json
import os
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import layouts_files
from harness.nodes import http_request, wait_for
from harness.runner import HAMT_SUFFIX, parser_of, run
from layouts_nodes import MIB, STEP_SECONDS_MAX, Cluster, digest_of_output, large_file

FILE_BYTES = 2000
PAGE_MAX = 1000
ERASURE = ("--erasure", "4+2")


def small_files(network):
    root = network.path()
    for number in range(network.options.files):
        path = root / str(number // 1000) / str(number)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(os.urandom(FILE_BYTES))
    return root


def small_cluster(network, workers=7, **options):
    """A cluster in which one large file fits no worker, and that file with its digest."""
    cluster, file = Cluster(network, workers, network.options.mib * MIB // 2, **options), network.path()
    return cluster, file, large_file(file, network.options.mib)


def assert_stored(cluster, low, high):
    """The bounds are multiples of the large file."""
    size = cluster.network.options.mib * MIB
    wait_for(f"at most {high} times the file is stored", lambda: cluster.stored_bytes() <= high * size + MIB, pause=1)
    assert cluster.stored_bytes() >= low * size


def every_pair_of_workers_stops(network):
    options, file, tree = network.options, network.path(), small_files(network)
    cluster = Cluster(network, 7, (options.mib * MIB + options.files * FILE_BYTES) // 3)
    master, digest = cluster.master, large_file(file, options.mib)
    large, small = master.add(file, *ERASURE), master.add(tree, *ERASURE)
    plain = network.own()
    plain.timeout_seconds = STEP_SECONDS_MAX
    assert (plain.add(file, "--only-hash"), plain.add(tree)) == (large, small)
    expected = {("cat", large): digest, ("dag", "export", small): digest_of_output(plain, "dag", "export", small)}
    plain.stop()
    assert sorted(pin["cid"] for pin in master.json("pin", "ls")) == sorted([large, small])
    for pair in itertools.combinations(cluster.workers, 2):
        with cluster.without(*pair):
            for command, digest in expected.items():
                assert digest_of_output(master, *command) == digest, command
    for cid in large, small:
        cluster.wait_for_layout(cid, "4+2", 2)

    with cluster.without(*cluster.workers[:4]):
        error = master.error("cat", large)
        assert "E_UNAVAILABLE" in error and "too many holders" in error, error
        cluster.wait_for_layout(large, "4+2", None)
        assert [it["path"] for it in master.json("pin", "damage", large, status=4)] == [large]
        wait_for("health is critical", lambda: master.call("cluster.overview")["health"]["level"] == "critical")
    assert digest_of_output(master, "cat", large) == expected["cat", large]


def kubo_fetches_with_two_workers_down(network):
    (cluster, file, digest), tree, kubo = small_cluster(network), small_files(network), network.kubo()
    kubo.timeout_seconds = STEP_SECONDS_MAX
    large, small = (cluster.master.add(it, "--profile", "unixfs-v0-2015", *ERASURE) for it in (file, tree))
    private = cluster.master.add(network.file(3 * MIB), "--private", *ERASURE)
    assert [kubo.text("add", "-Qr", "--only-hash", it) for it in (file, tree)] == [large, small]
    with cluster.without(*cluster.workers[:2]):
        kubo.connect(cluster.workers[-1])
        kubo.run("pin", "add", large, small)
        for cid in private, cluster.master.json("refs", private)[0]["cid"]:
            assert "deadline" in kubo.error("--timeout=2s", "block", "get", cid)
    assert digest_of_output(kubo, "--offline", "cat", large) == digest


def a_fetch_from_kubo_streams_through_a_small_node(network):
    (cluster, file, digest), kubo = small_cluster(network), network.kubo()
    cid = kubo.add(file)
    cluster.master.run("pin", "add", cid, "--spread", "--replicas", 2, "--origin", kubo.address(), "--wait")
    kubo.stop()
    cluster.wait_for_layout(cid, "spread", 1)
    with cluster.without(cluster.workers[0]):
        assert digest_of_output(cluster.master, "cat", cid) == digest
    assert_stored(cluster, 2, 2.05)


def a_pin_is_converted_and_converted_back(network):
    cluster, file = Cluster(network, 6, 4 * network.options.mib * MIB), network.path()
    master, digest = cluster.master, large_file(file, network.options.mib)
    cid = master.add(file, "--replicas", 3)
    master.run("pin", "set", cid, *ERASURE)
    cluster.wait_for_layout(cid, "4+2", 2)
    assert_stored(cluster, 1.5, 1.7)
    master.run("pin", "add", cid, "--name", "whole", "--replicas", 1, "--wait")
    assert_stored(cluster, 2.5, 4.7)
    master.run("pin", "rm", cid, "--name", "whole")
    master.run("pin", "set", cid, "--erasure", "2+1")
    cluster.wait_for_layout(cid, "2+1", 1)
    with cluster.without(cluster.workers[0]):
        assert digest_of_output(master, "cat", cid) == digest
    master.run("pin", "set", cid, "--whole", "--replicas", 2)
    wait_for("the layout ends", lambda: not cluster.layouts(cid), 120)
    assert_stored(cluster, 2, 2)
    assert digest_of_output(master, "cat", cid) == digest
    master.run("pin", "rm", cid)
    assert_stored(cluster, 0, 0)


def a_conversion_that_another_replaces_fails(network):
    cluster = Cluster(network, 3, 64 * MIB)
    master = cluster.master
    added = master.json("add", network.file(MIB), "--erasure", "2+1")
    assert added["layout"] == "2+1", added
    cid = added["root"]
    # Its shard cannot be stored, so the conversion waits.
    cluster.workers[0].kill()
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(master.error, "pin", "set", cid, "--erasure", "2+2", "--wait")
        wait_for("the conversion begins", lambda: len(cluster.layouts(cid)) == 2)
        master.run("pin", "set", cid, "--erasure", "2+1")
        cluster.workers[0].up()
        assert "E_CONFLICT" in waiting.result()


def lost_shards_are_rebuilt(network):
    cluster, file, digest = small_cluster(network, repair_grace="2s")
    cid = cluster.master.add(file, *ERASURE)
    for lost in cluster.workers[:2]:
        lost.kill()
        wait_for("the worker is away", lambda: cluster.layouts(cid) == [("4+2", 1)])
        cluster.add_worker()
        cluster.wait_for_layout(cid, "4+2", 2)
    for worker in cluster.workers[2:4]:
        worker.kill()
    assert digest_of_output(cluster.master, "cat", cid) == digest


def a_damaged_pin_names_its_files(network):
    cluster, tree = Cluster(network, 4, 32 * MIB, timeout="1s"), small_files(network)
    (tree / "large").write_bytes(os.urandom(8 * MIB))
    # The last file of each lies beyond the end of the other data shard, so the parity alone gives it. There are several,
    # so that some lose a list while enough shards remain.
    odd = [network.path() for _ in range(6)]
    for root, name in itertools.product(odd, "abc"):
        root.mkdir(exist_ok=True)
        (root / name).write_bytes(os.urandom(4096))
    master, sample, counts = cluster.master, ["large", *(f"0/{number}" for number in range(3))], []

    def restart_master():
        master.kill()
        wait_for("the master is back", master.up().has_joined)

    def check(cid, names):
        done = master.execute("--output", "json", "pin", "damage", cid)
        damaged = [it["path"] for it in json.loads(done.stdout)]
        assert done.returncode == (4 if damaged else 0), done.stderr
        for path in (f"{cid}/{name}" for name in names):
            is_named = any(f"{path}/".startswith(f"{it}/") for it in damaged)
            read = master.execute("cat", path)
            assert is_named == (read.returncode != 0), (path, damaged[:9], read.stderr)
        assert (cid in damaged) == (master.run("block", "get", cid, check=False) is None), damaged[:9]
        assert len(set(damaged)) == len(damaged)
        return len(damaged)

    for profile, roots, names in (
        ("unixfs-v1-2025", odd, "abc"),
        ("unixfs-v0-2015", [tree], sample),
        ("unixfs-v1-2025", [tree], sample),
    ):
        options = "--erasure", "2+1", "--profile", profile
        cids = [master.add(root, *options, *(["--private"] if root in odd[::2] else [])) for root in roots]
        cluster.stored_bytes()
        assert master.json("pin", "damage", cids[0]) == []
        for pair in itertools.combinations(cluster.workers, 2):
            # Its cache of lists would keep some lost files readable.
            restart_master()
            wait_for("all workers are back", lambda: cluster.away() == 0)
            with cluster.without(*pair), ThreadPoolExecutor(len(cids)) as pool:
                for restarts in False, True:
                    if restarts:
                        # It then cannot locate the blocks of a group that has lost a list.
                        restart_master()
                    wait_for("both are away", lambda: cluster.away() == 2)
                    counts += pool.map(check, cids, itertools.repeat(names))
        for cid in cids:
            master.run("pin", "rm", cid)
    assert max(counts) > 1


def damage_in_a_sharded_directory_is_listed_over_several_pages(network):
    cluster, tree = Cluster(network, 4, 128 * MIB, timeout="1s"), network.directory(6000)
    master = cluster.master
    master.stop()
    master.environment["IPFS_KIT_GATEWAY_LISTEN"] = "127.0.0.1:0"
    wait_for("all workers are back", lambda: master.up().has_joined() and cluster.away() == 0)
    cid, port = master.add(tree, "--erasure", "2+1"), master.port_of("gateway")
    assert master.run("block", "get", cid).endswith(HAMT_SUFFIX)
    files = {f"{cid}/{it['name']}": it["cid"] for it in master.json("ls", cid)}
    cluster.stored_bytes()

    def is_lost(path):
        return http_request(port, "GET", f"/ipfs/{files[path]}")[0] != 200

    for pair in itertools.combinations(cluster.workers, 2):
        with cluster.without(*pair), ThreadPoolExecutor(16) as pool:
            wait_for("both are away", lambda: cluster.away() == 2)
            named = [it["path"] for it in json.loads(master.execute("--output", "json", "pin", "damage", cid).stdout)]
            # The directory stands for the files that it can no longer list.
            if cid not in named:
                assert named == list(itertools.compress(files, pool.map(is_lost, files)))
                if len(named) > PAGE_MAX:
                    return
    raise AssertionError("no pair of workers had more than one page of files")


def what_fits_no_worker_is_spread(network):
    (cluster, file, digest), kubo = small_cluster(network), network.kubo()
    master = cluster.master
    for _ in range(2):
        cid = master.add(file, "--replicas", 2)
        cluster.wait_for_layout(cid, "spread", 1)
    for form in ["--whole"], ["--spread", "--replicas", 5]:
        assert "the members are too small" in master.error("pin", "set", cid, *form)
    assert cluster.pin(cid)["split"]
    master.run("pin", "rm", cid)
    assert_stored(cluster, 0, 0)

    cid = kubo.add(file)
    master.run("pin", "add", cid, "--replicas", 2, "--origin", kubo.address(), "--wait")
    cluster.wait_for_layout(cid, "spread", 1)
    kubo.stop()
    master.run("pin", "add", cid, "--replicas", 2, "--name", "second", "--wait")
    assert digest_of_output(master, "cat", cid) == digest
    assert_stored(cluster, 2, 2.05)


def large_pins_are_coded_once_they_have_settled(network):
    cluster = Cluster(network, 4, 256 * MIB)
    master, file = cluster.master, network.file(8 * MIB)
    left = [
        master.add(network.file(MIB), "--replicas", 2),
        master.add(network.file(8 * MIB), "--replicas", 3),
        master.add(network.file(8 * MIB), "--replicas", 2, "--meta", "ipfs-kit.layout=whole"),
    ]
    for key, value in ("size_min", "4MiB"), ("after", "1s"), ("code", "2+1"):
        master.run("cluster", "config", "set", f"erasure.{key}", value)
    cid = master.add(file, "--replicas", 2)
    cluster.wait_for_layout(cid, "2+1", 1)
    master.add(file, "--replicas", 2)
    assert cluster.pin(cid)["split"] and [cluster.layouts(it) for it in left] == [[], [], []]
    master.run("pin", "set", cid, "--whole")
    wait_for("the layout ends", lambda: not cluster.layouts(cid), 120)
    cluster.wait_for_layout(master.add(network.file(8 * MIB), "--replicas", 2), "2+1", 1)
    assert not cluster.layouts(cid)


def a_build_that_does_not_fit_frees_its_parts(network):
    cluster, kubo = Cluster(network, 3, 32 * MIB), network.kubo()
    cid = kubo.add(network.file(100 * MIB))
    cluster.master.run("pin", "add", cid, "--erasure", "2+1", "--origin", kubo.address())
    wait_for("the pin fails", lambda: cluster.pin(cid)["status"] == "failed", 300, 0.5)
    assert [it["parts"] for it in cluster.pin(cid)["layouts"]] == [0]


def a_build_stops_at_its_owners_quota(network):
    cluster, kubo, token = Cluster(network, 3, 64 * MIB), network.kubo(), network.path()
    master, large, alice = cluster.master, network.file(12 * MIB), ("--token-file", token)
    master.call("user.add", name="alice", quota={"bytes": 4 * MIB})
    token.write_text(master.call("api.token.create", name="a", user="alice", scopes=["pin", "files"])["token"])
    assert "E_QUOTA" in master.error(*alice, "add", large, "--spread")
    old, new = master.text(*alice, "-q", "add", network.file(MIB), "--spread"), kubo.add(large)
    master.run("swarm", "connect", kubo.address())
    for worker in cluster.workers:
        worker.run("swarm", "connect", kubo.address())
    error = master.error(*alice, "pin", "update", old, new)
    assert "larger than the quota" in error, error
    assert [(it["exceeded"], it["parts"]) for it in cluster.pin(new)["layouts"]] == [("quota", 0)]
    assert cluster.pin(old)["status"] == "pinned"


def tasks_run_where_their_part_is(network):
    cluster, tree = Cluster(network, 4, 64 * MIB), network.path()
    tree.mkdir()
    for number in range(24):
        (tree / f"{number:02}").write_bytes(os.urandom(MIB))
    master, cid = cluster.master, cluster.master.add(tree, "--spread", "--replicas", 1)
    cluster.stored_bytes()
    names = {member["node"]: member["name"] for member in master.json("node", "ls")}
    files, holders = [it["cid"] for it in master.json("ls", cid)], [set() for _ in range(24)]
    for worker in cluster.workers:
        name = worker.json("status")["name"]
        # Only the blocks that no pin needs can be removed.
        for near, file in zip(holders, files, strict=True):
            if "E_NOT_FOUND" not in worker.error("block", "rm", file):
                near.add(name)
    assert all(len(near) == 1 for near in holders), holders

    def workers_of(*options):
        master.run("task", "run", *options, "--watch")
        task = max(it["id"] for it in master.json("task", "ls"))
        return [names[item["node"]] for item in master.json("task", "items", task)]

    for number in range(0, 24, 3):
        assert set(workers_of("retrieve", "--input", f"{cid}/{number:02}")) == holders[number]
    # Later items go to whichever worker is idle.
    workers = workers_of("analyze", "--each", cid)
    assert all({workers[holders.index(near)]} == near for near in holders), (workers, holders)


def a_backup_that_lacks_a_pin_is_restored(network):
    (cluster, file, _), backup = small_cluster(network, 6, timeout="1s"), network.path()
    os.truncate(file, file.stat().st_size // 2)
    first = cluster.master.add(file, *ERASURE)
    cluster.master.run("cluster", "backup", backup)
    with file.open("ab") as longer:
        longer.write(os.urandom(8 * MIB))
    other = network.file(4 * MIB)
    second = cluster.master.add(file, *ERASURE)
    spread = cluster.master.add(other, "--spread", "--replicas", 2, "--private")
    expected = {cid: digest_of_output(cluster.master, "cat", cid) for cid in (second, spread)}
    cluster.stored_bytes()

    lost = cluster.workers.pop()
    lost.kill()
    for _ in range(2):
        cluster.restore(backup)
        wait_for("the pins are recovered", lambda: len(cluster.master.json("pin", "ls")) >= 3)
        cluster.wait_for_layout(second, "4+2", 1)
        cluster.wait_for_layout(spread, "spread", 1)
        for worker in cluster.workers:
            wait_for("its parts are kept", lambda it=worker: not it.call("pin.local.ls")["items"])
        listed = cluster.master.json("pin", "ls")
        assert sorted(pin["cid"] for pin in listed) == sorted([first, *expected]), listed
    cluster.master.run("pin", "rm", first)
    cluster.add_worker()
    cluster.wait_for_layout(second, "4+2", 2)
    assert_stored(cluster, 0.9, 1.3)
    with cluster.without(cluster.workers[0]):
        assert digest_of_output(cluster.master, "cat", spread) == expected[spread]
    with cluster.without(*cluster.workers[:2]):
        assert digest_of_output(cluster.master, "cat", second) == expected[second]


def a_root_without_its_parts_is_not_recovered_as_healthy(network):
    cluster, backup = Cluster(network, 4, 64 * MIB, timeout="1s"), network.path()
    cluster.master.run("cluster", "backup", backup)
    roots = [cluster.master.add(network.file(2 * MIB), "--spread", "--replicas", 1) for _ in range(12)]
    cluster.stored_bytes()
    name = cluster.pin(roots[0])["replicas"][0]["name"]
    held = [cid for cid in roots if cluster.pin(cid)["replicas"][0]["name"] == name]
    returning = [it for it in cluster.workers if it.json("status")["name"] == name]
    for worker in cluster.workers:
        worker.kill()
    cluster.workers = returning
    cluster.restore(backup)
    waiting = returning[0].call("pin.local.ls")["items"]
    for _ in range(10):
        assert all(cluster.layouts(it["cid"]) for it in cluster.master.json("pin", "ls"))
        time.sleep(0.3)
    assert {it["cid"] for it in cluster.master.json("pin", "ls") + waiting} >= set(held)


def parts_whose_list_is_missing_are_kept_until_it_returns(network):
    """It waits the 5 minutes after which parts become pins of their own."""
    cluster, backup = Cluster(network, 0, 64 * MIB, timeout="1s"), network.path()
    cluster.master.run("cluster", "backup", backup)
    early, *late = [cluster.add_worker() for _ in range(4)]
    roots = [cluster.master.add(network.file(2 * MIB), "--spread", "--replicas", 1) for _ in range(16)]
    digests = {cid: digest_of_output(cluster.master, "cat", cid) for cid in roots}
    cluster.stored_bytes()
    before = cluster.stored_bytes(nodes=[early])
    for worker in late:
        worker.kill()
    cluster.workers = [early]
    cluster.restore(backup)
    wait_for("the worker has offered everything", lambda: not early.call("pin.local.ls")["items"], 420, 5)
    listed = cluster.master.json("pin", "ls")
    assert {it["cid"] for it in listed} - set(roots), "no part has become a pin"
    for pin in listed:
        if pin["cid"] in roots and pin["status"] == "pinned":
            assert digest_of_output(cluster.master, "cat", pin["cid"]) == digests[pin["cid"]]
    assert cluster.stored_bytes(nodes=[early]) >= before

    for worker in late:
        cluster.rejoin(worker)
    cluster.workers += late
    wait_for("all are listed", lambda: {it["cid"] for it in cluster.master.json("pin", "ls")} >= set(roots))
    for cid in roots:
        cluster.wait_for_layout(cid, "spread", 0)
    for pin in cluster.master.json("pin", "ls"):
        if pin["cid"] not in roots:
            cluster.master.run("pin", "rm", pin["cid"])
    cluster.stored_bytes()
    assert {cid: digest_of_output(cluster.master, "cat", cid) for cid in roots} == digests


def a_car_and_a_change_of_privacy_stream_through_a_small_node(network):
    (cluster, file, digest), plain, car = small_cluster(network), network.own(), network.path()
    master, cid = cluster.master, plain.add(file)
    with plain.background("dag", "export", cid) as process, car.open("wb") as output:
        shutil.copyfileobj(process.stdout, output)
    with car.open("rb") as whole:
        (short := network.path()).write_bytes(whole.read(3 * MIB))
    assert "nothing was pinned" in master.error("dag", "import", short, *ERASURE)
    master.run("dag", "import", car, "--private", *ERASURE)
    cluster.wait_for_layout(cid, "4+2", 2)
    master.run("pin", "add", cid, "--private=false", "--wait", *ERASURE)
    wait_for("only the public pin is left", lambda: [it.get("private") for it in master.json("pin", "ls")] == [None])
    with cluster.without(*cluster.workers[:2]):
        assert digest_of_output(master, "cat", cid) == digest


def a_car_may_list_its_inline_blocks(network):
    def link(cid):
        return b"\xd8\x2a\x58" + bytes([len(cid) + 1, 0]) + cid

    inline = b"\x01\x55\x00\x18" + b"x" * 24
    node = b"\x81" + link(inline)
    root = b"\x01\x71\x12\x20" + hashlib.sha256(node).digest()
    sections = b"\xa2\x65roots\x81" + link(root) + b"\x67version\x01", root + node, inline + b"x" * 24
    (car := network.path()).write_bytes(b"".join(bytes([len(it)]) + it for it in sections))
    master = Cluster(network, 2, 64 * MIB).master
    master.run("dag", "import", car, "--spread")
    assert [it["split"] for it in master.json("pin", "ls")] == [True]


def masters_convert_a_spread_pin_to_whole_replicas(network):
    cluster = Cluster(network, 0, 128 * MIB)
    cid = cluster.master.add(network.file(20 * MIB), "--spread")
    cluster.master.run("pin", "set", cid, "--whole")
    wait_for("the layout ends", lambda: not cluster.layouts(cid), 120)


def an_add_that_does_not_fit_fails_and_leaves_nothing(network):
    cluster = Cluster(network, 3, 32 * MIB)
    error = cluster.master.error("add", network.file(100 * MIB), "--erasure", "2+1")
    assert "out of space" in error and "E_FULL" in error, error
    assert_stored(cluster, 0, 0)


def a_master_that_started_before_the_workers_rebuilds_blocks_at_once(network):
    cluster, file = Cluster(network, 3, 32 * MIB), network.path()
    master, digest = cluster.master, large_file(file, 8)
    cid = master.add(file, "--erasure", "2+1")
    cluster.stored_bytes()
    for absent in cluster.workers:
        for node in master, *cluster.workers:
            node.kill()
        wait_for("the master is back", master.up().has_joined)
        for worker in cluster.workers:
            if worker is not absent:
                wait_for("the worker is back", worker.up().has_joined)
        assert digest_of_output(master, "cat", cid) == digest


def too_few_domains_are_refused(network):
    cluster = Cluster(network, 3, 64 * MIB)
    error = cluster.master.error("add", network.file(MIB), *ERASURE)
    assert "needs 6 failure domains" in error, error
    assert cluster.master.json("pin", "ls") == []


CASES = [
    every_pair_of_workers_stops,
    kubo_fetches_with_two_workers_down,
    a_fetch_from_kubo_streams_through_a_small_node,
    a_pin_is_converted_and_converted_back,
    a_conversion_that_another_replaces_fails,
    lost_shards_are_rebuilt,
    tasks_run_where_their_part_is,
    a_damaged_pin_names_its_files,
    damage_in_a_sharded_directory_is_listed_over_several_pages,
    what_fits_no_worker_is_spread,
    large_pins_are_coded_once_they_have_settled,
    a_build_that_does_not_fit_frees_its_parts,
    a_build_stops_at_its_owners_quota,
    parts_whose_list_is_missing_are_kept_until_it_returns,
    a_backup_that_lacks_a_pin_is_restored,
    a_root_without_its_parts_is_not_recovered_as_healthy,
    a_car_and_a_change_of_privacy_stream_through_a_small_node,
    an_add_that_does_not_fit_fails_and_leaves_nothing,
    a_car_may_list_its_inline_blocks,
    masters_convert_a_spread_pin_to_whole_replicas,
    a_master_that_started_before_the_workers_rebuilds_blocks_at_once,
    too_few_domains_are_refused,
    *layouts_files.CASES,
]

if __name__ == "__main__":
    parser = parser_of("layouts.sh", "--kubo")
    parser.add_argument("--mib", type=int, default=96)
    parser.add_argument("--files", type=int, default=2000)
    sys.exit(run(parser, CASES))
