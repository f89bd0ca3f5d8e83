const assert = require('node:assert/strict')
const { execFile } = require('node:child_process')
const fs = require('node:fs')
const os = require('node:os')
const path = require('node:path')
const { it } = require('node:test')
const { inspect, promisify } = require('node:util')
const { Logins } = require('../src/logins')
const { node, range, texts, until } = require('./kit')

it('names the cause and the server of a refused login', async (t) => {
  await assert.rejects(node.connect(t, { password: 'wrong' }), { code: 'refused', server: node.address, message: /password/ })
  await assert.rejects(node.connect(t, { will: { topic: 'secret/a', payload: 'x' } }), { code: 'refused', message: /will on/ })
})

it('does not print its password', async (t) => {
  assert.ok(!inspect(await node.connect(t), { depth: Infinity }).includes(node.login.password))
})

it('checks the authority and the name of a certificate', async (t) => {
  const servers = `mqtts://${node.tlsAddress}`
  const ca = fs.readFileSync(node.file('key_0.crt'))
  await node.connect(t, { servers, tls: { ca } })

  await assert.rejects(node.connect(t, { servers }), { code: 'refused', message: /certificate/ })
  await assert.rejects(node.connect(t, { servers, tls: { ca, servername: 'other.invalid' } }), { code: 'refused' })
  await assert.rejects(node.connect(t, { servers: `mqtt://${node.address}`, tls: { ca } }), /unencrypted/)
})

it('names the remedy at once if a bundle lacks the file of its thread', async (t) => {
  const copy = fs.mkdtempSync(path.join(os.tmpdir(), 'foxmq-'))
  t.after(() => fs.rmSync(copy, { recursive: true }))
  fs.cpSync(path.join(__dirname, '../src'), copy, { recursive: true })
  fs.rmSync(path.join(copy, 'thread.js'))

  const program = `require('.').connect('${node.address}').catch(({ code, message }) => console.log(code, message))`
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', program], { cwd: copy })
  assert.match(stdout, /^refused .*--external:foxmq/)
})

it('refuses a broker that would ignore its conditions', async (t) => {
  const proxy = await node.proxy(t)
  proxy.passes = (packet) => delete packet.properties.userProperties
  await assert.rejects(node.connect(t, { servers: proxy.address }), { code: 'unsupported' })
})

it('asks for the password again, and has its will sent, after a broken connection', async (t) => {
  const wills = await (await node.connect(t)).subscribe('will')
  const passwords = [node.login.password, 'stale']
  const password = async () => passwords.shift() ?? node.login.password
  const { proxy, client } = await node.connectByProxy(t, { password, will: { topic: 'will', payload: 'gone' } })

  proxy.cut()
  proxy.heal()
  await client.publish('will', 'back')
  assert.deepEqual(await texts(wills, 2), ['gone', 'back'])
  assert.deepEqual(passwords, [])
})

it('goes on after a refusal of its first login', async (t) => {
  const [refusing, dead] = [await node.proxy(t), await node.proxy(t)]
  refusing.passes = (connack) => Object.assign(connack, { reasonCode: 0x86 })
  dead.cut()

  assert.equal((await node.connect(t, { servers: [refusing.address, node.address] })).server, node.address)
  await assert.rejects(node.connect(t, { servers: [refusing.address, dead.address] }), { code: 'refused', reasonCode: 0x86 })
})

it('does not repeat a stale token on each of its connections', async (t) => {
  let token = node.login.password
  const password = t.mock.fn(() => token)
  const { proxy, client } = await node.connectByProxy(t, { password })
  await Promise.all(range(4).map(() => client.work('stale', (job) => client.reply(job, 'done'), { filter: 'stale' })))
  const links = [client, ...client.workers].map(({ link }) => link)
  const rounds = links.map((link) => t.mock.method(link.servers, 'choose').mock)

  // No link gives up waiting for a refusal.
  client.link.settings.sideLogins.patience = 60000
  for (const link of links) {
    const use = link.use.bind(link)
    link.use = (server) => use(server, 60000)
  }

  // The clock stands, so the first pause lasts.
  const now = performance.now()
  const clock = t.mock.method(performance, 'now', () => now)
  token = 'stale'
  proxy.cut()
  proxy.hangUp()
  proxy.heal()
  await until(() => rounds.every(({ calls }) => calls.length >= 3))
  assert.equal(password.mock.calls.filter(({ result }) => result === 'stale').length, 2) // its own connection, and one worker

  token = node.login.password
  clock.mock.restore()
  assert.equal((await (await node.connect(t)).request('stale', 'job', { timeout: 60000 })).text, 'done')
})

