// The part of kubo_client_uploads.py that uses kubo-rpc-client. Arguments: URL, then `add DIRECTORY` or `fail CID`.
import assert from 'node:assert/strict'
import { CID, create, globSource } from 'kubo-rpc-client'

const [url, action, subject] = process.argv.slice(2)
const client = create(url)

if (action === 'add') {
  const files = globSource(subject, '**/*', { hidden: true })
  const added = await Array.fromAsync(client.addAll(files, { wrapWithDirectory: true }))
  console.log(added.at(-1).cid.toString())
} else {
  const twice = ['d/a', 'd/b', 'd/a'].map((path) => ({ path, content: path }))
  await assert.rejects(Array.fromAsync(client.addAll(twice)), /occurs twice/)
  await assert.rejects(Array.fromAsync(client.addAll(twice, { progress() {} })))
  await assert.rejects(Array.fromAsync(client.cat(subject)))
  await assert.rejects(Array.fromAsync(client.get(subject)))
  await assert.rejects(Array.fromAsync(client.dag.export(CID.parse(subject))))
}
