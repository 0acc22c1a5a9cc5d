// Calls every method of @nftstorage/ipfs-cluster. cluster_client_cases.py passes the arguments, and the token in TOKEN.

import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { pathToFileURL } from 'node:url'

const [client, url, peerCount, carPath, carRoot] = process.argv.slice(2)
const { Cluster } = await import(pathToFileURL(client))

// "hello world" as a raw block, and with the defaults of ipfs-cluster itself.
const HELLO = 'bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e'
const HELLO_V0 = 'Qmf412jQZiuVUtdgnB36FXFX7xg5V6KEbSJ4dpQuhkLyfD'

const basic = (password) => ({ Authorization: `Basic ${btoa(`user:${password}`)}` })
const hasStatus = (status) => (error) => error.response.status === status
const states = (status) => Object.values(status.peerMap).map((peer) => peer.status)

await assert.rejects(new Cluster(url).version(), hasStatus(401))
await assert.rejects(new Cluster(url, { headers: basic('wrong') }).version(), hasStatus(401))
const { token } = await (await fetch(`${url}/token`, { method: 'POST', headers: basic(process.env.TOKEN) })).json()
assert.match(await new Cluster(url, { headers: { Authorization: `Bearer ${token}` } }).version(), /^1\.1\.6/)

const cluster = new Cluster(url, { headers: basic(process.env.TOKEN) })
const info = await cluster.info()
assert.ok(info.clusterPeers.includes(info.id) && info.ipfs.id)
assert.equal((await cluster.peerList()).length, Number(peerCount))
assert.ok((await cluster.metricNames()).includes('freespace'))

const hello = new File(['hello world'], 'hello.txt')
const added = await cluster.add(hello, { name: 'greeting', metadata: { language: 'en' } })
assert.deepEqual([added.name, added.cid, added.size], ['hello.txt', HELLO, 11])
assert.equal((await cluster.add(hello, { cidVersion: 0, rawLeaves: false, streamChannels: true })).cid, HELLO_V0)
await assert.rejects(cluster.add(hello, { shard: true }), hasStatus(400))

const entries = await cluster.addDirectory([new File(['one'], 'a.txt'), new File(['two'], 'b.txt')])
assert.deepEqual(entries.map((entry) => entry.name), ['a.txt', 'b.txt', ''])
assert.equal((await cluster.addCAR(new Blob([await readFile(carPath)]))).cid, carRoot)

const allocation = await cluster.allocation(HELLO)
assert.deepEqual([allocation.name, allocation.metadata, allocation.maxDepth], ['greeting', { language: 'en' }, -1])
assert.equal((await cluster.pin(HELLO, { name: 'renamed' })).name, 'renamed')
assert.equal((await cluster.pin(`/ipfs/${entries[2].cid}/b.txt`)).cid, entries[1].cid)

const status = await cluster.status(HELLO)
assert.equal(status.name, 'renamed')
assert.ok(states(status).includes('pinned'))
assert.deepEqual(Object.keys((await cluster.status(HELLO, { local: true })).peerMap), [info.id])
assert.ok(states(await cluster.recover(HELLO)).includes('pinned'))
const cids = (statuses) => statuses.map((it) => it.cid).sort()
assert.deepEqual(cids(await cluster.statusAll()), [HELLO, HELLO_V0, entries[1].cid, entries[2].cid, carRoot].sort())
assert.deepEqual(cids(await cluster.statusAll({ cids: [HELLO, carRoot] })), [HELLO, carRoot].sort())
assert.ok(cids(await cluster.statusAll({ filter: ['pinned'] })).includes(HELLO))

assert.equal((await cluster.unpin(HELLO)).name, 'renamed')
assert.ok(states(await cluster.status(HELLO)).every((state) => state === 'unpinned'))
await assert.rejects(cluster.allocation(HELLO), hasStatus(404))
await assert.rejects(cluster.unpin(HELLO), hasStatus(404))
