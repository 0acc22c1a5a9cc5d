"""The cluster and the data that python_loader.sh, mount.sh and benches/data_sets.sh share."""

import io
import os
import random
import tarfile
from pathlib import Path

from harness.nodes import IpfsKit, listen_options, wait_for
from harness.runner import Network

from ipfs_kit import ipfs_kit


class Member(IpfsKit):
    """A node of the cluster that is not an IPFS peer."""

    def up(self) -> Member:
        super().up()
        wait_for("the node has the cluster's state", lambda: self.json("status")["view"])
        return self


def isolate(network: Network) -> None:
    """Keeps the user's settings, caches and proxies out of this process."""
    for name in list(os.environ):
        if (name.startswith("IPFS_KIT_") and name != "IPFS_KIT_PROGRAM") or name.lower().endswith("_proxy"):
            del os.environ[name]
    os.environ["XDG_CACHE_HOME"] = os.environ["XDG_STATE_HOME"] = str(network.path())


def kit_of(node: Member) -> ipfs_kit:
    return ipfs_kit(ipfs_path=node.directory, auto_start_daemons=False)


def start_master(network: Network) -> Member:
    return _start(network, "master", "m1", None, {})


def start_worker(network: Network, master: Member, name: str) -> Member:
    return _start(network, "worker", name, master, {})


def start_leecher(network: Network, master: Member, name: str, *, cache: bool = True) -> Member:
    settings = {} if cache else {"IPFS_KIT_CACHE_MAX": "0B", "IPFS_KIT_CACHE_DISK_MAX": "0B"}
    return _start(network, "leecher", name, master, settings)


def payload(number: int, size: int) -> bytes:
    return random.Random(number).randbytes(size)


def write_tars(directory: Path, samples: int, size: int, per_tar: int) -> Path:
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


def _start(network, role, name, master, settings):
    init = master.join_options(role) if master else ["--role", role]
    member = network.keep(Member(network.options.program, network.path(), "--name", name, *listen_options(), *init))
    member.environment |= settings
    return member.up()
