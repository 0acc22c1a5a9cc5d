"""Drives ipfshttpclient or aioipfs for kubo_methods_cases.py. The argument is the client's __init__.py."""

import asyncio
import importlib
import inspect
import json
import os
import site
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path

TIMEOUT_SECONDS = 50


def discover(group, base, prefix=""):
    """Yields the public methods of a client and its command groups, without the HTTP helpers in their class `base`."""
    for name in dir(group):
        if name.startswith("_") or (hasattr(base, name) and getattr(base, name) is getattr(type(group), name, None)):
            continue
        value = getattr(group, name)
        if callable(value):
            yield prefix + name, value
        if isinstance(value, base):
            yield from discover(value, base, f"{prefix}{name}.")


def plain(value):
    if isinstance(value, bytes):
        return value.decode("latin1")
    if isinstance(value, float) and value.is_integer():
        return int(value)
    if isinstance(value, str | int | float | None):
        return value
    if isinstance(value, Mapping):
        return {key: plain(item) for key, item in value.items()}
    return [plain(item) for item in value] if isinstance(value, Iterable) else str(value)


async def result_of(result, endless):
    if inspect.isasyncgen(result):
        return await anext(result) if endless else [item async for item in result]
    if hasattr(result, "__aenter__"):
        async with result as dial:
            return {"failed": dial.failed}
    if inspect.isawaitable(result):
        return await result
    return next(iter(result)) if endless else result


def repair_aioipfs():
    """Without this, aioipfs can send neither a file nor a URL to any server with current aiohttp and yarl."""
    payload = sys.modules["aiohttp.payload"]
    payload.BytesIOPayload = payload.BufferedReaderPayload
    # yarl would encode these arguments a second time.
    sys.modules["aioipfs.helpers"].quote = str


class Driver:
    def __init__(self, package):
        sys.path.insert(0, str(package.parent))
        # A .pth file there provides distutils, which aioipfs imports.
        site.addsitedir(str(package.parent))
        self.module = importlib.import_module(package.name)
        # Kept, so that subscriptions stay open.
        self.results = []

    async def connect(self, port, directory, variables, headers):
        """Returns the names of the public methods. Arguments can use `variables` and the files in `directory`."""
        os.chdir(directory)
        self.scope = variables | {"Path": Path, "json": json, self.module.__name__: self.module}
        if self.module.__name__ == "aioipfs":
            repair_aioipfs()
            client, base = self.module.AsyncIPFS(host="127.0.0.1", port=port), self.module.apis.SubAPI
            client.session.headers.update(headers)
        else:
            # `connect` refuses every version of Kubo since 0.9.
            client = self.module.Client(f"/ip4/127.0.0.1/tcp/{port}/http", headers=headers, timeout=TIMEOUT_SECONDS)
            base = self.module.client.base.SectionBase
        self.results.append(client)
        self.methods = dict(discover(client, base))
        return list(self.methods)

    async def call(self, name, source, endless):
        """`source` is the argument list. The value of an `endless` stream is its first item."""
        try:
            self.results.append(eval(f"method({source})", self.scope | {"method": self.methods[name]}))
            return {"value": plain(await asyncio.wait_for(result_of(self.results[-1], endless), TIMEOUT_SECONDS))}
        except Exception as error:  # noqa: BLE001 - the failure is the outcome
            kind = type(error).__name__
            if kind == "TimeoutError":
                return {"timeout": True}
            return {"failure": f"{kind}: {getattr(error, 'message', error)}"}


async def main():
    driver = Driver(Path(sys.argv[1]).parent)
    while line := await asyncio.to_thread(sys.stdin.readline):
        command, *arguments = json.loads(line)
        print(json.dumps({"result": await getattr(driver, command)(*arguments)}), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
