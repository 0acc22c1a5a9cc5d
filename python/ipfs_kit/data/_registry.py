"""Named versions of data sets and models.

Each version is a JSON record at ``ROOT/KIND/NAME/VERSION`` in the mutable files. The record is also pinned with its
metadata, which puts it in the metadata index. The content is pinned and not linked into the mutable files, because
every holder of those stores all of them.
"""

import builtins
import contextlib
import dataclasses
import json
import os
import re
import time
import uuid
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from .. import names
from ..errors import IPFSContentNotFoundError, IPFSError, IPFSMissingBlockError, IPFSPinningError, IPFSValidationError
from ..kit import ipfs_kit
from . import _local
from ._dataset import Dataset, resolve
from ._reader import kit_of, malformed

RECORD_VERSION = 1
RECORD_BYTES_MAX = 1 << 20
KINDS = ("datasets", "models")
#: A pin has at most 32 metadata entries of 1,024 bytes, and the registry needs some itself.
INDEXED_KEYS_MAX = 24
INDEXED_BYTES_MAX = 1024
#: Seconds to wait for the replicas of content that was given by CID.
REPLICATION_TIMEOUT = 600.0

_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._+-]{0,99}")
_REFERENCE = re.compile(r"(datasets|models)/([^/@]+)(?:@([^/@]+))?")
_CID = re.compile(r"(ipfskit://|ipfs://|/ipfs/|/ipns/).+|(Qm[1-9A-HJ-NP-Za-km-z]{44}|b[a-z2-7]{50,})(/.*)?")
#: The metadata key of a record's pin. Its value is the directory of the collection.
_MARKER = "ipfs-kit.registry"


@dataclass(frozen=True)
class Entry:
    """One version of a data set or model. It never changes."""

    #: ``datasets`` or ``models``.
    kind: str
    name: str
    version: str
    cid: str
    metadata: dict[str, Any]
    #: What it was made from: ``{"ref": "datasets/NAME@VERSION", "cid": ...}``, with ``None`` as the ref of a bare CID.
    parents: builtins.list[dict[str, Any]]
    #: Milliseconds since the Unix epoch, by the clock of the client that added it.
    created_ms: int
    #: The name of the pins that keep the content, the sample index and the record.
    pin_name: str
    #: The format, number of samples and CID of the sample index, if a data set was added with ``format``.
    format: str | None = None
    samples: int | None = None
    index: str | None = None
    _kit: Any = field(default=None, repr=False, compare=False)

    @property
    def ref(self) -> str:
        """``KIND/NAME@VERSION``, which ``parents`` and :meth:`Registry.get` accept."""
        return f"{self.kind}/{self.name}@{self.version}"

    def dataset(self, **options: Any) -> Dataset:
        """Opens the content, with the stored sample index if it applies. The options are those of :class:`Dataset`."""
        if options.get("pattern") is None and options.get("format") in (None, self.format):
            options = {"index": self.index, **options}
        return Dataset(self.cid, **{"format": self.format, "kit": self._kit, **options})

    def to_dict(self) -> dict[str, Any]:
        """The fields, as JSON can store them."""
        return {one.name: getattr(self, one.name) for one in dataclasses.fields(self) if one.name != "_kit"}


class Registry:
    """Data sets and models with versions, metadata and lineage.

    :param kit: By default, the kit of ``ipfskit://files/``.
    :param root: The registry's directory in the mutable files.
    """

    def __init__(self, kit: Any = None, root: str = "/registry") -> None:
        if not root.startswith("/"):
            raise ValueError(f"root must be an absolute path, not {root!r}")
        self.kit: ipfs_kit = kit_of(kit)
        self.root = root.rstrip("/")

    @property
    def datasets(self) -> Collection:
        """The data sets, whose references begin with ``datasets/``."""
        return Collection(self, "datasets")

    @property
    def models(self) -> Collection:
        """The models, whose references begin with ``models/``."""
        return Collection(self, "models")

    def get(self, ref: str) -> Entry:
        """The entry ``KIND/NAME@VERSION``, or the latest version of ``KIND/NAME``."""
        found = _REFERENCE.fullmatch(ref)
        if found is None:
            raise ValueError(f"{ref!r} is not of the form datasets/NAME@VERSION or models/NAME@VERSION")
        return Collection(self, found[1]).get(found[2], found[3])

    def lineage(self, entry: Entry | str) -> list[dict[str, Any]]:
        """Every ancestor once, nearest first, as ``{"ref", "cid", "entry"}``.

        ``entry`` is ``None`` for a bare CID and for a version that was removed, whose own parents are then unknown.
        """
        pending = list((self.get(entry) if isinstance(entry, str) else entry).parents)
        ancestors: dict[tuple[str | None, str], dict[str, Any]] = {}
        for parent in pending:
            if (key := (parent["ref"], parent["cid"])) in ancestors:
                continue
            found = None
            with contextlib.suppress(IPFSContentNotFoundError):
                found = parent["ref"] and self.get(parent["ref"])
            # The version may have been removed and added again with other content.
            found = found if found and found.cid == parent["cid"] else None
            ancestors[key] = {**parent, "entry": found}
            pending.extend(found.parents if found else ())
        return list(ancestors.values())


