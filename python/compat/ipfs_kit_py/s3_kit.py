"""``from ipfs_kit_py.s3_kit import s3_kit``"""

import os
from collections.abc import Mapping
from typing import Any

from ipfs_kit import IPFSConfigurationError, daemon, ipfs_kit, names, settings

from ._base import KitClient

__all__ = ["s3_kit"]

_FLAGS = ("endpoint", "region", "credentials")
_VARIABLES = {
    "accessKey": "AWS_ACCESS_KEY_ID",
    "secretKey": "AWS_SECRET_ACCESS_KEY",
    "sessionToken": "AWS_SESSION_TOKEN",
}


class s3_kit(KitClient):
    """Transfers files between an S3 bucket and the node or the local disk. Failures are raised.

    The setting ``s3cfg`` has ``endpoint``, ``region``, ``accessKey``, ``secretKey`` and ``sessionToken``. Without keys,
    those of the remote that ``credentials`` names are used, or else the ``AWS_*`` variables.
    """

    def __init__(
        self,
        resources: Mapping[str, Any] | None = None,
        metadata: Mapping[str, Any] | None = None,
        *,
        kit: ipfs_kit | None = None,
        **arguments: Any,
    ) -> None:
        given = settings.merge(settings.merge(resources or {}, metadata or {}), arguments)
        config = {key: value for key, value in (given.pop("s3cfg", None) or {}).items() if value is not None}
        # A misspelled endpoint would otherwise mean AWS.
        if unknown := sorted(config.keys() - {*_FLAGS, *_VARIABLES}):
            hint = f"the keys are {', '.join([*_FLAGS, *_VARIABLES])}"
            raise IPFSConfigurationError(f"s3cfg has no key {', '.join(unknown)}", "E_CONFIG", hint)
        super().__init__(given, kit=kit)
        self._flags = [f"--{key}={config[key]}" for key in _FLAGS if key in config]
        # Keys are passed as variables, because other users can read a command line. All three are set together, so
        # that an inherited session token is not combined with another key.
        has_keys = not config.keys().isdisjoint(_VARIABLES)
        self._variables = {name: config.get(key, "") for key, name in _VARIABLES.items() if has_keys}

    def s3_ul_file(self, upload_file: str | os.PathLike[str], path: str, bucket: str) -> dict[str, Any]:
        """Uploads a local file as the object ``path``, and replaces an existing one. Nothing is pinned."""
        return self._upload(upload_file, path, bucket, recursive=False)

    def s3_ul_dir(self, local_path: str | os.PathLike[str], remote_path: str, bucket: str) -> dict[str, Any]:
        """Uploads a local directory below the prefix ``remote_path``, and replaces existing objects."""
        return self._upload(local_path, remote_path, bucket, recursive=True)

    def s3_dl_dir(self, remote_path: str, local_path: str | os.PathLike[str], bucket: str) -> dict[str, Any]:
        """Runs :meth:`s3_import`, and writes the directory to ``local_path``, which must not exist."""
        imported = self.s3_import(remote_path, bucket)
        return {**imported, "path": names.get(self.kit, imported["cid"], local_path)["path"]}

    def s3_import(self, remote_path: str, bucket: str) -> dict[str, Any]:
        """Adds and pins the objects below a prefix as a directory, whose CID is ``cid``."""
        imported = self._remote("import", "--", f"s3://{bucket}/{remote_path}")
        return {**imported, "cid": imported["root"]}

    def s3_export(self, cid: str, remote_path: str, bucket: str, *, overwrite: bool = False) -> dict[str, Any]:
        """Writes the files of a CID as objects. The result counts those ``written`` and ``unchanged``."""
        flags = ["--overwrite"] if overwrite else []
        return {**self._remote("export", *flags, "--", cid, f"s3://{bucket}/{remote_path}"), "cid": cid}

    def _upload(self, local: str | os.PathLike[str], remote: str, bucket: str, *, recursive: bool) -> dict[str, Any]:
        added = names.add(self.kit, local, recursive, hidden=True, pin=False)
        return {**self.s3_export(added["cid"], remote, bucket, overwrite=True), "skipped": added["skipped"]}

    def _remote(self, verb: str, *arguments: str) -> dict[str, Any]:
        return daemon.run(self._command("remote", verb, *self._flags, *arguments), variables=self._variables)
