"""Fails if the binary has a public operation that needs more than `read`, and is neither drawn nor listed here."""

from cluster import Cluster
from events import event
from faults import fault
from history import action

from client import require

NOT_DRAWN = {
    "it only reads": """
        api.token.ls audit.ls bitswap.wantlist cache.ls cluster.config.history cluster.describe cluster.raft.log
        cluster.rebalance.plan cluster.token.ls deny.ls index.stats index.verify key.export key.ls name.ls node.forecast
        node.moving pin.follows pubsub.ls pubsub.peers pubsub.sub remote.ls remote.status role.advise store.ls
        store.verify swarm.peers swarm.ping user.ls deny.local.ls name.local.ls service.ls service.pin.ls
        service.pin.show site.ls remote.key.ls private.default
    """,
    "it changes no claim, replica or pack": """
        alerts.silence cluster.token.revoke key.import key.rename key.rm name.rm pubsub.pub remote.check routing.provide
        swarm.connect swarm.disconnect name.local.rm alerts.test service.pin.add service.pin.rm
        share.create share.rm
    """,
    "it sets defaults and limits for later requests": """
        cluster.config.rollback cluster.limits.set private.default.set user.quota
    """,
    "it stores a record as name.publish does, which is drawn": "name.import",
    "it pins content that the cluster can generate again": "index.publish",
    "it makes content unreadable on purpose": "deny.import deny.local.rm deny.stage",
    "it needs a clock jump, and the nodes use the machine's clock": "cluster.time.confirm",
    "it changes a namespace that all histories share; the program tests cover it": "files.private",
    "it needs a leecher, and the clusters have none": "pin.adopt",
    "members are removed only after a drain; the simulator draws that": "node.rm",
}


def check_registry(cluster: Cluster) -> None:
    operations = cluster.retry(lambda: cluster.api.json("native", "GET /operations"))[0]
    drawn = {name for table in (action, fault, event) for it in table.values() for name in it.operations}
    listed = {name for names in NOT_DRAWN.values() for name in names.split()}
    missing = {it["name"] for it in operations if it["need"] != "read" and it["audience"] == "public"} - drawn - listed
    require(not missing, f"draw these operations, or list them in registry.py with a reason: {sorted(missing)}")
    stale = (listed - {it["name"] for it in operations}) | (drawn & listed)
    require(not stale, f"these listed operations do not exist, or are drawn: {sorted(stale)}")
