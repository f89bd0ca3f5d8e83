// A real node, whose program FOXMQ_BIN names, and a proxy that makes faults.
const assert = require('node:assert/strict')
const { execFileSync, spawn } = require('node:child_process')
const { once } = require('node:events')
const fs = require('node:fs')
const net = require('node:net')
const os = require('node:os')
const path = require('node:path')
const { setTimeout: sleep } = require('node:timers/promises')
const mqtt = require('mqtt-packet')
const { connect } = require('..')
const { Decoder } = require('../src/decode')

const PERMISSIONS = `default = "deny"
[permissions.agent]
topic = [
  { filter = "private/%c", allowed = ["publish", "subscribe"] },
  { filter = "private/#", allowed = [] },
  { filter = "secret/#", allowed = [] },
  { filter = "$queue/join-only", allowed = ["subscribe"] },
  { filter = "join-only", allowed = ["publish"] },
  { filter = "#", allowed = ["publish", "subscribe"] },
  { filter = "$to/#", allowed = ["publish"] },
  { filter = "$foxmq/claim/#", allowed = ["subscribe"] },
  { filter = "$foxmq/holder/#", allowed = ["subscribe"] },
  { filter = "$foxmq/presence/#", allowed = ["subscribe"] },
]`

async function listen (server, host = '127.0.0.1', port = 0) {
  await once(server.listen(port, host), 'listening')
  return `${host}:${server.address().port}`
}

async function freeAddresses (count) {
  const servers = Array.from({ length: count }, () => net.createServer())
  const addresses = await Promise.all(servers.map((server) => listen(server)))
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return addresses
}

class Node {
  async start () {
    assert.ok(process.env.FOXMQ_BIN, 'set FOXMQ_BIN to the path of the foxmq program')
    this.program = path.resolve(process.env.FOXMQ_BIN)
    this.directory = fs.mkdtempSync(path.join(os.tmpdir(), 'foxmq-'))
    fs.mkdirSync(this.file(''))
    fs.writeFileSync(this.file('permissions.toml'), PERMISSIONS)
    this.login = { username: 'agent', password: this.command('user', 'add', 'agent', '--generate-secret').trim() }
    await this.run()
  }

  /** The node then has other ports. */
  async restore (backup) {
    this.process.kill('SIGKILL')
    await this.exited
    this.command('restore', backup)
    await this.run()
  }

  async run () {
    // Another program may take one of the ports first.
    for (let attempt = 0; attempt < 3; attempt++) {
      if (await this.launch()) return
    }
    assert.fail(`the node does not start:\n${this.log}`)
  }

  async launch () {
    [this.address, this.tlsAddress, this.wsAddress, this.wssAddress, this.admin] = await freeAddresses(5)
    this.process = spawn(this.program, [
      'run', `--mqtt-addr=${this.address}`, '--mqtts', `--mqtts-addr=${this.tlsAddress}`, `--admin-addr=${this.admin}`,
      '--websockets', `--websockets-addr=${this.wsAddress}`, '--secure-websockets', `--secure-websockets-addr=${this.wssAddress}`,
      '--cluster-addr=127.0.0.1:0', '--max-packet-size=2097152', '--max-inflight=64', '--max-inflight-out=64',
      '--max-topic-levels=16'
    ], { cwd: this.directory, env: {} })
    process.on('exit', () => this.process.kill('SIGKILL'))

    this.log = ''
    for (const output of [this.process.stdout, this.process.stderr]) output.on('data', (text) => { this.log += text })
    const exit = new AbortController()
    this.exited = once(this.process, 'close').then(() => exit.abort())

    try {
      const client = await connect(this.address, { ...this.login, signal: exit.signal })
      await client.close()
      return true
    } catch (error) {
      if (exit.signal.aborted) return false
      throw error
    }
  }

  file (name) {
    return path.join(this.directory, 'foxmq.d', name)
  }

  command (...args) {
    return execFileSync(this.program, args, { cwd: this.directory, env: {}, encoding: 'utf8', stdio: 'pipe' })
  }

  async stop () {
    this.process.kill('SIGKILL')
    await this.exited
    fs.rmSync(this.directory, { recursive: true })
  }

  /** The long keep alive lets connections outlast the stalls of an overloaded machine. */
  async connect (t, { servers = this.address, ...options } = {}) {
    const client = await connect(servers, { ...this.login, keepAlive: 60000, onError () {}, ...options })
    t.after(() => client.close({ timeout: 0 }))
    return client
  }

  async proxy (t, host, port) {
    const proxy = new Proxy(this)
    await proxy.start(host, port)
    t.after(() => proxy.close())
    return proxy
  }

  async connectByProxy (t, options) {
    const proxy = await this.proxy(t)
    return { proxy, client: await this.connect(t, { servers: proxy.address, ...options }) }
  }
}

class Proxy {
  constructor (node) {
    this.node = node
    this.clients = []
    this.upstreams = []
    this.server = net.createServer({ noDelay: true }, (client) => this.accept(client))
    this.heal()
  }

  async start (host, port) {
    this.address = await listen(this.server, host, port)
  }

  accept (client) {
    client.on('error', () => {})
    if (this.down) {
      client.destroy()
      return
    }

    const port = Number(this.node.address.split(':')[1])
    const upstream = net.connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {})
    this.clients.push(client)
    this.upstreams.push(upstream)
    client.pipe(upstream)

    const decoder = new Decoder((packet) => {
      if (this.passes(packet)) client.write(mqtt.generate(packet, { protocolVersion: 5 }))
    })
    upstream.on('data', (data) => decoder.push(data))
    upstream.on('close', () => client.end())
  }

  /** Ends the connections without the node noticing, and accepts no new ones. */
  cut () {
    this.down = true
    for (const client of this.clients.splice(0)) client.unpipe().destroy()
  }

  /** Holds back what the clients send on the present connections. */
  muteClients () {
    for (const client of this.clients) client.unpipe()
  }

  /** Lets the node notice a cut, which passes claims on. */
  hangUp () {
    for (const upstream of this.upstreams.splice(0)) upstream.destroy()
  }

  heal () {
    this.down = false
    this.passes = () => true
  }

  /** Cuts the connections in place of the next PUBACK, and resolves then. */
  loseAnswer () {
    return new Promise((resolve) => {
      this.passes = ({ cmd }) => {
        if (cmd !== 'puback') return true
        this.cut()
        resolve()
        return false
      }
    })
  }

  close () {
    this.cut()
    this.server.close()
    this.hangUp()
  }
}

async function until (holds) {
  for (let tries = 0; !await holds(); tries++) {
    assert.ok(tries < 3000, `never true: ${holds}`)
    await sleep(20)
  }
}

async function take (stream, count) {
  const items = []
  while (items.length < count) items.push((await stream.next({ timeout: 60000 })).value)
  return items
}

async function texts (stream, count) {
  return (await take(stream, count)).map((message) => message.text)
}

/** Returns a list that collects the package's warnings until the test ends. */
function collectWarnings (t) {
  const warnings = []
  const { emitWarning } = process
  process.emitWarning = (text) => warnings.push(text)
  t.after(() => { process.emitWarning = emitWarning })
  return warnings
}

function block (milliseconds) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds)
}

function range (count) {
  return Array.from({ length: count }, (_, i) => `${i}`)
}

module.exports = { node: new Node(), block, collectWarnings, range, take, texts, until }
