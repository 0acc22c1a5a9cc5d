"""Programs written against a release keep working: every name in public_names.txt still accepts the same calls.

The generated methods for operations (``kit.pin_status``) are not listed; they belong to the node's API.
"""

import ast
import dataclasses
import importlib
import inspect
import os
import pkgutil
from collections.abc import Callable, Iterator
from importlib import metadata
from pathlib import Path
from types import ModuleType
from typing import Any, TypeVar

import pytest

from ipfs_kit import AsyncIPFSSimpleAPI, IPFSKit, IPFSSimpleAPI
from ipfs_kit._operations import Operations
from ipfs_kit.components import COMPONENTS, Component
from ipfs_kit.filesystem import IPFSKitFileSystem
from ipfs_kit.names import TABLE

PACKAGES = ("ipfs_kit", "ipfs_kit_py")
# test.sh runs a copy of the tests, and names the original directory so that updates reach the repository.
SNAPSHOT = Path(os.environ.get("PYTHON_TESTS_SOURCE") or Path(__file__).parent) / "public_names.txt"
HEADER = "# Public Python names. `IPFS_KIT_UPDATE=1 python/test.sh` records additions. Never remove a line.\n"
# Listed explicitly, because the special methods that Python generates differ between its versions.
SPECIAL_METHODS = {
    f"__{name}__"
    for name in (
        "aenter",
        "aexit",
        "arrow_c_stream",
        "bool",
        "call",
        "contains",
        "enter",
        "exit",
        "getitem",
        "iter",
        "len",
    )
}

#: Maps a dotted name to its description, such as ``attribute`` or ``def(path, offset=...)``.
Names = dict[str, str]


def is_ours(value: Any) -> bool:
    return str(getattr(value, "__module__", "")).partition(".")[0] in PACKAGES


def signature(function: Callable[..., Any], *, skip: int = 0) -> str:
    """The parameters without annotations and default values, after the first ``skip``."""
    parameters = []
    for old in list(inspect.signature(function).parameters.values())[skip:]:
        name = {old.VAR_POSITIONAL: "args", old.VAR_KEYWORD: "kwargs"}.get(old.kind, old.name)
        parameters.append(inspect.Parameter(name, old.kind, default=old.empty if old.default is old.empty else ...))
    return str(inspect.Signature(parameters)).replace("=Ellipsis", "=...")


def describe_function(function: Callable[..., Any], *, skip: int = 0) -> str:
    return ("async def" if inspect.iscoroutinefunction(function) else "def") + signature(function, skip=skip)


def modules() -> Iterator[ModuleType]:
    def below(module: ModuleType) -> Iterator[ModuleType]:
        yield module
        for found in pkgutil.iter_modules(getattr(module, "__path__", [])):
            if not found.name.startswith("_"):
                yield from below(importlib.import_module(f"{module.__name__}.{found.name}"))

    for package in PACKAGES:
        yield from below(importlib.import_module(package))


def exported(module: ModuleType) -> set[str]:
    """``__all__``, or else the public names that the module defines rather than imports."""
    if hasattr(module, "__all__"):
        return {*module.__all__, *({"__version__"} & vars(module).keys())}
    imports = (node for node in ast.walk(ast.parse(inspect.getsource(module))) if isinstance(node, ast.alias))
    imported = {node.asname or node.name.partition(".")[0] for node in imports}
    defined = {name for name, value in vars(module).items() if not isinstance(value, (TypeVar, ModuleType))}
    return {name for name in defined - imported if not name.startswith("_")}


def instance_attributes(cls: type) -> set[str]:
    """Dataclass fields, and whatever a method assigns to ``self``."""
    found = {field.name for field in dataclasses.fields(cls)} if dataclasses.is_dataclass(cls) else set()
    for node in ast.walk(ast.parse(inspect.getsource(cls))):
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and ast.unparse(node.value) == "self":
            found.add(node.attr)
    return found


def dynamic_members(cls: type) -> Names:
    """Members that ``__getattr__`` provides."""
    found: Names = {}
    if cls is IPFSKit:
        found = {name: describe_function(entry.run, skip=1) for name, entry in TABLE.items()}
        for name, offer in COMPONENTS.items():
            found[name] = "attribute"
            for prefix in offer.prefixes:
                for short in (full.removeprefix(prefix) for full in TABLE if full.startswith(prefix)):
                    function = getattr(Component(FakeKit(), name, offer.prefixes), short)
                    found[f"{name}.{short}"] = describe_function(function, skip=1)
    elif cls is AsyncIPFSSimpleAPI:
        api = AsyncIPFSSimpleAPI()  # Starts no node before the first call.
        for name, function in inspect.getmembers(IPFSSimpleAPI, inspect.isfunction):
            if not name.startswith("_") and hasattr(api, name):
                found[name] = "async def" + signature(function, skip=1)
    return found


class FakeKit:
    """Lets a component resolve a name to its function without a node."""

    def __getattr__(self, name: str) -> Callable[..., Any]:
        return TABLE[name].run


def members(cls: type, recorded: set[str]) -> Names:
    """Members that our own classes define, and recorded ones wherever they are now inherited from."""
    bases = [base for base in cls.__mro__ if base is not Operations]
    ours = [base for base in bases if is_ours(base)]
    found = dynamic_members(cls)
    found |= {name: "attribute" for base in ours for name in instance_attributes(base) if not name.startswith("_")}
    own = {name for base in ours for name in vars(base) if not name.startswith("_") or name in SPECIAL_METHODS}
    for name in own | {name for name in recorded if any(name in vars(base) for base in bases)}:
        value = getattr(cls, name)
        if name in SPECIAL_METHODS - {"__call__"}:
            found[name] = "special method"
        elif inspect.isroutine(value):
            takes_self = inspect.isfunction(inspect.getattr_static(cls, name))
            found[name] = describe_function(value, skip=int(takes_self))
        else:
            found[name] = "attribute"
    return found