class Collection:
    """The data sets or the models of a :class:`Registry`."""

    def __init__(self, registry: Registry, kind: str) -> None:
        self._registry, self._kit, self.kind = registry, registry.kit, kind
        self._directory = f"{registry.root}/{kind}"

    def add(
        self,
        name: str,
        content: str | bytes | os.PathLike[str],
        version: str | int | None = None,
        *,
        metadata: Mapping[str, Any] | None = None,
        parents: Iterable[Entry | str] = (),
        format: str | None = None,
        replicas: int | None = None,
        hidden: bool | None = None,
    ) -> Entry:
        """Pins content and records it as a new version. An existing version raises ``E_DESTINATION``.

        :param content: A local file or directory, bytes, or a CID or path below one.
        :param version: By default, the next integer.
        :param metadata: Anything that JSON can store.
        :param parents: Entries, references or CIDs that it was made from.
        :param format: For a data set: also builds and pins its sample index, so that loaders need not scan it.
        :param replicas: Default: the cluster's setting.
        :param hidden: Whether to add names that begin with a dot. By default they are omitted with a warning.
        """
        _checked("name", name)
        if version is not None and _checked("version", version) in self.versions(name):
            message = f"{self.kind}/{name}@{version} already exists"
            raise IPFSError(message, "E_DESTINATION", "use another version, or remove this one first")
        described = json.loads(json.dumps(dict(metadata or {}), allow_nan=False))
        sources = [self._parent(parent) for parent in ([parents] if isinstance(parents, (str, Entry)) else parents)]
        if len(json.dumps([described, sources])) > RECORD_BYTES_MAX - 4096:
            raise ValueError(f"metadata and parents exceed the record's limit of {RECORD_BYTES_MAX} bytes")
        pin: dict[str, Any] = {"name": f"{self.kind}/{name}/{uuid.uuid4().hex[:12]}"}
        if replicas is not None:
            pin |= {"replicas_min": replicas, "replicas_max": replicas}
        cid = self._store(content, pin, hidden)
        now = time.time_ns() // 1_000_000
        entry = Entry(self.kind, name, "", cid, described, sources, now, pin["name"], _kit=self._kit)
        try:
            if format is not None:
                dataset = Dataset(cid, format, kit=self._kit)
                index = self._store(dataset._index.encode(), pin)
                entry = dataclasses.replace(entry, format=format, samples=len(dataset), index=index)
        except Exception:
            self._release(entry)
            raise
        return self._commit(entry, version, pin)

    def get(self, name: str, version: str | int | None = None) -> Entry:
        """A version, by default the latest. Raises ``IPFSContentNotFoundError`` if there is none."""
        wanted = self.versions(name)[-1:] if version is None else [_checked("version", version)]
        for one in wanted:
            if item := self._stat(f"{self._directory}/{_checked('name', name)}/{one}"):
                return self._load(item["cid"])
        ref = f"{self.kind}/{name}" + ("" if version is None else f"@{version}")
        raise IPFSContentNotFoundError(f"{ref} is not in the registry", "E_NOT_FOUND", reason="no_such_path")

    def names(self) -> builtins.list[str]:
        """The names that have a version, sorted."""
        return [name for name in sorted(self._children(self._directory)) if self.versions(name)]

    def versions(self, name: str) -> builtins.list[str]:
        """From lowest to latest. Digits compare as numbers, so ``1.10`` follows ``1.9``."""
        return sorted(self._children(f"{self._directory}/{_checked('name', name)}"), key=_version_key)

    def list(self, name: str | None = None) -> builtins.list[Entry]:
        """Every version of one name or of all, sorted by name and version."""
        entries = []
        for one in sorted(self._children(self._directory)) if name is None else [_checked("name", name)]:
            records = self._children(f"{self._directory}/{one}")
            entries += [self._load(records[version]) for version in sorted(records, key=_version_key)]
        return entries

    def search(self, where: str = "", words: str = "") -> builtins.list[Entry]:
        """Finds versions through the metadata index, which also has those that other users of the cluster added.

        :param where: A filter of the index, such as ``properties.accuracy > 0.9``.
        :param words: Parts of the name, or of the metadata ``title``, ``description`` or ``tags``.
        """
        marker = "properties.{} == '{}'".format(_MARKER, self._directory.replace("'", "''"))
        request = {"where": f"{marker} and ({where})" if where else marker, "words": words}
        entries = [self._load(row["cid"]) for row in names.pages(self._kit, "index.find", request, "after")]
        return sorted(entries, key=lambda entry: (entry.name, _version_key(entry.version)))

    def remove(self, name: str, version: str | int) -> Entry:
        """Removes a version and its pins, and returns it. Content that another version has stays pinned."""
        entry = self.get(name, _checked("version", version))
        path = f"{self._directory}/{name}/{version}"
        record = self._kit.ask("files.stat", {"path": path})["cid"]
        self._kit.ask("files.rm", {"path": path})
        self._unpin(record, entry.pin_name)
        self._release(entry)
        return entry

    def _parent(self, parent: Entry | str) -> dict[str, Any]:
        if isinstance(parent, str) and _CID.fullmatch(parent):
            return {"ref": None, "cid": parent}
        entry = self._registry.get(parent) if isinstance(parent, str) else parent
        return {"ref": entry.ref, "cid": entry.cid}

    def _store(self, content: str | bytes | os.PathLike[str], pin: dict[str, Any], hidden: bool | None = None) -> str:
        # A standalone node has one pin per CID. Replacing the user's would let `remove` delete it.
        is_standalone = self._is_standalone()
        if isinstance(content, str) and _CID.fullmatch(content):
            cid = str(resolve(self._kit, content, REPLICATION_TIMEOUT)[1]["cid"])
        else:
            options = {"pin": False} if is_standalone else pin
            if isinstance(content, (bytes, bytearray, memoryview)):
                cid = self._kit.add_bytes(bytes(content), options)["root"]
            else:
                cid = self._kit.ask("add", _local.add_request(content, hidden) | options)["root"]
            if not is_standalone:
                return cid
        if is_standalone:
            with contextlib.suppress(IPFSContentNotFoundError):
                own = self._kit.ask("pin.status", {"cid": cid})
                if own.get("direct") or own.get("expires_ms"):
                    # It keeps only the root block, or not for ever.
                    self._kit.ask("pin.add", {"cid": cid, "name": own["name"], "metadata": own["metadata"]})
                return cid
        status = self._kit.ask("pin.add", {"cid": cid, **pin})
        deadline = time.monotonic() + REPLICATION_TIMEOUT
        while status["replicas_live"] < status["replicas_min"]:
            if status["status"] == "failed" or time.monotonic() > deadline:
                self._unpin(cid, pin["name"])
                message = f"{cid} has {status['replicas_live']} of {status['replicas_min']} replicas"
                raise IPFSPinningError(message, "E_REPLICATION", "pin it, and add it once it is replicated", True)
            time.sleep(0.1)
            status = self._kit.ask("pin.status", {"cid": cid})
        return cid

    def _commit(self, entry: Entry, version: str | int | None, pin: dict[str, Any]) -> Entry:
        """``files.cp`` fails if the path exists, so concurrent writers cannot take the same version."""
        while True:
            numbers = (int(one) for one in self.versions(entry.name) if one.isdecimal())
            entry = dataclasses.replace(entry, version=str(max(numbers, default=0) + 1 if version is None else version))
            data = json.dumps({"record_version": RECORD_VERSION, **entry.to_dict()}, indent=1).encode()
            properties = {**_indexed(entry.metadata), _MARKER: self._directory, "ipfs-kit.ref": entry.ref}
            record = self._kit.add_bytes(data, {**pin, "metadata": properties})["root"]
            path = f"{self._directory}/{entry.name}/{entry.version}"
            try:
                self._kit.ask("files.cp", {"from": f"/ipfs/{record}", "to": path, "parents": True})
                return entry
            except IPFSError as error:
                # After these the change may still be applied, and then needs its pins.
                if isinstance(error, (TimeoutError, ConnectionError)):
                    raise
                self._unpin(record, entry.pin_name)
                if error.code != "E_DESTINATION" or version is not None or not self._stat(path):
                    self._release(entry)
                    raise

    def _release(self, entry: Entry) -> None:
        """Unpins an entry's content and index. On a standalone node, a pin passes to another entry that needs it."""
        others = []
        if self._is_standalone():
            others = [other for kind in KINDS for other in Collection(self._registry, kind).list()]
        for cid in filter(None, (entry.cid, entry.index)):
            heir = next((other for other in others if cid in (other.cid, other.index)), None)
            if heir is None:
                self._unpin(cid, entry.pin_name)
                continue
            with contextlib.suppress(IPFSContentNotFoundError):
                if self._kit.ask("pin.status", {"cid": cid})["name"] == entry.pin_name:
                    self._kit.ask("pin.add", {"cid": cid, "name": heir.pin_name})

    def _unpin(self, cid: str, name: str) -> None:
        with contextlib.suppress(IPFSContentNotFoundError):
            self._kit.ask("pin.rm", {"cid": cid, "name": name})

    def _is_standalone(self) -> bool:
        return self._kit.ask("status")["cluster"] is None

    def _children(self, path: str) -> dict[str, str]:
        """Maps names to CIDs. It lists the directory's CID, so that all pages belong to one state."""
        directory = self._stat(path)
        with _readable():
            items = names.ls(self._kit, directory["cid"])["items"] if directory else []
        return {item["name"]: item["cid"] for item in items if _NAME.fullmatch(item["name"])}

    def _stat(self, path: str) -> Any:
        """``None`` if the path does not exist."""
        with contextlib.suppress(IPFSContentNotFoundError), _readable():
            return self._kit.ask("files.stat", {"path": path})
        return None

    def _load(self, record: str) -> Entry:
        with _readable():
            data = self._kit.read(record, 0, RECORD_BYTES_MAX + 1)
        try:
            if len(data) > RECORD_BYTES_MAX:
                raise ValueError("it is too large")
            fields = json.loads(data)
            if fields["record_version"] != RECORD_VERSION:
                raise ValueError(f"it has version {fields['record_version']}")
            known = {one.name: fields[one.name] for one in dataclasses.fields(Entry) if one.name != "_kit"}
            return Entry(**known, _kit=self._kit)
        except (KeyError, TypeError, ValueError) as error:
            raise malformed(record, f"not a registry record of version {RECORD_VERSION} ({error})") from None


