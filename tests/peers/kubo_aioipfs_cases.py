"""The cases of kubo_aioipfs.sh."""

import asyncio
import sys

import setuptools  # noqa: F401 - it provides distutils, which aioipfs imports

# isort: split
import aioipfs
from harness.nodes import TIMEOUT_SECONDS, OwnPeer
from harness.runner import parser_of, run
from kubo_nodes import on_both


def with_client(port, calls):
    async def session():
        async with aioipfs.AsyncIPFS(host="127.0.0.1", port=port) as client:
            return await asyncio.wait_for(calls(client), TIMEOUT_SECONDS)

    return asyncio.run(session())


def options_that_change_nothing(network):
    async def calls(client):
        cid = (await client.add_bytes(b"a"))["Hash"]
        return (await client.key.gen("k", type="ed25519"))["Name"], await client.core.resolve(cid, dht_timeout="5s")

    def results(rpc):
        return with_client(rpc.port, calls), rpc.post("dag/put", data=b"{}", format="cbor", input_enc="json")

    kubo, own = on_both(network, results)
    assert own == kubo, (own, kubo)


def pubsub(network):
    async def calls(client):
        received = asyncio.ensure_future(anext(client.pubsub.sub("topic")))
        while not received.done():
            await client.pubsub.pub("topic", "text")
            await asyncio.sleep(0.1)
        return received.result()["data"]

    assert on_both(network, lambda rpc: with_client(rpc.port, calls)) == [b"text"] * 2


def a_peer_has_addresses(network):
    def addresses(rpc):
        rpc.node.connect(peer)
        return with_client(rpc.port, lambda client: client.core.id(peer.id))["Addresses"]

    peer = network.kubo()
    assert all(peer.address() in found for found in on_both(network, addresses))


def no_error_passes_for_content(network):
    async def calls(client):
        unsupported = await asyncio.gather(client.log.ls(), return_exceptions=True)
        return unsupported + await asyncio.gather(*(client.cat(absent) for _ in range(8)), return_exceptions=True)

    own = network.keep(OwnPeer(network.options.program, network.path()))
    own.environment |= {"IPFS_KIT_KUBO_LISTEN": "127.0.0.1:0", "IPFS_KIT_KUBO_REQUESTS": "1"}
    absent = own.up(timeout="2s").add(network.file(10), "--only-hash")
    results = with_client(own.port_of("kubo"), calls)
    assert all(isinstance(result, aioipfs.APIError) for result in results), results
    assert any("E_BUSY" in result.message for result in results)


CASES = [options_that_change_nothing, pubsub, a_peer_has_addresses, no_error_passes_for_content]

if __name__ == "__main__":
    sys.exit(run(parser_of("kubo_aioipfs.sh", "--kubo"), CASES))