it('ends the pause when a stale password is replaced', async (t) => {
  let token = node.login.password
  const { proxy, client } = await node.connectByProxy(t, { password: () => token })
  const pause = t.mock.method(client.link.logins, 'pause').mock

  // The clock moves only to the end of the first pause, and to the middle of the second.
  let now = Math.ceil(performance.now())
  t.mock.method(performance, 'now', () => now)
  token = 'stale'
  proxy.cut()
  proxy.heal()
  for (const refusals of [1, 2]) {
    await until(() => pause.calls.length === refusals)
    now += 1000
  }

  token = node.login.password
  await until(() => client.server)
})

it('keeps its pauses for a password that is new each time', async (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const logins = new Logins()
  for (const password of ['first', 'second']) {
    logins.begin('server')({ reasonCode: 0x86 }, Buffer.from(password))
    now += 1000
  }

  await logins.lookForNewPassword('server', async () => Buffer.from('third'))
  assert.equal(await logins.enter('server'), undefined)
})

it('pauses once for refusals that overlap', async (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const logins = new Logins()
  for (const report of range(6).map(() => logins.begin('server'))) report({ reasonCode: 0x86 })

  now = 1000
  assert.ok(await logins.enter('server'))
})

it('leaves a node that hangs or has no quorum, also in the handshake', async (t) => {
  const faults = [() => false, ({ cmd }) => cmd !== 'unsuback']
  await Promise.all(faults.map(async (fault) => {
    const proxy = await node.proxy(t)
    const options = { servers: [proxy.address, node.address], keepAlive: 1000 }
    const early = await node.connect(t, options)
    proxy.passes = fault
    const late = await node.connect(t, options)
    await until(() => early.server === node.address && late.server === node.address)
  }))
})

it('gives its timeout to its calls', async (t) => {
  const client = await node.connect(t, { timeout: 70000 })
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const read = client.get('timeout')
  for (let second = 0; second < 80; second++) t.mock.timers.tick(1000)
  await assert.rejects(read, { code: 'timeout', message: /70000 ms/ })
  t.mock.timers.reset()
})

it('does not time out because other code has blocked for as long', async (t) => {
  const client = await node.connect(t)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const published = client.publish('timeout', 'x', { timeout: 30000 })
  t.mock.timers.tick(30000)
  t.mock.timers.reset()
  await published
})

it('ends when another process takes its ID', async (t) => {
  const first = await node.connect(t, { clientId: 'twin' })
  const subscription = await first.subscribe('twin')
  await node.connect(t, { clientId: 'twin' })

  assert.equal((await first.closed).code, 'taken-over')
  await assert.rejects(subscription.next(), { code: 'taken-over' })
  await assert.rejects(first.get('twin'), { code: 'taken-over' })
})

it('wakes all waiters at close, and lets the process exit', async () => {
  const program = `
    import { connect, FoxMQError } from 'foxmq'
    const client = await connect('${node.address}', ${JSON.stringify({ ...node.login, keepAlive: 60000 })})
    await client.publish('exit/value', 'x', { retain: true, expiry: 3600000 })
    await client.watch('exit/value')
    const waits = Promise.all([
      (await client.claim('exit')).lost.then((error) => error.code),
      (await client.subscribe('exit/quiet')).next().then((result) => result.done),
      (await client.work('exit', () => {}, { filter: 'exit/jobs' })).done,
      client.claim('exit').catch((error) => error instanceof FoxMQError && error.code),
      client.publish('exit/last', 'x').then(() => 'sent')
    ])
    await client.close({ timeout: Infinity })
    console.log((await waits).join())`
  const output = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { cwd: __dirname })
  assert.deepEqual(output, { stdout: 'claim-lost,true,,closed,sent\n', stderr: '' })
})

it('skips a node that may not serve its user', async (t) => {
  const proxy = await node.proxy(t)
  proxy.passes = (connack) => Object.assign(connack, { reasonCode: 0x87, properties: { userProperties: { 'foxmq-trust': 'nodes' } } })
  assert.equal((await node.connect(t, { servers: [proxy.address, node.address] })).server, node.address)
  await assert.rejects(node.connect(t, { servers: proxy.address }), { code: 'refused' })
})
