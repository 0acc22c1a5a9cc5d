"""The cluster and the data that python_loader.sh and python_loader_bench.sh share."""

import io
import os
import random
import tarfile

from compare_nodes import wait_for
from swarm_nodes import OwnPeer

from ipfs_kit import ipfs_kit


def isolate(network):
    """Keeps the user's settings, caches and proxies out of this process."""
    for name in list(os.environ):
        if (name.startswith("IPFS_KIT_") and name != "IPFS_KIT_PROGRAM") or name.lower().endswith("_proxy"):
            del os.environ[name]
    os.environ["XDG_CACHE_HOME"] = os.environ["XDG_STATE_HOME"] = str(network.path())


def kit_of(node):
    return ipfs_kit(ipfs_path=node.directory, auto_start_daemons=False)


def start_master(network):
    return network.member("--role", "master", "--name", "m1", network="off")


def start_worker(network, master, name):
    return network.member("--join", _token(master, "worker"), "--role", "worker", "--name", name, network="off")


def start_leecher(network, master, name, *, cache=True):
    init = ["--join", _token(master, "leecher"), "--role", "leecher", "--name", name, "--listen", "127.0.0.1:0"]
    leecher = network.keep(OwnPeer(network.options.program, network.path(), *init))
    if not cache:
        leecher.environment |= {"IPFS_KIT_CACHE_MAX": "0B", "IPFS_KIT_CACHE_DISK_MAX": "0B"}
    leecher.up(network="off")
    wait_for(f"{name} has joined", lambda: leecher.json("status")["view"])
    return leecher


def payload(number, size):
    return random.Random(number).randbytes(size)


def write_tars(directory, samples, size, per_tar):
    """Sample `n` has the members `n.bin` and `n.cls`."""
    directory.mkdir()
    for first in range(0, samples, per_tar):
        with tarfile.open(directory / f"{first:08}.tar", "w", format=tarfile.USTAR_FORMAT) as archive:
            for number in range(first, min(first + per_tar, samples)):
                for field, data in (("bin", payload(number, size)), ("cls", b"%d" % number)):
                    member = tarfile.TarInfo(f"{number:08}.{field}")
                    member.size = len(data)
                    archive.addfile(member, io.BytesIO(data))
    return directory


def _token(master, role):
    return master.text("-q", "cluster", "token", "create", "--role", role)
