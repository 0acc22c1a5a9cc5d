"""What happens to the cluster while a round's requests run. None of it may lose anything."""

import time
from contextlib import suppress

from cluster import DISK_BYTES, REMOTES, Cluster, Node
from history import WAIT_SECONDS, Step, Table

from client import Failed, require, retry

DURATION_SECONDS = 2
fault = Table()


def victims(cluster: Cluster, step: Step) -> list[Node]:
    return cluster.nodes if step.shape == "all" else [cluster.nodes[step.node % len(cluster.nodes)]]


@fault(6, "one one all")
def power_loss(cluster: Cluster, step: Step) -> None:
    for node in victims(cluster, step):
        node.kill()
    cluster.up()


@fault(3, "one one all")
def full_disk(cluster: Cluster, step: Step) -> None:
    for node in victims(cluster, step):
        node.leave_free(0)
    time.sleep(DURATION_SECONDS)
    for node in victims(cluster, step):
        node.leave_free(DISK_BYTES)
    cluster.up()


@fault(3, "one one all")
def unmount_disk(cluster: Cluster, step: Step) -> None:
    nodes = [node for node in cluster.nodes if node.dirs]
    nodes = nodes if step.shape == "all" else [nodes[step.node % len(nodes)]]
    away = [node.dirs[step.node % 2] for node in nodes]
    for directory in away:
        directory.rename(directory.with_name("away"))
    time.sleep(DURATION_SECONDS)
    cluster.collect_garbage()
    for node, directory in zip(nodes, away, strict=True):
        node.kill()
        directory.with_name("away").rename(directory)
    cluster.up()


@fault(3, "refused dropped")
def bucket_writes(cluster: Cluster, step: Step) -> None:
    cluster.bucket.writes = cluster.standalone_bucket.writes = step.shape
    time.sleep(DURATION_SECONDS)
    cluster.bucket.writes = cluster.standalone_bucket.writes = "stored"


@fault(3, "drain drain cordon", "node.drain node.cordon node.uncordon cluster.rebalance.start cluster.rebalance.stop")
def drain_and_rebalance(cluster: Cluster, step: Step) -> None:
    node = cluster.members[-1 - step.node % 2].api
    peer = cluster.retry(lambda: node.call("status"))["peer"]
    with suppress(Failed):
        cluster.api.call("cluster.rebalance.stop")
    with suppress(Failed):
        cluster.api.call(f"node.{step.shape}", node=peer)
        retry(lambda: require(not cluster.api.call("node.moving", node=peer)["pins"], "moving"), WAIT_SECONDS / 3)
    cluster.call("node.uncordon", node=peer)
    cluster.call("cluster.rebalance.start")


@fault(2, operations="cache.evict")
def collect_garbage(cluster: Cluster, _: Step) -> None:
    for _turn in range(5):
        cluster.collect_garbage()


@fault(1, operations="remote.rm remote.forget remote.add")
def replace_remote(cluster: Cluster, _: Step) -> None:
    for operation in "remote.rm", "remote.forget":
        with suppress(Failed):
            cluster.api.call(operation, name=REMOTES[1])
    cluster.retry(cluster.add_remotes)


@fault(1, operations="remote.set")
def archive_unread(cluster: Cluster, _: Step) -> None:
    cluster.call("remote.set", name=REMOTES[0], options={"archive_after_ms": 1000})
    time.sleep(2 * DURATION_SECONDS)
    cluster.call("remote.set", name=REMOTES[0], options={"archive_after_ms": 0})


MAINTENANCE = "cluster.raft.snapshot cluster.leader.transfer index.flush index.rebuild"


@fault(2, MAINTENANCE, MAINTENANCE)
def maintain(cluster: Cluster, step: Step) -> None:
    with suppress(Failed):
        cluster.api.call(step.shape)
