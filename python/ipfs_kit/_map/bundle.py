"""Packs a function, with the code that runs it, into a zip file from which a bare interpreter can import."""

import importlib.util
import inspect
import io
import marshal
import sys
import types
import zipfile
from collections.abc import Callable
from importlib import resources
from typing import Any

import cloudpickle

from ..errors import IPFSValidationError, Result
from . import job

#: Pickled functions contain bytecode, which can crash any other implementation or minor version.
VERSION = f"{sys.implementation.name} {sys.version_info.major}.{sys.version_info.minor}"

# Valid in every Python, including 2, so that the check comes before any syntax error. The hash seed, which must be
# the same for all items, can be set only when an interpreter starts. The first start skips `site`, which can take long.
_BOOTSTRAP = """\
import os, sys
name = sys.implementation.name if sys.version_info[0] > 2 else "python"
found = "%s %d.%d" % ((name,) + sys.version_info[:2])
if found != "{version}":
    sys.exit("Python version mismatch: the caller runs {version} and the worker runs %s; "
             "select matching workers with python= or label=" % found)
if sys.orig_argv[-3] == "-S":
    os.execve(sys.executable, [sys.executable] + sys.orig_argv[1:-3] + sys.orig_argv[-2:], dict(os.environ, PYTHONHASHSEED="0"))
if sys.flags.hash_randomization:
    sys.exit("the worker's interpreter ignores PYTHONHASHSEED; start it without -E, -I and -R")
sys.path.insert(0, os.path.abspath("inputs/{bundle}"))
import _ipfs_kit_job
_ipfs_kit_job.main({allow_pickle}, {reuse_process})
"""


def arguments(allow_pickle: bool, reuse_process: bool) -> list[str]:
    """The interpreter's arguments."""
    options = {"allow_pickle": allow_pickle, "reuse_process": reuse_process}
    return ["-u", "-S", "-c", _BOOTSTRAP.format(version=VERSION, bundle=job.BUNDLE, **options)]


def _compiled(source: str, name: str) -> bytes:
    """A ``.pyc`` file. Compiling on the worker would take longer than a batch of short jobs."""
    return importlib.util.MAGIC_NUMBER + bytes(12) + marshal.dumps(compile(source, name, "exec", 0, True, 2))


class _Pickler(cloudpickle.Pickler):
    def __init__(self, file: io.BytesIO) -> None:
        super().__init__(file)
        self.source_files: set[str] = set()

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, types.CodeType):
            self.source_files.add(value.co_filename)
            # Some versions of cloudpickle drop the file name, which tracebacks need.
            return marshal.loads, (marshal.dumps(value),)
        if isinstance(value, Result):
            return dict, (dict(value),)
        if any(str(base.__module__).startswith("ipfs_kit.") for base in type(value).__mro__):
            # Kits and file systems pickle their tokens, and every member can read the bundle.
            raise TypeError(f"it refers to an instance of {type(value).__name__}, and a job cannot connect to a node")
        return super().reducer_override(value)


def pack(function: Callable[..., Any]) -> tuple[bytes, set[str]]:
    """Returns the zip file, and the names of the source files whose code is in it."""
    pickled, packed = io.BytesIO(), io.BytesIO()
    pickler = _Pickler(pickled)
    try:
        pickler.dump(function)
    except Exception as error:
        hint = "check the variables that it uses; create files and locks inside the function"
        raise IPFSValidationError(f"cannot pickle the function: {error}", "E_USAGE", hint) from error
    with zipfile.ZipFile(packed, "w") as archive:
        archive.writestr(job.FUNCTION, pickled.getvalue())
        archive.writestr("_ipfs_kit_job.pyc", _compiled(inspect.getsource(job), "_ipfs_kit_job.py"))
        for file in resources.files(cloudpickle).iterdir():
            if file.name.endswith(".py"):
                archive.writestr(f"cloudpickle/{file.name}c", _compiled(file.read_text("utf-8"), file.name))
    return packed.getvalue(), pickler.source_files
