"""The three packages are released together, and require each other's exact version."""

from importlib import metadata

import pytest

import ipfs_kit


@pytest.mark.parametrize(("package", "required"), [("ipfskit", "ipfskit-node"), ("ipfskit-compat", "ipfskit")])
def test_a_package_pins_the_workspace_version(package: str, required: str) -> None:
    requirements = [line.partition(";")[0].replace(" ", "") for line in metadata.requires(package) or []]
    assert f"{required}=={ipfs_kit.__version__}" in requirements, f"update the pyproject.toml of {package}"
