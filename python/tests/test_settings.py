"""Where settings come from, and which of them win."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from ipfs_kit import ipfs_kit, settings
from ipfs_kit.errors import IPFSConfigurationError


def test_arguments_go_before_the_environment_and_that_before_the_file(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = home / "config.json"
    file.write_text(json.dumps({"role": "master", "cluster_name": "file", "idle_exit": 5}))
    monkeypatch.setenv("IPFS_KIT_ROLE", "worker")
    monkeypatch.setenv("IPFS_KIT_CONFIG_PATH", str(file))
    told = settings.load({"cluster_name": "argument"})
    assert (told.role, told.cluster_name, told.idle_exit) == ("worker", "argument", 5)
    assert told.folder == home / ".ipfs-kit-worker"


def test_mappings_are_merged_and_all_else_is_replaced() -> None:
    below = {"a": {"x": 1, "y": [1]}, "b": 1}
    assert settings.merge(below, {"a": {"y": [2]}, "c": 3}) == {"a": {"x": 1, "y": [2]}, "b": 1, "c": 3}


def test_unknown_keys_are_named(home: Path) -> None:
    with pytest.warns(UserWarning, match="does not know colour, shape"):
        settings.load({"shape": 1, "colour": 2, "enable_libp2p": True})


def test_a_repository_of_kubo_is_left_alone(home: Path) -> None:
    kubo = home / ".ipfs"
    kubo.mkdir()
    (kubo / "datastore_spec").write_text("{}")
    with pytest.raises(IPFSConfigurationError, match="name another folder"):
        ipfs_kit(ipfs_path=kubo)
    assert [path.name for path in kubo.iterdir()] == ["datastore_spec"]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("name", ["config.json", "config.yaml"])
def test_a_file_may_have_a_bom_or_be_utf_16(home: Path, name: str, encoding: str) -> None:
    (home / name).write_text('{"role":"leecher","cluster_name":"café"}\r\n', encoding=encoding)
    loaded = settings.load({}, home / name)
    assert (loaded.role_was_said, loaded.cluster_name) == (True, "café")


@pytest.mark.parametrize("value", ["false", "False", " no ", "N", "OFF", "0", 0, False, "true", "yes", "on", "1", 1])
def test_booleans_may_be_quoted(home: Path, value: object) -> None:
    (home / "config.json").write_text(json.dumps({"role": "leecher", "auto_start_daemons": value}))
    loaded = settings.load({"enable_cluster_management": value}, home / "config.json")
    assert loaded.auto_start is loaded.cluster_management is (value in ("true", "yes", "on", "1", 1))


def test_numbers_may_be_quoted(home: Path) -> None:
    loaded = settings.load({"idle_exit": "30", "retry_for": " 0.5 "})
    assert (loaded.idle_exit, loaded.retry_for) == (30, 0.5)


@pytest.mark.parametrize(
    ("key", "value"),
    [
        *(("auto_start_daemons", value) for value in ("flase", "", 2, None, [])),
        ("enable_cluster_management", "never"),
        *(("retry_for", value) for value in ("soon", "0", "inf", float("nan"), True)),
    ],
)
def test_an_unrecognised_value_is_named(home: Path, key: str, value: object) -> None:
    (home / "config.json").write_text(json.dumps({key: value}))
    with pytest.raises(IPFSConfigurationError) as raised:
        settings.load({}, home / "config.json")
    assert raised.value.message == f"{key} is {value!r}"


def test_only_an_empty_yaml_file_means_no_settings(home: Path) -> None:
    file = home / "config.yaml"
    file.write_text("# nothing\n")
    assert settings.load({}, file) == settings.load({})
    file.write_text("false")
    with pytest.raises(IPFSConfigurationError, match="holds no settings"):
        settings.load({}, file)
