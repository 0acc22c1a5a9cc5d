"""fsspec's abstract test suites on ``files/``, on a standalone node and in a cluster. Run by python_fsspec.sh."""

import posixpath
import uuid
from collections.abc import Callable, Iterator

import pytest
from fsspec.tests import abstract
from harness.kits import cluster, temporary_home

from ipfs_kit import ipfs_kit
from ipfs_kit.filesystem import IPFSKitFileSystem


@pytest.fixture(scope="module", params=["standalone", "transaction", "cluster"])
def setup(request: pytest.FixtureRequest) -> Iterator[tuple[str, ipfs_kit]]:
    with temporary_home() as home:
        yield request.param, cluster(home)[-1] if request.param == "cluster" else ipfs_kit(ipfs_path=home / "node")


class Fixtures(abstract.AbstractFixtures):
    @pytest.fixture
    def fs(self, setup: tuple[str, ipfs_kit]) -> Iterator[IPFSKitFileSystem]:
        kind, kit = setup
        fs = IPFSKitFileSystem(kit.settings.folder)
        if kind == "transaction":
            with fs.transaction:
                yield fs
        else:
            yield fs

    @pytest.fixture
    def fs_join(self) -> Callable[..., str]:
        return posixpath.join

    @pytest.fixture
    def fs_path(self) -> str:
        return f"files/{uuid.uuid4().hex}"


class TestCopy(Fixtures, abstract.AbstractCopyTests):
    pass


class TestGet(Fixtures, abstract.AbstractGetTests):
    pass


class TestPut(Fixtures, abstract.AbstractPutTests):
    pass


class TestOpen(Fixtures, abstract.AbstractOpenTests):
    pass


class TestPipe(Fixtures, abstract.AbstractPipeTests):
    pass
