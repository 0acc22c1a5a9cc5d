// Drives kubo-rpc-client for kubo_methods_cases.py. It has the commands of kubo_methods_driver.py.

import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { runInThisContext } from 'node:vm'

import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { CID, create } from 'kubo-rpc-client'

const TIMEOUT_MS = 50_000
const methods = new Map()
const message = Promise.withResolvers()

function discover (object, prefix) {
  const prototype = Object.getPrototypeOf(object)
  const inherited = [Object.prototype, null].includes(prototype) || typeof object === 'function'
    ? []
    : Object.getOwnPropertyNames(prototype)
  for (const name of [...Object.keys(object), ...inherited]) {
    const value = object[name]
    if (name === 'constructor' || name.startsWith('_') || Object(value) !== value) continue
    if (typeof value === 'function') methods.set(prefix + name, value.bind(object))
    discover(value, `${prefix}${name}.`)
  }
}

function plain (value) {
  if (typeof value === 'bigint') return Number(value)
  if (Object(value) !== value) return value ?? null
  if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1')
  if (Array.isArray(value)) return value.map(plain)
  if (value.toString !== Object.prototype.toString) return String(value)
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, plain(item)]))
}

async function invoke (name, source, endless) {
  const result = await methods.get(name)(...runInThisContext(`[${source}]`))
  if (!result?.[Symbol.asyncIterator]) return endless ? message.promise : result
  if (endless) return (await result.next()).value
  const items = await Array.fromAsync(result)
  return items[0] instanceof Uint8Array ? Buffer.concat(items) : items
}

const commands = {
  connect (port, directory, variables, headers) {
    process.chdir(directory)
    const helpers = { cid: CID.parse, peerId: peerIdFromString, multiaddr, read: readFileSync, handler: message.resolve }
    Object.assign(globalThis, variables, helpers)
    discover(create({ url: `http://127.0.0.1:${port}`, headers }), '')
    return [...methods.keys()]
  },

  call: (...call) => Promise.race([
    invoke(...call).then((value) => ({ value: plain(value) }), (error) => ({ failure: String(error) })),
    sleep(TIMEOUT_MS, { timeout: true })
  ])
}

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...parameters] = JSON.parse(line)
  console.log(JSON.stringify({ result: await commands[command](...parameters) }))
}
