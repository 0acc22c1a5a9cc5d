// The Storacha upload service of @storacha/upload-api, in memory and on 127.0.0.1, for remote_storacha_cases.py.
//
// Each line of the standard input is a JSON array of a command and its parameters. The answer is one line,
// {"result": ...} or {"error": ...}. The commands inspect a space with the official client.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import http from 'node:http'
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import { inspect } from 'node:util'

import * as dagPb from '@ipld/dag-pb'
import { ShardedDAGIndex } from '@storacha/blob-index'
import { createContext } from '@storacha/upload-api/test/context'
import { createSpace } from '@storacha/upload-api/test/utils'
import { Blob, Upload } from '@storacha/upload-client'
import { connect } from '@ucanto/client'
import { delegate, Message } from '@ucanto/core'
import { ed25519 } from '@ucanto/principal'
import { CAR, HTTP } from '@ucanto/transport'
import { base64 } from 'multiformats/bases/base64'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { identity } from 'multiformats/hashes/identity'

const HOST = '127.0.0.1'

// The standard output is for answers only.
const answer = console.log
console.log = console.error

// The libraries default to the addresses of the hosted service.
const { fetch } = globalThis
globalThis.fetch = (url, options) => {
  assert.equal(new URL(url).hostname, HOST)
  return fetch(url, options)
}

// The test context would listen on all interfaces, and its storage nodes destroy a response before it is flushed.
const loopback = {
  createServer(handler) {
    const server = http.createServer((request, response) => {
      response.destroy = () => response
      return handler(request, response)
    })
    const listen = server.listen.bind(server)
    server.listen = callback => listen(0, HOST, callback)
    return server
  }
}

const context = await createContext({ http: loopback, assert: { fail: console.error } })

// The test context's own delegations expire after 30 seconds, and every upload would then fail.
for (const { invocationConfig: config } of [context.indexingService, context.claimsService]) {
  const capabilities = [{ can: 'assert/*', with: config.with }]
  config.proofs = [await delegate({ issuer: config.audience, audience: config.issuer, capabilities, expiration: Infinity })]
}

// The package has the handlers, but leaves these two routes to whoever deploys it.
async function route(request) {
  if (request.method === 'POST' && request.url === '/') {
    return context.connection.channel.request({ headers: request.headers, body: new Uint8Array(await buffer(request)) })
  }
  const [, task] = request.url.match(/^\/receipt\/(\w+)$/) ?? []
  const receipt = task && (await context.agentStore.receipts.get(CID.parse(task))).ok
  return receipt ? CAR.request.encode(await Message.build({ receipts: [receipt] })) : { status: 404 }
}

const server = loopback.createServer(async (request, response) => {
  const { status, headers, body } = await route(request).catch(error => ({ status: 500, body: inspect(error) }))
  response.writeHead(status ?? 200, headers).end(body)
})
await once(server.listen(), 'listening')
const url = new URL(`http://${HOST}:${server.address().port}`)

const owner = await ed25519.generate()
const { space, delegation: ownership } = await createSpace(owner, context.service, context.connection, 'a@example.com')
const asOwner = { issuer: owner, audience: context.id, with: space.did(), proofs: [ownership] }
const connection = connect({ id: context.id, codec: CAR.outbound, channel: HTTP.open({ url, method: 'POST' }) })
const options = { connection, receiptsEndpoint: new URL('/receipt/', url).href }

const sha256 = bytes => createHash('sha256').update(bytes).digest('hex')
const hex = bytes => Buffer.from(bytes).toString('hex')

async function claims(hash, type) {
  const { ok } = await context.indexingService.queryClaims({ hashes: [hash] })
  return [...ok.claims.values()].filter(claim => claim.type === type)
}

async function download(hash) {
  const [{ location }] = await claims(hash, 'assert/location')
  const bytes = new Uint8Array(await (await globalThis.fetch(location[0])).arrayBuffer())
  assert.equal(sha256(bytes), hex(hash.digest))
  return bytes
}

const commands = {
  identity: () => ({ url: url.origin, did: context.id.did() }),

  // A new key as `storacha key create` prints it, and a delegation to it as `storacha delegation create` does.
  async grant(abilities, carPath, expiration) {
    const audience = await ed25519.generate()
    const capabilities = abilities.map(can => ({ can, with: space.did() }))
    const proofs = [ownership]
    const delegation = await delegate({ issuer: owner, audience, capabilities, proofs, expiration: expiration ?? Infinity })
    const { ok: car } = await delegation.archive()
    writeFileSync(carPath, car)
    const inline = CID.createV1(CAR.codec.code, identity.digest(car))
    return { key: ed25519.format(audience), delegation: inline.toString(base64) }
  },

  // The SHA2-256 digests of the shards, by root.
  async uploads() {
    const { results } = await Upload.list(asOwner, options)
    return Object.fromEntries(results.map(({ root, shards }) => [root, shards.map(it => hex(it.multihash.digest)).sort()]))
  },

  async blobs() {
    const { results } = await Blob.list(asOwner, options)
    return results.map(({ blob }) => hex(blob.digest.subarray(2))).sort()
  },

  // Reads a file with raw leaves by the latest index that was published for it.
  async read(text) {
    const root = CID.parse(text)
    const { index } = (await claims(root.multihash, 'assert/index')).at(-1)
    const { ok, error } = ShardedDAGIndex.extract(await download(index.multihash))
    assert.ifError(error)
    assert.equal(String(ok.content), text)
    const blocks = new Map()
    for (const [shard, slices] of ok.shards) {
      const bytes = await download(shard)
      for (const [hash, [offset, length]] of slices) {
        const block = bytes.subarray(offset, offset + length)
        assert.equal(sha256(block), hex(hash.digest))
        blocks.set(hex(hash.digest), block)
      }
    }
    const leaves = cid => {
      const block = blocks.get(hex(cid.multihash.digest))
      assert.ok(block, `the index lacks ${cid}`)
      return cid.code === raw.code ? [block] : dagPb.decode(block).Links.flatMap(link => leaves(link.Hash))
    }
    const shards = [...ok.shards.keys()].map(shard => hex(shard.digest)).sort()
    return { sha256: sha256(Buffer.concat(leaves(root))), index: hex(index.multihash.digest), shards }
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...parameters] = JSON.parse(line)
  try {
    answer(JSON.stringify({ result: await commands[command](...parameters) }))
  } catch (error) {
    answer(JSON.stringify({ error: inspect(error) }))
  }
}
process.exit()
