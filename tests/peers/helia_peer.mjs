// A Helia node for helia_cases.py. With the argument --dht, it is also a server of the LAN DHT.
//
// Each input line is a JSON array: a command and its arguments. Each output line is {"result": ...} or {"error": ...}.
// The node exits when its input ends.

import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import { inspect } from 'node:util'

import { withBitswap } from '@helia/bitswap'
import { ipns } from '@helia/ipns'
import { withLibp2pLight } from '@helia/libp2p'
import { unixfs } from '@helia/unixfs'
import * as dagPb from '@ipld/dag-pb'
import { identify, identifyPush } from '@libp2p/identify'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { noise } from '@libp2p/noise'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createHeliaLight } from 'helia'
import { CID } from 'multiformats/cid'

const LOOPBACK = '/ip4/127.0.0.1/tcp/'
const CONCURRENT_WANTS = 256
const LOOKUP_MS = 10_000

const services = { identify: identify(), identifyPush: identifyPush(), ping: ping() }
if (process.argv.includes('--dht')) {
  services.dht = kadDHT({ protocol: '/ipfs/lan/kad/1.0.0', clientMode: false, peerInfoMapper: passthroughMapper })
}
// The "light" constructors add nothing to this: no bootstrap peers, HTTP routers, gateways, mDNS, UPnP or relays.
const helia = withBitswap(
  withLibp2pLight(createHeliaLight(), {
    addresses: { listen: [`${LOOPBACK}0`] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionGater: { denyDialMultiaddr: (address) => !address.toString().startsWith(LOOPBACK) },
    services
  })
)
await helia.start()
const { libp2p } = helia
const files = unixfs(helia)
const names = ipns(helia)

async function linksOf(cid) {
  const block = await buffer(helia.blockstore.get(cid))
  return cid.code === dagPb.code ? dagPb.decode(block).Links.map((link) => link.Hash) : []
}

const commands = {
  id: () => ({ id: libp2p.peerId.toString(), addresses: libp2p.getMultiaddrs().map(String) }),

  peers: () => libp2p.getPeers().map(String),

  async connect(address) {
    await libp2p.dial(multiaddr(address))
  },

  ping: (address) => libp2p.services.ping.ping(multiaddr(address)),

  async addFile(path) {
    return String(await files.addBytes(await readFile(path)))
  },

  async addDirectory(directory, names) {
    async function* entries() {
      for (const path of names) yield { path, content: await readFile(join(directory, path)) }
    }
    const added = await Array.fromAsync(files.addAll(entries(), { wrapWithDirectory: true }))
    return String(added.at(-1).cid)
  },

  // Helia's own pinning asks for one block at a time, which takes minutes for 10,000.
  async fetch(root) {
    const pending = [CID.parse(root)]
    while (pending.length > 0) {
      const links = await Promise.all(pending.splice(0, CONCURRENT_WANTS).map(linksOf))
      pending.push(...links.flat())
    }
  },

  // The SHA-256 of a file, from stored blocks only.
  async digest(root, path) {
    const hash = createHash('sha256')
    for await (const chunk of files.cat(CID.parse(root), { path, offline: true })) hash.update(chunk)
    return hash.digest('hex')
  },

  async provide(cid) {
    await helia.routing.provide(CID.parse(cid))
  },

  // Returns /ipns/NAME.
  async publish(key, path) {
    return (await names.publish(key, path, { ttl: 0 })).name
  },

  async resolve(name) {
    const steps = await Array.fromAsync(names.resolve(CID.parse(name), { nocache: true }))
    return steps.at(-1).value
  },

  // Ends at the first provider, because the lookup would go on to wait for peers that a case has stopped.
  async providers(cid) {
    const signal = AbortSignal.timeout(LOOKUP_MS)
    try {
      for await (const { id } of libp2p.contentRouting.findProviders(CID.parse(cid), { signal })) return [String(id)]
    } catch (error) {
      if (!signal.aborted) throw error
    }
    return []
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...parameters] = JSON.parse(line)
  try {
    console.log(JSON.stringify({ result: (await commands[command](...parameters)) ?? null }))
  } catch (error) {
    console.log(JSON.stringify({ error: inspect(error) }))
  }
}
process.exit()
