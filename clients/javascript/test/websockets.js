const assert = require('node:assert/strict')
const { execFile } = require('node:child_process')
const dns = require('node:dns')
const { once } = require('node:events')
const fs = require('node:fs')
const http = require('node:http')
const os = require('node:os')
const path = require('node:path')
const { it } = require('node:test')
const { promisify } = require('node:util')
const { WebSocketServer } = require('ws')
const { readSettings } = require('../src/settings')
const { openSocket } = require('../src/socket')
const { node, take, until } = require('./kit')

it('reads the URL of a WebSocket as a browser does', () => {
  const read = (url, options = {}) => readSettings(url, options).servers.list[0]
  assert.deepEqual(['ws://a', 'wss://a/mqtt', 'ws://a:8080', 'wss://a:80'].map((url) => read(url).port), [80, 443, 8080, 80])
  assert.equal(read('ws://[::1]:8080/').host, '::1')

  for (const url of ['ws://', 'ws://a:0', 'ws://a:65536', 'ws://a/#x', 'ws://me:secret@a']) assert.throws(() => read(url), /server|port/)
  assert.throws(() => read('ws://a', { tls: true }), /use wss:/)
})

it('gives Buffers to the program, over a WebSocket too', async (t) => {
  for (const servers of [node.address, `ws://${node.wsAddress}`]) {
    const client = await node.connect(t, { servers })
    const subscription = await client.subscribe('buffers')
    await client.publish('buffers', new Uint8Array(1000000), { correlationData: 'x', qos: 0 })

    const [{ payload, correlationData }] = await take(subscription, 1)
    assert.deepEqual([payload, correlationData], [Buffer.alloc(1000000), Buffer.from('x')])
  }
})

it('checks the authority and the name of a secure WebSocket', async (t) => {
  const servers = `wss://${node.wssAddress}/mqtt`
  const ca = fs.readFileSync(node.file('key_0.crt'))
  await node.connect(t, { servers, tls: { ca } })
  await assert.rejects(node.connect(t, { servers }), { code: 'refused', message: /certificate/ })

  t.mock.method(dns.promises, 'lookup', async () => [{ address: '127.0.0.1' }])
  const named = servers.replace('127.0.0.1', 'other.test')
  await assert.rejects(node.connect(t, { servers: named, tls: { ca } }), { code: 'refused', message: /other\.test.*altnames/ })
  await node.connect(t, { servers: named, tls: { ca, servername: 'localhost' } })
})

it('asks each address of a name for the whole URL, and keeps its query out of errors', async (t) => {
  const port = node.wsAddress.split(':')[1]
  const requests = []
  const website = http.createServer(({ url, headers }, response) => {
    requests.push([headers.host, url, headers['sec-websocket-protocol'], headers.origin])
    response.writeHead(404).end()
  })
  await once(website.listen(port, '127.0.0.2'), 'listening')
  t.after(() => website.close())

  t.mock.method(dns.promises, 'lookup', async () => [{ address: '127.0.0.2' }, { address: '127.0.0.1' }])
  t.mock.method(Math, 'random', () => 0) // leaves the order of the answer
  const errors = []
  await node.connect(t, { servers: `ws://nodes.test:${port}/a/b?key=secret`, onStatus: ({ error }) => errors.push(error?.message) })

  assert.deepEqual(requests, [[`nodes.test:${port}`, '/a/b?key=secret', 'mqtt', undefined]])
  assert.match(errors[0], /status 404.*\/a\/b at 127\.0\.0\.2/)
})

it('takes a part of a message for a sign of life, but not the ping of a proxy', { timeout: 60000 }, async (t) => {
  const proxy = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  t.after(() => proxy.close())
  await once(proxy, 'listening')

  const { port } = proxy.address()
  const received = t.mock.fn()
  const events = { opened () {}, received, failed: assert.fail, closed () {} }
  const socket = openSocket({ url: `ws://127.0.0.1:${port}`, host: '127.0.0.1', port }, events)
  t.after(() => socket.destroy())
  const [peer] = await once(proxy, 'connection')

  peer.ping('x'.repeat(125))
  await once(peer, 'pong')
  assert.equal(received.mock.callCount(), 0)

  peer.send(Buffer.alloc(1000), { fin: false })
  await until(() => received.mock.callCount() > 0)
})

it('needs the package ws only for a WebSocket', async (t) => {
  const copy = fs.mkdtempSync(path.join(os.tmpdir(), 'foxmq-'))
  t.after(() => fs.rmSync(copy, { recursive: true }))
  fs.cpSync(path.join(__dirname, '../src'), copy, { recursive: true })

  const program = `
    const use = (server) => require('.').connect(server, ${JSON.stringify(node.login)}).then((client) => client.close())
    use('${node.address}').then(() => use('ws://${node.wsAddress}')).catch((error) => console.log(error.message))`
  const { stdout } = await promisify(execFile)(process.execPath, ['--no-global-search-paths', '-e', program], { cwd: copy, env: {} })
  assert.match(stdout, /npm install ws/)
  assert.doesNotMatch(stdout, /Error:/)
})

it('names the listener for a scheme that does not fit its port', async (t) => {
  const tls = { ca: fs.readFileSync(node.file('key_0.crt')) }
  for (const [options, flag] of [
    [{ servers: `ws://${node.address}` }, '--websockets-addr'],
    [{ servers: `ws://${node.wssAddress}` }, '--websockets-addr'],
    [{ servers: `wss://${node.wsAddress}`, tls }, '--secure-websockets-addr'],
    [{ servers: `wss://${node.tlsAddress}`, tls }, '--secure-websockets-addr'],
    [{ servers: `mqtts://${node.wsAddress}`, tls }, '--mqtts-addr']
  ]) {
    const controller = new AbortController()
    const { message } = await new Promise((resolve) => {
      node.connect(t, { ...options, signal: controller.signal, onStatus: ({ error }) => resolve(error) }).catch(resolve)
    })
    controller.abort()
    assert.match(message, new RegExp(`^[^\\n]*check the scheme and the port.* ${flag}[^\\n]*$`))
  }
})