def current_names(recorded: Names) -> Names:
    """What the installed packages offer. A recorded name may move to another module if the old one imports it."""

    def recorded_in(parent: str) -> set[str]:
        return {name.rpartition(".")[2] for name in recorded if name.rpartition(".")[0] == parent}

    protocols = {f"fsspec:{name}": "protocol" for name in IPFSKitFileSystem.protocol}
    for entry in metadata.distribution("ipfskit").entry_points.select(group="fsspec.specs"):
        if entry.load() is IPFSKitFileSystem:
            protocols[f"fsspec.specs:{entry.name}"] = "entry point"

    found, values = protocols, {}
    for module in modules():
        found[f"{module.__name__}:"] = "module"
        for name in sorted(exported(module) | recorded_in(module.__name__)):
            if hasattr(module, name):
                values[f"{module.__name__}.{name}"] = getattr(module, name)

    # A class is described once: under the name that the snapshot uses, or else under the first one.
    described: dict[type, str] = {}
    for name in sorted(values, key=lambda name: not recorded.get(name, "").startswith("class")):
        value = values[name]
        if not (inspect.isclass(value) and is_ours(value)):
            found[name] = describe_function(value) if inspect.isfunction(value) else "attribute"
        elif described.setdefault(value, name) != name:
            found[name] = f"alias of {described[value]}"
        else:
            # An inherited constructor of another library changes with that library's version.
            found[name] = "class" + (signature(value.__init__, skip=1) if is_ours(value.__init__) else "")
            found |= {f"{name}.{member}": text for member, text in members(value, recorded_in(name)).items()}
    return found


def parse(description: str) -> ast.arguments:
    return ast.parse(f"def f{description[description.index('(') :]}: pass").body[0].args


def required(arguments: ast.arguments) -> set[str]:
    positional = arguments.posonlyargs + arguments.args
    keywords = zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True)
    without_default = positional[: len(positional) - len(arguments.defaults)]
    return {arg.arg for arg in without_default} | {arg.arg for arg, default in keywords if default is None}


def is_compatible(old: str, new: str) -> bool:
    """Whether every use of what ``old`` describes means the same with ``new``."""
    if old.partition("(")[0] != new.partition("(")[0] or ("(" in old and "(" not in new):
        return False
    if "(" not in old:
        return True
    was, now = parse(old), parse(new)
    by_position = [[arg.arg for arg in each.posonlyargs + each.args] for each in (was, now)]
    by_keyword = [{arg.arg for arg in each.args + each.kwonlyargs} for each in (was, now)]
    return (
        by_position[1][: len(by_position[0])] == by_position[0]
        and by_keyword[0] <= by_keyword[1]
        and required(now) <= required(was)
        and (not was.vararg or (bool(now.vararg) and by_position[0] == by_position[1]))
        and (not was.kwarg or bool(now.kwarg))
    )


def test_public_names_stay_compatible() -> None:
    lines = SNAPSHOT.read_text().splitlines()
    recorded = dict(line.split(" ", 1) for line in lines if line and not line.startswith("#"))
    current = current_names(recorded)
    broken = {name for name, old in recorded.items() if not is_compatible(old, current.get(name, "missing"))}
    added = {name: new for name, new in current.items() if name not in broken and recorded.get(name) != new}

    if os.environ.get("IPFS_KIT_UPDATE") == "1":
        SNAPSHOT.write_text(HEADER + "".join(f"{name} {text}\n" for name, text in sorted((recorded | added).items())))
        added = {}
    if broken:
        changes = "".join(f"\n  {name}: {recorded[name]} -> {current.get(name, 'missing')}" for name in sorted(broken))
        pytest.fail(f"These changes break existing programs; keep the old form working:{changes}", pytrace=False)
    if added:
        additions = "".join(f"\n  {name} {text}" for name, text in sorted(added.items()))
        pytest.fail(f"Record these additions with `IPFS_KIT_UPDATE=1 python/test.sh`:{additions}", pytrace=False)


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("def(a)", "def(a, b=..., *, c=...)", True),
        ("def(a)", "def(a=...)", True),
        ("def(*, a, b)", "def(b, *, a)", True),
        ("def(a, /)", "def(a)", True),
        ("def(a, b=...)", "def(a)", False),
        ("def(a)", "def(b)", False),
        ("def(*, a=...)", "def(*, b=...)", False),
        ("def(a, b)", "def(b, a)", False),
        ("def(a=...)", "def(a)", False),
        ("def(*, a=...)", "def(*, a)", False),
        ("def(a)", "def(a, b)", False),
        ("def(a)", "def(*, a)", False),
        ("def(a)", "def(a, /)", False),
        ("def(*args)", "def(a=..., *args)", False),
        ("def(*args)", "def()", False),
        ("def(**kwargs)", "def()", False),
        ("def()", "async def()", False),
        ("attribute", "def()", False),
        ("class(a)", "class", False),
        ("attribute", "missing", False),
    ],
)
def test_compatibility_rules(old: str, new: str, expected: bool) -> None:
    assert is_compatible(old, new) is expected
