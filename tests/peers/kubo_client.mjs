// Calls every command group of the Kubo RPC API with kubo-rpc-client, for kubo_client_cases.py.
//
// The arguments are the URL of the server under test and that of a Kubo that acts as its peer. The groups run in
// order, and the last one stops the server, with the token in ADMIN_TOKEN if it needs one. The exit code is 1 if any
// group fails.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

import { CID, create } from 'kubo-rpc-client'

const TIMEOUT_MS = 60_000
const HELLO = 'QmT78zSuBmuS4z925WZfrqQ1qHaJ56DQaTfyMUF7F8ff5o'
const EMPTY_DIRECTORY = 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn'

const [ipfs, peer] = process.argv.slice(2).map((url) => create({ url, timeout: TIMEOUT_MS }))
const all = (items) => Array.fromAsync(items)
const text = async (chunks) => (await buffer(chunks)).toString()
const same = (actual, expected) => assert.equal(String(actual), String(expected))
const put = async (content, options) => (await ipfs.add(content, options)).cid
// The listing has raw CIDs, whatever the codec of a block.
const isStored = async (cid) => (await all(ipfs.refs.local())).some(({ ref }) =>
  Buffer.from(CID.parse(ref).multihash.bytes).equals(cid.multihash.bytes))

async function eventually (what, probe) {
  const deadline = Date.now() + TIMEOUT_MS
  while (!await probe()) {
    assert.ok(Date.now() < deadline, `not within ${TIMEOUT_MS} ms: ${what}`)
    await sleep(100)
  }
}

// A routing command fails while the routing table is still empty.
const eventsOf = (events) => all(events).catch(() => [])

async function addTree (client = ipfs) {
  const files = [{ path: 'tree/a.txt', content: 'a' }, { path: 'tree/sub/b c.txt', content: 'b' }]
  const added = await all(client.addAll(files))
  return Object.fromEntries(added.map(({ path, cid }) => [path, cid]))
}

