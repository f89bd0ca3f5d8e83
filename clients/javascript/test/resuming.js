const assert = require('node:assert/strict')
const fs = require('node:fs')
const { it } = require('node:test')
const { momentOf } = require('../src/subscription')
const { node, range, texts, until } = require('./kit')

const administer = (...args) => node.command(...args, `--admin-addr=${node.admin}`)

it('gets each message once and in order through a reconnect', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const other = await node.connect(t)
  const publish = (numbers) => Promise.all([...numbers].map((n) => other.publish('kept/a', n, { retain: n % 2 === 0 })))
  const streams = await Promise.all(['kept/a', 'kept/a', 'kept/#'].map((filter) => client.subscribe(filter)))

  proxy.muteClients() // without their acknowledgements, the node sends these again
  await publish('012')
  for (const stream of streams) assert.deepEqual(await texts(stream, 3), [...'012'])

  proxy.cut()
  await publish('34567')
  proxy.heal()
  assert.deepEqual(await texts(await client.subscribe('kept/a'), 1), ['6'])
  await publish('89')
  for (const stream of streams) assert.deepEqual(await texts(stream, 7), [...'3456789'])
})

it('gets the retained values if its session is lost, and ends the session at close', async (t) => {
  const { proxy, client } = await node.connectByProxy(t, { clientId: 'loser' })
  const gaps = []
  const stream = await client.subscribe('lost/#', { onGap: (error) => gaps.push(error.code) })
  const session = () => /loser\/\S+/.exec(administer('session', 'list'))?.[0]

  proxy.cut()
  const other = await node.connect(t, { clientId: session() })
  await other.publish('lost/b', 'earlier', { retain: true })
  await other.publish('lost/a', 'later', { retain: true })
  await other.close()
  proxy.heal()
  assert.deepEqual(await texts(stream, 2), ['later', 'earlier'])
  assert.deepEqual(gaps, ['gap'])

  assert.ok(session())
  await client.close()
  await until(() => !session())
})

it('subscribes without a session if a permission or quota allows none, and says so', async (t) => {
  const errors = []
  const onError = (error) => errors.push(error.reasonCode)
  const [narrow, limited] = [await node.connect(t, { clientId: 'narrow', onError }), await node.connect(t, { onError })]
  const expect = async (client, topic) => {
    const stream = await client.subscribe(topic)
    await client.publish(topic, 'x')
    assert.deepEqual(await texts(stream, 1), ['x'])
  }

  await expect(narrow, 'private/narrow')
  administer('quota', 'set', 'agent', '--connections=1')
  t.after(() => administer('quota', 'set', 'agent', '--connections=none'))
  await expect(limited, 'limited/a')
  await expect(limited, 'limited/b')
  assert.deepEqual(errors, [0x87, 0x97, 0x97])
})

it('gets the topics of its own ID through a wide filter', async (t) => {
  for (const options of [{ clientId: 'wide' }, {}]) {
    const errors = []
    const client = await node.connect(t, { ...options, onError: (error) => errors.push(error.code) })
    const stream = await client.subscribe(`+/${client.clientId}`)
    await client.publish(`private/${client.clientId}`, 'own')
    await client.publish(`public/${client.clientId}`, 'end')
    assert.deepEqual(await texts(stream, 1), ['own'])
    assert.deepEqual(errors, ['refused'])
  }
})

it('ends a subscription that a later rule by ID narrows', async (t) => {
  const client = await node.connect(t)
  const [narrowed, other] = [await client.subscribe('narrowed/#'), await client.subscribe('unchanged')]
  const file = node.file('permissions.toml')
  const rules = '{ filter = "narrowed/%c", allowed = ["subscribe"] }, { filter = "narrowed/#", allowed = [] },'
  fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('topic = [', `topic = [${rules}`))

  await assert.rejects(narrowed.next({ timeout: 60000 }), { code: 'refused', message: /%u/ })
  await client.publish('unchanged', 'x')
  assert.deepEqual(await texts(other, 1), ['x'])
})

it('keeps a session on an older node only if the whole filter is permitted', async (t) => {
  const errors = []
  const client = await node.connect(t, { onError: (error) => errors.push(error.code) })
  await client.subscribe('older')
  client.session.link.connection.level = 8

  await client.subscribe('older/#')
  assert.deepEqual(errors, [])
  await client.subscribe('+/older/a')
  assert.deepEqual(errors, ['refused'])
})

it('tries the login of its session again, but not at once', async (t) => {
  const passwords = [node.login.password, 'wrong', node.login.password]
  const client = await node.connect(t, { clientId: 'retrier', password: () => passwords.pop() })
  await client.subscribe('retried/a')
  await client.subscribe('retried/b')
  assert.equal(passwords.length, 1)

  client.session.retryAt -= 10000
  await client.subscribe('retried/c')
  assert.match(administer('session', 'list'), /retrier\//)
})

it('goes on after a takeover of its session', async (t) => {
  const client = await node.connect(t, { clientId: 'taken' })
  const stream = await client.subscribe('taken')
  await (await node.connect(t, { clientId: client.session.link.clientId })).close()
  await client.publish('taken', 'x', { retain: true })
  assert.deepEqual(await texts(stream, 1), ['x'])
})

it('gets what a restored session has collected', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const stream = await client.subscribe('restored')
  administer('backup', 'saved')
  await client.subscribe('restored') // with another identifier than the backup has
  await Promise.all(range(60).map((text) => client.publish('restored', text)))
  await texts(stream, 60)

  proxy.cut()
  await node.restore('saved')
  const other = await node.connect(t)
  await other.publish('restored', 'plain')
  await other.publish('restored', 'retained', { retain: true })
  proxy.heal()

  await client.subscribe('restored')
  await other.publish('restored', 'end')
  for (const text of ['plain', 'retained', 'end']) assert.deepEqual(await texts(stream, 1), [text])
})

it('takes a message for newer by its time or by its position', () => {
  const at = (hour, index) => ({ index, number: 0, properties: { 'foxmq-time': `2030-01-01T${hour}:00:00Z` } })
  const newest = momentOf(at(15, 10))
  assert.ok(momentOf(at(16, 9), newest) > newest, 'after a restore')
  assert.ok(momentOf(at(14, 11), newest) > newest, 'after the time was set back')
  assert.ok(momentOf(at(14, 9), newest) < newest)
})

it('gets a new value without a session, if a restored cluster has passed the old position', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const stream = await client.subscribe('passed', { session: false })
  administer('backup', 'passed')
  await Promise.all(range(60).map((text) => client.publish('passed', text)))
  await texts(stream, 60)

  proxy.cut()
  await node.restore('passed')
  const other = await node.connect(t)
  await other.publish('passed', 'retained', { retain: true })
  await Promise.all(range(80).map((text) => other.publish('passing', text)))
  proxy.heal()

  await client.subscribe('passed', { session: false })
  await other.publish('passed', 'end')
  for (const text of ['retained', 'end']) assert.deepEqual(await texts(stream, 1), [text])
})