@contextlib.contextmanager
def _readable() -> Iterator[None]:
    """Keeps a missing block from looking like a version that does not exist."""
    try:
        yield
    except IPFSContentNotFoundError as error:
        if error.reason == "no_such_path":
            raise
        raise IPFSMissingBlockError(error.message, error.code, error.hint, error.recoverable, error.reason) from None


def _checked(what: str, value: str | int) -> str:
    if not isinstance(value, (str, int)) or not _NAME.fullmatch(str(value)):
        rule = "1 to 100 letters, digits and the characters ._+-, starting with a letter or digit"
        raise IPFSValidationError(f"the {what} {value!r} must be {rule}", "E_USAGE")
    return str(value)


def _version_key(version: str) -> tuple[list[Any], str]:
    return [int(part) if at % 2 else part for at, part in enumerate(re.split(r"(\d+)", version))], version


def _indexed(metadata: dict[str, Any]) -> dict[str, str]:
    """The metadata that fits on a pin: strings, numbers, booleans and the list ``tags``."""
    found: dict[str, str] = {}
    for key, value in metadata.items():
        if key == "tags" and isinstance(value, list):
            value = ",".join(map(str, value))
        if isinstance(value, (str, int, float)) and key and not key.startswith("ipfs-kit."):
            text = value if isinstance(value, str) else json.dumps(value)
            if max(len(key.encode()), len(text.encode())) <= INDEXED_BYTES_MAX and len(found) < INDEXED_KEYS_MAX:
                found[key] = text
    return found
