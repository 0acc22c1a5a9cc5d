"""The CLI's flags as keyword arguments, such as ``replicas=2`` and ``expire="30d"``.

:data:`FLAGS` says which request fields each flag sets. The generator of ``_operations.py`` reads it too, and checks those
fields against the node's schemas.
"""

import keyword
import reprlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from . import _quantities
from .errors import IPFSValidationError


@dataclass(frozen=True)
class Form:
    """The values that a flag accepts."""

    annotation: str
    #: Returns the field's value, or ``None`` to leave it unset. Its exception says what it expects.
    parse: Callable[[Any], Any] = lambda value: value


@dataclass(frozen=True)
class Flag:
    """A keyword argument that stands for request fields."""

    form: Form
    #: Where the value goes: ``field`` or ``field/key``. With several, ``parse`` returns a tuple.
    fields: tuple[str, ...]
    description: str


def _several(value: Any) -> list[Any]:
    return list(value) if isinstance(value, (list, tuple, set, frozenset)) else [value]


def _names(value: Any) -> list[str]:
    names = _several(value)
    if not all(isinstance(name, str) and name for name in names):
        raise ValueError("a name or a list of names")
    return names


def _pairs(value: Any) -> dict[str, Any]:
    if not isinstance(value, Mapping):
        raise TypeError("a mapping of strings")
    return dict(value)


def _switch(when_set: Any) -> Form:
    def parse(value: Any) -> Any:
        if not isinstance(value, bool):
            raise TypeError("True or False")
        return when_set if value else None

    return Form("bool", parse)


def _thousandths(value: Any) -> int:
    if isinstance(value, bool) or not isinstance(value, (int, float)) or not 0 < value < 1e6:
        raise ValueError("a positive number")
    return round(value * 1000)


_BOOLEAN, _INTEGER, _TEXT = Form("bool"), Form("int"), Form("str")
_DURATION = Form("str | float | timedelta", _quantities.milliseconds)
_INTERVAL = Form(_DURATION.annotation, lambda value: 0 if value == "never" else _quantities.milliseconds(value))
_SIZE = Form("int | str", _quantities.size_bytes)
_NAMES = Form("str | Sequence[str]", _names)
_JOINED = Form(_NAMES.annotation, lambda value: ",".join(_names(value)) or None)
_MEMBERS = Form("int | str | Sequence[int | str]", _several)


def _flag(form: Form, field: str, description: str) -> Flag:
    return Flag(form, (field,), description)


_EXPIRE = {"expire": _flag(_DURATION, "expires_in_ms", 'Time until it expires, such as "30d".')}
_REPLICAS = Flag(
    Form("int | str | tuple[int, int]", _quantities.replicas),
    ("replicas_min", "replicas_max"),
    'Number of replicas: N, "MIN-MAX" or (MIN, MAX).',
)
_PIN = {
    "replicas": _REPLICAS,
    "zone": _flag(_NAMES, "constraint/zones", "Zones in which to place the replicas."),
    "on": _flag(_MEMBERS, "constraint/nodes", "Members on which to place the replicas, by number or name."),
    "meta": _flag(Form("Mapping[str, str]", _pairs), "metadata", "Metadata to store with the pin."),
    "tag": _flag(_JOINED, "metadata/tags", "Searchable tags."),
    "index": _flag(Form("int | str", str), "metadata/ipfs-kit.index", 'Depth to index: a number, "all" or "none".'),
    "public": _flag(_switch("true"), "metadata/ipfs-kit.public", "Announce the pin to the IPFS network."),
    "remote": _flag(_JOINED, "metadata/ipfs-kit.remote", "Remotes that keep a copy."),
    "no_remote": _flag(_switch("none"), "metadata/ipfs-kit.remote", "Keep no copy on the default remote."),
    "spread": _flag(_switch("spread"), "metadata/ipfs-kit.layout", "Cut the content into parts, and replicate each."),
    "erasure": _flag(_TEXT, "metadata/ipfs-kit.layout", 'Keep data and parity shards, such as "4+2".'),
}
_QUOTA = {
    "max_pins": _flag(_INTEGER, "quota/pins", "Maximum number of claims."),
    "max_bytes": _flag(_SIZE, "quota/bytes", 'Maximum size of claims and mutable files, such as "10GiB".'),
    "max_unfinished": _flag(_INTEGER, "quota/unfinished_pins", "Maximum number of unfinished pins."),
    "max_tasks": _flag(_INTEGER, "quota/tasks", "Maximum number of items of unfinished tasks."),
}
_TASK = {
    "input": _flag(_NAMES, "inputs", "Inputs of every item."),
    "namespace": _flag(_TEXT, "schedule/namespace", "The task's namespace."),
    "priority": _flag(_INTEGER, "schedule/priority", "Priority from 0 to 255."),
    "label": _flag(_NAMES, "schedule/labels", "Labels that the worker must have."),
    "cpus": _flag(Form("float", _thousandths), "schedule/cpu_millis", "CPUs to reserve for each run."),
    "gpus": _flag(_INTEGER, "schedule/gpus", "GPUs to reserve for each run of exec."),
    "retries": _flag(_INTEGER, "schedule/retries", "Retries after transient failures."),
    "at_most_once": _flag(_BOOLEAN, "schedule/at_most_once", "Never retry once the task may have started."),
    "memory": _flag(_SIZE, "limits/memory_bytes", "Memory limit of each run."),
    "disk": _flag(_SIZE, "limits/disk_bytes", "Size limit for the inputs of each run, and for its output."),
    "time": _flag(_DURATION, "limits/wall_ms", "Time limit of each run."),
    "lease": _flag(_DURATION, "timeouts/lease_ms", "How long a worker continues without contact with a leader."),
    "keep": _flag(_DURATION, "results/keep_ms", "How long results and logs are kept."),
    "replicas": _flag(_INTEGER, "results/replicas", "Number of replicas of the results."),
    "chunker": _flag(_TEXT, "results/chunker", "Chunker for result files."),
    "no_reuse": _flag(_switch(False), "results/reuse", "Run even if an identical task has a result."),
}
_REMOTE = {
    "endpoint": _flag(_TEXT, "options/endpoint", "URL of the S3 server."),
    "region": _flag(_TEXT, "options/region", "Region of the bucket."),
    "default": _flag(_BOOLEAN, "options/is_default", "Copy new pins that name no remote to this one."),
    "grace": _flag(_DURATION, "options/grace_ms", "How long to keep a pack that no pin uses."),
    "archive_after": _flag(_INTERVAL, "options/archive_after_ms", 'Archive pins unread for this time, or "never".'),
    "backup_every": _flag(_INTERVAL, "options/backup_every_ms", 'Time between backups of the state, or "never".'),
    "pack_size": _flag(_SIZE, "options/pack_bytes", "Target size of a pack."),
}

