"""``from ipfs_kit_py.storacha_kit import storacha_kit``"""

import os
from typing import Any

from ipfs_kit import IPFSConfigurationError, IPFSContentNotFoundError, IPFSTimeoutError, daemon, names
from ipfs_kit.errors import IPFSConnectionError

from . import _claims
from ._base import KitClient, forward, result

__all__ = ["storacha_kit"]

_REMOTES_KEY = "ipfs-kit.remote"


class storacha_kit(KitClient):
    """Copies pins to the node's remotes of the kind ``storacha``. Methods return result dictionaries.

    ``space`` is the name of such a remote, and may be omitted if there is only one.
    """

    w3_cat = forward("ipfs_cat")

    @result
    def space_ls(self) -> dict[str, Any]:
        """The Storacha remotes by name, as ``spaces``."""
        spaces = self._spaces()
        return {"spaces": spaces, "count": len(spaces)}

    @result
    def space_info(self, space: str | None = None) -> dict[str, Any]:
        """The remote's stored and pending pins, its size, and its current error."""
        return self._space(space)

    @result
    def w3_up(
        self, file_path: str | os.PathLike[str], space: str | None = None, timeout: float = 600
    ) -> dict[str, Any]:
        """Adds and pins a file or directory, and waits for up to ``timeout`` seconds until its copy is verified.

        After a timeout the pin stays, and the node keeps trying.
        """
        name = self._space(space)["remote"]["name"]
        added = names.add(self.kit, file_path, metadata={_REMOTES_KEY: name})
        self._wait([added["cid"]], name, timeout)
        return {**added, "space": name}

    @result
    def w3_up_car(
        self, car_path: str | os.PathLike[str], space: str | None = None, timeout: float = 600
    ) -> dict[str, Any]:
        """As :meth:`w3_up`, for the roots of a CAR file."""
        name = self._space(space)["remote"]["name"]
        imported = names.load_car(self.kit, car_path, metadata={_REMOTES_KEY: name})
        self._wait([root["cid"] for root in imported["roots"]], name, timeout)
        return {**imported, "space": name}

    @result
    def w3_list(self, space: str | None = None) -> dict[str, Any]:
        """The pins that have a verified copy in the space, as ``uploads``."""
        name = self._space(space)["remote"]["name"]
        uploads = [pin for pin in names.pin_ls(self.kit)["pins"].values() if _is_stored(pin, name)]
        return {"uploads": uploads, "count": len(uploads)}

    @result
    def w3_remove(self, cid: str, space: str | None = None) -> dict[str, Any]:
        """Removes the space from the caller's claims on a CID, which stays pinned.

        Unless another claim needs the copy, the node deletes it after the remote's grace period.
        """
        name, removed = self._space(space)["remote"]["name"], 0
        for item in _claims.on(self.kit, cid):
            remotes = [remote.strip() for remote in item["metadata"].get(_REMOTES_KEY, "").split(",")]
            if name in remotes:
                rest = ",".join(remote for remote in remotes if remote != name)
                _claims.update(self.kit, item, item["metadata"] | {_REMOTES_KEY: rest or "none"})
                removed += 1
        if not removed:
            raise IPFSContentNotFoundError(f"none of your claims on {cid} has a copy in {name}", "E_NOT_FOUND")
        return {"cid": cid, "space": name}

    def _spaces(self) -> dict[str, dict[str, Any]]:
        usages = self.kit.ask("remote.status")["items"]
        return {usage["remote"]["name"]: usage for usage in usages if usage["remote"]["kind"] == "storacha"}

    def _space(self, space: str | None) -> dict[str, Any]:
        spaces = self._spaces()
        if space is None and len(spaces) == 1:
            [space] = spaces
        if space not in spaces:
            problem = "no space is given" if space is None else f"there is no Storacha remote {space!r}"
            hint = f"give one of {', '.join(spaces)}" if spaces else "add one with ipfs-kit remote add --kind storacha"
            raise IPFSConfigurationError(problem, "E_CONFIG", hint)
        return spaces[space]

    def _wait(self, cids: list[str], name: str, timeout: float) -> None:
        def are_stored() -> bool:
            return all(_is_stored(self.kit.ask("pin.status", {"cid": cid}), name) for cid in cids)

        late = f"the copy of {', '.join(cids)} in {name} is not complete"
        try:
            daemon.wait_until(are_stored, timeout, late)
        except IPFSConnectionError as error:
            if error.message != late:
                raise
            if cause := self._space(name)["error"]:
                late += f": {cause['reason']}"
            raise IPFSTimeoutError(late, "E_TIMEOUT", "the node keeps trying; see space_info()", True) from None


def _is_stored(pin: dict[str, Any], name: str) -> bool:
    return any(copy["remote"] == name and copy["state"] == "stored" for copy in pin.get("remotes", []))