const groups = {
  async node () {
    const { id, addresses } = await ipfs.id()
    assert.match(String(id), /^12D3KooW/)
    assert.ok(addresses.length > 0)
    assert.match((await ipfs.version()).version, /^\d+\.\d+\.\d+/)
    assert.ok((await ipfs.commands()).Subcommands.some(({ Name }) => Name === 'files'))
    same(await ipfs.config.get('Identity.PeerID'), id)
    assert.equal((await ipfs.config.getAll()).Identity.PrivKey, undefined)
    assert.deepEqual((await ipfs.bootstrap.list()).Peers, [])
  },

  async add () {
    const hello = await ipfs.add('hello world\n')
    same(hello.cid, HELLO)
    assert.equal(hello.size, 20)
    const content = randomBytes(700_000)
    const variants = [{}, { cidVersion: 1 }, { rawLeaves: true }, { trickle: true }, { chunker: 'size-4096' }]
    for (const options of variants) {
      const cid = await put(content, options)
      same(cid, (await peer.add(content, { ...options, onlyHash: true })).cid)
      assert.ok(content.equals(await buffer(ipfs.cat(cid))))
    }
    let reported = 0
    await put(content, { progress: (bytes) => { reported = bytes } })
    assert.equal(reported, content.length)
    const file = { path: 'file', content: 'dated', mode: 0o600, mtime: { secs: 1_600_000_000n } }
    same(await put(file, { wrapWithDirectory: true }), (await peer.add(file, { wrapWithDirectory: true })).cid)
    const [own, expected] = [await addTree(), await addTree(peer)]
    assert.deepEqual(Object.keys(own).sort(), Object.keys(expected).sort())
    same(own.tree, expected.tree)
  },

  async read () {
    const tree = await addTree()
    assert.equal(await text(ipfs.cat(`${tree.tree}/sub/b c.txt`)), 'b')
    assert.equal(await text(ipfs.cat(await put('0123456789'), { offset: 2, length: 3 })), '234')
    await assert.rejects(text(ipfs.cat(tree.tree)), /is a directory/)
    const entries = await all(ipfs.ls(tree.tree))
    assert.deepEqual(entries.map(({ name, type }) => [name, type]), [['a.txt', 'file'], ['sub', 'dir']])
    assert.ok((await buffer(ipfs.get(tree.tree))).includes(`${tree.tree}/sub/b c.txt`))
    const refs = await all(ipfs.refs(tree.tree, { recursive: true }))
    same(refs.map(({ ref }) => ref), [tree['tree/a.txt'], tree['tree/sub'], tree['tree/sub/b c.txt']])
    assert.equal(await ipfs.resolve(`/ipfs/${tree.tree}/sub`), `/ipfs/${tree['tree/sub']}`)
  },

  async block () {
    const data = randomBytes(100)
    const cid = await ipfs.block.put(data)
    same(cid, await peer.block.put(data))
    assert.ok(data.equals(await ipfs.block.get(cid)))
    assert.equal((await ipfs.block.stat(cid)).size, data.length)
    assert.deepEqual((await all(ipfs.block.rm(cid))).map(({ error }) => error), [undefined])
    assert.ok(!await isStored(cid))
  },

  async dag () {
    const inner = await ipfs.dag.put({ list: [1, 'two'] })
    const outer = await ipfs.dag.put({ inner })
    same(outer, await peer.dag.put({ inner }))
    assert.deepEqual((await ipfs.dag.get(inner)).value, { list: [1, 'two'] })
    const { cid, remainderPath } = await ipfs.dag.resolve(`${outer}/inner/list`)
    same([cid, remainderPath], [inner, '/list'])
    const theirs = (await peer.add(randomBytes(300_000))).cid
    const car = await buffer(peer.dag.export(theirs))
    const [{ root }] = await all(ipfs.dag.import([(async function * () { yield car })()]))
    same([root.cid, root.pinErrorMsg], [theirs, ''])
    assert.ok(car.equals(await buffer(ipfs.dag.export(theirs))))
  },

  async pin () {
    const [first, second] = [await put('first', { pin: false }), await put('second', { pin: false })]
    const typeOf = async (cid) => (await all(ipfs.pin.ls({ paths: cid })))[0].type
    same(await ipfs.pin.add(first, { recursive: false }), first)
    assert.equal(await typeOf(first), 'direct')
    await ipfs.pin.add(first, { name: 'named' })
    const named = await all(ipfs.pin.ls({ type: 'recursive', name: 'named' }))
    same(named.map(({ cid, name }) => [cid, name]), [[first, 'named']])
    same(await ipfs.pin.update(first, second), [first, second])
    assert.equal(await typeOf(second), 'recursive')
    same(await ipfs.pin.rm(second), second)
    await assert.rejects(ipfs.pin.rm(first), /not pinned/)
  },

  async files () {
    const hello = await put('hello world\n')
    for (const { files } of [ipfs, peer]) {
      await files.mkdir('/docs/old', { parents: true })
      await files.write('/docs/a', Buffer.from('hello'), { create: true })
      await files.write('/docs/a', Buffer.from(' again'), { offset: 5 })
      await files.cp('/docs/a', '/docs/old/b')
      await files.mv('/docs/old/b', '/docs/c')
      await files.rm('/docs/old', { recursive: true })
    }
    same(await ipfs.files.flush('/'), await peer.files.flush('/'))
    assert.equal(await text(ipfs.files.read('/docs/c', { offset: 6 })), 'again')
    await ipfs.files.cp(hello, '/docs/hello')
    const { cid, type, size } = await ipfs.files.stat('/docs/hello')
    same([cid, type, size], [HELLO, 'file', 12])
    assert.deepEqual((await all(ipfs.files.ls('/docs'))).map(({ name }) => name), ['a', 'c', 'hello'])
    await assert.rejects(ipfs.files.stat('/absent'), /does not exist/)
    await ipfs.files.rm('/docs', { recursive: true })
    same((await ipfs.files.stat('/')).cid, EMPTY_DIRECTORY)
  },

  async swarm () {
    const { id, addresses } = await peer.id()
    await ipfs.swarm.connect(addresses.find((address) => String(address).includes('/tcp/')))
    assert.ok((await ipfs.swarm.peers()).some((other) => other.peer.equals(id)))
    assert.ok((await ipfs.swarm.localAddrs()).length > 0)
    const replies = await all(ipfs.ping(id, { count: 1 }))
    assert.ok(replies.some(({ success, time }) => success && time > 0))
  },

  async bitswap () {
    const content = randomBytes(1000)
    assert.ok(content.equals(await buffer(ipfs.cat((await peer.add(content)).cid))))
    await eventually('a counted block', async () => (await ipfs.bitswap.stat()).blocksReceived > 0)
    await eventually('counted traffic', async () => (await all(ipfs.stats.bw()))[0].totalIn > 0)
  },

  async routing () {
    const [own, other] = [(await ipfs.id()).id, (await peer.id()).id]
    await eventually('the peer is found', async () =>
      (await eventsOf(ipfs.routing.findPeer(other))).some(({ name }) => name === 'FINAL_PEER'))
    const cid = await put(randomBytes(100))
    await eventually('the provider is found', async () => {
      await eventsOf(ipfs.routing.provide(cid))
      const events = await eventsOf(peer.routing.findProvs(cid, { numProviders: 1 }))
      return events.some(({ name, providers }) => name === 'PROVIDER' && providers.some(({ id }) => own.equals(id)))
    })
  },

  async names () {
    const key = await ipfs.key.gen('site')
    await assert.rejects(ipfs.key.gen('site'), /already exists/)
    assert.deepEqual((await ipfs.key.list()).map(({ name }) => name).sort(), ['self', 'site'])
    const value = `/ipfs/${await put('published')}`
    const published = await ipfs.name.publish(value, { key: 'site', lifetime: '1h' })
    same([published.name, published.value], [key.id, value])
    assert.equal((await all(ipfs.name.resolve(`/ipns/${key.id}`))).at(-1), value)
    assert.ok((await all(ipfs.routing.get(`/ipns/${key.id}`))).some(({ name }) => name === 'VALUE'))
    same((await ipfs.key.rm('site')).id, key.id)
  },

  async pubsub () {
    const received = []
    const handler = ({ data }) => received.push(Buffer.from(data).toString())
    await ipfs.pubsub.subscribe('news', handler)
    await peer.pubsub.subscribe('news', handler)
    assert.deepEqual(await ipfs.pubsub.ls(), ['news'])
    await eventually('the peer subscribes', async () => (await ipfs.pubsub.peers('news')).length === 1)
    await eventually('a message from the peer', async () => {
      received.length = 0
      await peer.pubsub.publish('news', Buffer.from('theirs'))
      await sleep(200)
      return received.length >= 2
    })
    await ipfs.pubsub.unsubscribe('news')
    await eventually('a message to the peer', async () => {
      await ipfs.pubsub.publish('news', Buffer.from('ours'))
      return received.includes('ours')
    })
    await peer.pubsub.unsubscribe('news')
  },

  async repo () {
    const [kept, garbage] = [await put('kept'), await ipfs.block.put(randomBytes(100))]
    assert.ok((await ipfs.repo.stat()).numObjects > 0)
    assert.ok((await all(ipfs.repo.gc())).every(({ err }) => err === null))
    assert.deepEqual([await isStored(garbage), await isStored(kept)], [false, true])
  },

  async stop () {
    const token = process.env.ADMIN_TOKEN
    if (!token) return ipfs.stop()
    await assert.rejects(ipfs.stop(), /E_NOT_PERMITTED/)
    await ipfs.stop({ headers: { authorization: `Bearer ${token}` } })
  }
}

let failures = 0
for (const [name, group] of Object.entries(groups)) {
  try {
    await group()
  } catch (error) {
    failures += 1
    console.error(`FAILED  ${name}:`, error)
  }
}
console.log(`        ${Object.keys(groups).length - failures} groups passed, ${failures} failed`)
// The client's idle connections would keep the process alive.
process.exit(failures === 0 ? 0 : 1)