#: By operation, then by keyword.
FLAGS: dict[str, dict[str, Flag]] = {
    "add": _PIN | _EXPIRE,
    "alerts.silence": {"for": _flag(_DURATION, "for_ms", "How long the silence lasts.")},
    "api.token.create": {"scope": _flag(_NAMES, "scopes", "What the token may do."), **_EXPIRE},
    "cluster.limits.set": {
        "replicas": _flag(_INTEGER, "replicas_max", "Maximum number of replicas."),
        "bytes": _flag(_SIZE, "bytes_max", "Maximum total size."),
        "life": _flag(_DURATION, "life_ms_max", "Maximum TTL of a claim."),
    },
    "cluster.token.create": _EXPIRE,
    "dag.import": _PIN | _EXPIRE,
    "index.publish": _EXPIRE,
    "name.publish": {
        "lifetime": _flag(_DURATION, "lifetime_ms", "How long the record is valid."),
        "ttl": _flag(_DURATION, "ttl_ms", "How long resolvers may cache the record."),
    },
    "pin.add": _PIN | _EXPIRE,
    "pin.follow": {**_PIN, "every": _flag(_DURATION, "every_ms", "How often to resolve the name.")},
    "pin.set": _PIN | _EXPIRE,
    "pin.update": {"rename": _flag(_TEXT, "new_name", "The name of the new claim."), **_EXPIRE},
    "remote.add": _REMOTE,
    "remote.set": _REMOTE,
    "task.check": _TASK,
    "task.run": _TASK,
    "user.add": _QUOTA,
    "user.quota": _QUOTA,
}


def request(operation: str, arguments: Mapping[str, Any], ask: Callable[[str, Mapping[str, Any]], Any]) -> Any:
    """The request that the arguments stand for. ``from_`` stands for ``from``, and so does every Python keyword.

    :param ask: Runs an operation; it is used to look up members by name.
    """
    flags = FLAGS.get(operation, {})
    fields: dict[str, Any] = {}
    given: dict[str, Any] = {}
    for name, value in arguments.items():
        name = name[:-1] if name.endswith("_") and keyword.iskeyword(name[:-1]) else name
        # `pin.add` accepts a row of `pin.ls`, in which `replicas` lists the holders.
        is_row = operation == "pin.add" and name == "replicas" and _is_listing(value)
        _set(given if name in flags and not is_row else fields, name, value, name)
    for name, value in given.items():
        if value is None:
            continue
        flag = flags[name]
        try:
            parsed = flag.form.parse(value)
        except (TypeError, ValueError) as error:
            raise IPFSValidationError(f"{name}={reprlib.repr(value)} is invalid", "E_USAGE", f"use {error}") from None
        if flag.form is _MEMBERS:
            parsed = [ask("node.show", {"node": node})["node"] if isinstance(node, str) else node for node in parsed]
        for field, part in zip(flag.fields, parsed if len(flag.fields) > 1 else [parsed], strict=True):
            if part is not None:
                key, _, inner = field.partition("/")
                _set(fields, key, {inner: part} if inner else part, name)
    return fields


def _is_listing(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(holder, Mapping) for holder in value)


def _set(fields: dict[str, Any], key: str, value: Any, argument: str) -> None:
    """Merges a value into the request. Nested objects are copied, because they may be the caller's."""
    old = fields.get(key)
    if old is None:
        fields[key] = value
    elif isinstance(old, Mapping) and isinstance(value, Mapping):
        fields[key] = dict(old)
        for inner, part in value.items():
            _set(fields[key], inner, part, argument)
    else:
        raise IPFSValidationError(f"{argument} and another argument both set {key}", "E_USAGE", "give only one")
