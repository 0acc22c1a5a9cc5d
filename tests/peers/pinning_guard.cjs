// Preloaded into a Node.js program: allows TCP connections to the HOST:PORT in ALLOWED_ADDRESS, and throws on every other
// connection, name lookup or UDP socket. Each attempt is appended to the file NETWORK_LOG, because the program may
// swallow the error.

const dgram = require('node:dgram')
const dns = require('node:dns')
const { appendFileSync } = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')
const net = require('node:net')

function check (target) {
  appendFileSync(process.env.NETWORK_LOG, `${target}\n`)
  if (target !== process.env.ALLOWED_ADDRESS) throw new Error(`the test does not allow ${target}`)
}

const connect = net.Socket.prototype.connect
net.Socket.prototype.connect = function (...args) {
  // `net.connect` passes its normalized arguments as one array.
  const [first, second] = args.flat()
  check(typeof first === 'object' ? first.path || `${first.host}:${first.port}` : `${second}:${first}`)
  return connect.apply(this, args)
}

dgram.Socket.prototype.bind = () => check('a UDP socket')
for (const owner of [dns, dns.promises, dns.Resolver.prototype, dns.promises.Resolver.prototype]) {
  for (const name of Object.getOwnPropertyNames(owner).filter(name => /^(lookup|resolve|reverse)/.test(name))) {
    owner[name] = host => check(`a DNS lookup of ${host}`)
  }
}
syncBuiltinESMExports()
