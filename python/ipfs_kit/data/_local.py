"""Checks local content for the registry, whose versions must stay usable after the original is deleted."""

import os
import warnings
from typing import Any

from ..errors import IPFSValidationError


def add_request(content: str | os.PathLike[str], hidden: bool | None) -> dict[str, Any]:
    """The fields of ``add`` for a file or directory. Inside a directory, ``add`` does not follow symbolic links."""
    if not os.fspath(content):
        raise IPFSValidationError("the path is empty", "E_USAGE", 'pass "." for the working directory')
    root, omitted = os.path.realpath(content), None
    for directory, directories, files in os.walk(root):
        for name in (*directories, *files):
            path = os.path.join(directory, name)
            if name.startswith(".") and not hidden:
                omitted = omitted or path
            elif os.path.islink(path) and not _has_target(root, path, bool(hidden)):
                message = f"{path} is a symbolic link whose target would not be stored"
                raise IPFSValidationError(message, "E_USAGE", "add a copy that was made with `cp -rL`")
        directories[:] = [name for name in directories if hidden or not name.startswith(".")]
    if omitted and hidden is None:
        warnings.warn(f"hidden files such as {omitted} are omitted; pass hidden=True or hidden=False", stacklevel=4)
    return {"path": root, "hidden": bool(hidden)}


def _has_target(root: str, link: str, hidden: bool) -> bool:
    if os.path.isabs(os.readlink(link)) or not os.path.exists(link):
        return False
    names = os.path.relpath(os.path.realpath(link), root).split("/")
    return ".." not in names and (hidden or not any(name.startswith(".") for name in names))
