"""The events in which a member loses its state: it restarts on an empty volume with `up --init`, or is demoted."""

import time
from contextlib import suppress

from checks import check_all, intact, needed_blocks, stored_digests
from cluster import USERS, Cluster, Node
from events import event
from faults import DURATION_SECONDS
from history import WAIT_SECONDS, History, Step
from restores import files_as_grants

from client import Failed, require, retry
from model import OPERATOR


@event(4, "gone unmounted", "cluster.config.set")
def empty_volume(cluster: Cluster, histories: list[History], step: Step) -> None:
    """No loss is excused. No requests run, because what they stored on a temporary volume would vanish with it."""
    # The first master has the only copy of the followed names' keys.
    nodes = cluster.members[1:] if step.shape == "gone" or cluster.setup.masters == 1 else cluster.members
    node = nodes[step.node % len(nodes)]
    settings = {"NAME": node.name, "ROLE": node.role, "LISTEN": node.address, "ADVERTISE": node.address}
    settings["ZONE"] = node.name
    settings["CLUSTER_SEEDS"] = ",".join(it.address for it in cluster.members if it.role == "master")
    settings["API_TOKEN_FILE"] = cluster.secret(node.api.token)
    node.unattended = {f"IPFS_KIT_{name}": value for name, value in settings.items()}
    # It would move last replicas to a volume that is about to be destroyed.
    with suppress(Failed):
        cluster.api.call("cluster.rebalance.stop")
    is_gone = step.shape == "gone" and make_expendable(cluster, histories, node)
    node.kill()
    if is_gone:
        node.unmount()
    node.mount_empty()
    take_over(cluster, node)
    if not is_gone:
        # The old member may have to wait until its replacement is lost.
        cluster.call("cluster.config.set", values={"members.repair_grace": "5s"})
        node.kill()
        node.unmount()
        take_over(cluster, node)
        cluster.call("cluster.config.set", values={"members.repair_grace": "1m"})
    check_all(cluster, histories)


@event(3, "calm killed", "node.role")
def change_role(cluster: Cluster, histories: list[History], step: Step) -> None:
    """There and back twice, so that a worker too is promoted after it has erased its Raft log."""
    node = cluster.members[1:][step.node % (len(cluster.members) - 1)]
    for _ in range(4):
        node.role = "worker" if node.role == "master" else "master"
        cluster.call("node.role", node=node.name, role=node.role)
        if step.shape == "killed":
            node.kill()
        take_over(cluster, node)
    check_all(cluster, histories)


def make_expendable(cluster: Cluster, histories: list[History], node: Node) -> bool:
    """Drains the member only while it has a last copy. Returns whether it has none left."""

    def attempt() -> None:
        number, needed = node.api.call("status")["node"], set(needed_blocks(histories))
        needed.update(cid for history in intact(histories) for it in files_as_grants(history) for cid in it.blocks)
        only_here = stored_digests([node]) - stored_digests([it for it in cluster.members if it is not node])
        roots = (node.client(user).call("files.stat", path="/")["cid"] for user in (OPERATOR, *USERS))
        pins = [*cluster.pins().values(), *filter(None, map(cluster.api.pin, roots))]
        holders = [{it["node"] for it in pin["replicas"] if it["state"] == "pinned"} for pin in pins]
        # The holders of parts are not shown.
        is_exposed = any(it.get("tolerates") == 0 for pin in pins for it in pin.get("layouts", []))
        is_exposed &= node.api.call("store.stat")["roots"] > 0
        if {number} in holders or is_exposed or any(cid[-32:] in only_here for cid in needed):
            cluster.api.call("node.drain", node=node.name)
            raise Failed("it has a last copy")

    with suppress(Failed):
        retry(attempt, WAIT_SECONDS)
        return True
    cluster.call("node.uncordon", node=node.name)
    return False


def take_over(cluster: Cluster, node: Node) -> None:
    """Starts the node, and waits until it has its name, and as a master its vote."""

    def attempt() -> None:
        expected = (node.api.call("status")["node"], node.name, node.role == "master")
        members = [(it["node"], it["name"], it["raft"] == "voter") for it in cluster.api.items("node.ls")]
        require(expected in members, f"{expected} is not among the members: {members}")

    node.up()
    # Lets replicas be moved and released, so that a wrong release deletes blocks.
    time.sleep(DURATION_SECONDS)
    cluster.collect_garbage()
    cluster.retry(attempt)
