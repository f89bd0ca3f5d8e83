const assert = require('node:assert/strict')
const fs = require('node:fs')
const { it } = require('node:test')
const { collectWarnings, node, range, take, texts, until } = require('./kit')

const RETAIN = { retain: true }

async function changes (watch, count) {
  return (await take(watch, count)).map(({ type, topic }) => topic ? `${type} ${topic}` : type)
}

it('reads beside watches and subscriptions without disturbing them', async (t) => {
  const client = await node.connect(t)
  await client.publish('beside/a', 'first', RETAIN)
  const watch = await client.watch('beside/a')
  const subscriptions = await Promise.all(['beside/a', 'beside/a', 'beside/#'].map((filter) => client.subscribe(filter)))

  for (const text of range(20)) {
    const [{ version }, found, all] = await Promise.all([
      client.publish('beside/a', text, RETAIN), client.get('beside/a'), client.list('beside/#')
    ])
    assert.equal(found.version, version)
    assert.equal(all.get('beside/a').text, text)

    // The answer to this read comes late.
    const abort = new AbortController()
    setImmediate(() => abort.abort())
    await client.get('beside/a', { signal: abort.signal }).catch(() => {})
  }

  for (const subscription of subscriptions) assert.deepEqual(await texts(subscription, 21), ['first', ...range(20)])
  assert.deepEqual((await take(watch, 22)).map(({ message }) => message?.text), ['first', undefined, ...range(20)])
})

it('says after a reconnect what went away or may be missing, and repeats nothing', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const other = await node.connect(t, { clientId: 'leaver' })
  await other.publish('away/same', 'same', RETAIN)
  await other.own('away/owned', 'owned')

  const gaps = []
  const subscription = await client.subscribe('away/#', { onGap: (error) => gaps.push(error.code) })
  const watch = await client.watch('away/#')
  const presence = await client.watch('$foxmq/presence/leaver')
  assert.equal((await client.get('$foxmq/presence/leaver')).json().user, 'agent')
  await take(watch, 3)

  proxy.cut()
  await until(() => !watch.synced)
  await other.publish('away/new', 'new', RETAIN)
  await other.close()
  const witness = await node.connect(t)
  await until(async () => !await witness.get('away/owned'))
  proxy.heal()

  assert.deepEqual(await changes(watch, 3), ['delete away/owned', 'put away/new', 'synced'])
  assert.deepEqual((await take(presence, 4)).map(({ type }) => type), ['put', 'synced', 'delete', 'synced'])
  assert.deepEqual(await texts(subscription, 3), ['same', 'owned', 'new'])
  assert.deepEqual(gaps, ['gap'])
})

it('is not synced while its probe is overdue, unless ordered messages arrive', async (t) => {
  const { proxy, client } = await node.connectByProxy(t, { keepAlive: 5000 })
  const other = await node.connect(t)
  const watch = await client.watch('overdue')
  proxy.passes = ({ cmd }) => cmd !== 'unsuback'
  await until(() => !watch.synced)

  await until(async () => {
    if (!client.server) proxy.heal() // an overloaded machine has cost the connection
    await other.publish('overdue', 'x')
    return watch.synced
  })
})

it('drops an expired value from a watch', async (t) => {
  const client = await node.connect(t)
  const watch = await client.watch('expiring')
  await until(async () => {
    await client.publish('expiring', 'x', { retain: true, expiry: 1000 })
    return watch.values.size === 1
  })
  await until(() => watch.values.size === 0)
})

it('bounds what a slow reader leaves unread', async (t) => {
  const client = await node.connect(t)
  const gaps = []
  await client.subscribe('slow', { onGap: (error) => gaps.push(error.cause.code) })
  const watch = await client.watch('slow')
  await take(watch, 1)

  for (let i = 0; i < 66; i++) await client.publish('slow', Buffer.alloc(1 << 20), RETAIN)
  await client.publish('slow', 'last', RETAIN)
  await client.get('slow')
  await client.subscribe('after-slow') // follows those messages on the connection for subscriptions

  assert.deepEqual(gaps, ['overflow'])
  assert.deepEqual((await take(watch, 2)).map(({ type, message }) => message?.text ?? type), ['last', 'synced'])
})

it('yields every change of a watch that is read late', async (t) => {
  const client = await node.connect(t)
  const watch = await client.watch('passing/+')

  await client.publish('passing/stays', 'x', RETAIN)
  for (const name of range(3)) {
    await client.publish(`passing/${name}`, Buffer.alloc(500000), RETAIN)
    await client.publish(`passing/${name}`, '', RETAIN)
  }
  await client.get('passing/stays')

  const passed = range(3).flatMap((name) => [`put passing/${name}`, `delete passing/${name}`])
  assert.deepEqual(await changes(watch, 8), ['synced', 'put passing/stays', ...passed])
})

it('gets shared and direct messages', async (t) => {
  const client = await node.connect(t, { clientId: 'direct' })
  const [shared, direct] = [await client.subscribe('$share/group/shared'), await client.subscribe('$to/#')]
  await client.publish('shared', 'one')
  await client.publish('$to/direct/inbox', 'two')

  assert.deepEqual((await take(shared, 1))[0].sender, { user: 'agent', client: 'direct' })
  assert.deepEqual(await texts(direct, 1), ['two'])
})

it('gets unordered messages, also after a read of their topic', async (t) => {
  node.command('unordered', 'set', 'pose', `--admin-addr=${node.admin}`)
  const client = await node.connect(t)
  const streams = [await client.subscribe('pose'), await client.subscribe('pose', { session: false })]
  await client.get('pose')

  for (const poses of streams) {
    await until(async () => {
      await client.publish('pose', '3,4', { qos: 0 })
      return poses.next({ timeout: 100 }).then(({ value }) => !value.version, () => false)
    })
  }
})

it('keeps a stream after a timeout, and ends it at an abort', async (t) => {
  const client = await node.connect(t)
  const abort = new AbortController()
  const subscription = await client.subscribe('abort', { signal: abort.signal })
  await assert.rejects(subscription.next({ timeout: 1 }), { code: 'timeout' })
  await client.publish('abort', 'x')
  assert.deepEqual(await texts(subscription, 1), ['x'])

  const next = subscription.next()
  abort.abort()
  await assert.rejects(next, { code: 'aborted' })
})

it('lets a watch wait for its permission', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const other = await node.connect(t)
  const warnings = collectWarnings(t)
  for (const topic of ['slip/mode', 'slip/gone']) await other.publish(topic, 'old', RETAIN)
  const watches = [await other.watch('slip/#'), await client.watch('slip/#')]
  await other.subscribe('slip/#', { session: false }) // replaces the watch's subscription

  // One learns of the loss from a notice, and the other from a refusal on its next connection.
  const file = node.file('permissions.toml')
  const rules = fs.readFileSync(file, 'utf8')
  proxy.cut()
  fs.writeFileSync(file, rules.replace('topic = [', 'topic = [{ filter = "slip/#", allowed = ["publish"] },'))
  await until(() => warnings.length > 0)
  proxy.heal()
  await until(() => warnings.length > 1)
  await assert.rejects(other.watch('slip/#'), { code: 'refused' })
  await other.publish('slip/mode', 'new', RETAIN)
  await other.publish('slip/gone', '', RETAIN)
  assert.deepEqual(watches.map(({ synced }) => synced), [false, false])

  fs.writeFileSync(file, rules)
  for (const watch of watches) {
    assert.deepEqual((await changes(watch, 6)).slice(3), ['delete slip/gone', 'put slip/mode', 'synced'])
    await until(() => watch.synced)
  }
})
