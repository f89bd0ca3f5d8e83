const assert = require('node:assert/strict')
const { it } = require('node:test')
const { OnceIds } = require('../src/once')
const { node, range, take, texts, until } = require('./kit')

it('publishes once and in order when answers are lost', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const seen = await (await node.connect(t)).subscribe('order')

  proxy.loseAnswer().then(() => proxy.heal())
  await Promise.all(range(200).map((text) => client.publish('order', text)))
  await client.publish('order', 'end', { qos: 0 })
  assert.deepEqual(await texts(seen, 201), [...range(200), 'end'])
})

it('has a bounded window of writes under way, and loses none of the others', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const seen = await (await node.connect(t)).subscribe('window')
  const window = Math.min(client.link.connection.receiveMaximum, 1024)
  const sent = range(window + 100)

  proxy.passes = ({ cmd }) => cmd !== 'puback'
  const published = Promise.all(sent.map((text) => client.publish('window', text, { timeout: Infinity })))
  assert.deepEqual(await texts(seen, window), sent.slice(0, window))
  await client.get('window') // follows all that was sent
  await (await node.connect(t)).publish('window', 'full')
  assert.deepEqual(await texts(seen, 1), ['full'])

  proxy.cut()
  proxy.heal()
  await published
  assert.deepEqual(await texts(seen, 100), sent.slice(window))
})

it('changes a value that is too large for an atomic publish', async (t) => {
  const client = await node.connect(t)
  await client.publish('large', 'x'.repeat(900000), { retain: true })
  await Promise.all(range(2).map(() => client.transact(['large'], (old) => ({ large: `${old.large.text}y` }))))
  assert.equal((await client.get('large')).text.slice(899999), 'xyy')
})

it('keeps empty and repeated properties, whatever their names', async (t) => {
  const client = await node.connect(t)
  const seen = await client.subscribe('properties')
  const values = ['', 'a', ['', 'b'], ['', ''], ['a', '', 'a'], ['', '', 'c', '']]
  const names = ['', '0', 'length', '__proto__', 'constructor', 'toString', 'hasOwnProperty']

  await Promise.all(values.map((value) => {
    const properties = Object.fromEntries(names.map((name) => [name, value]))
    return client.publish('properties', '', { properties })
  }))
  for (const [i, message] of (await take(seen, values.length)).entries()) {
    const own = new Map(Object.entries(message.properties))
    assert.deepEqual(names.map((name) => own.get(name)), names.map(() => values[i]))
  }
  await assert.rejects(client.publish('properties', '', { properties: new Map([['a', 'b']]) }), TypeError)
  await client.publish('properties', '', { properties: false }) // from `condition && { … }`
})

it('knows the outcome of a bid and a transaction whose answers were lost', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  proxy.loseAnswer().then(() => proxy.heal())
  assert.equal(await client.first('bid', 'a'), true)
  assert.equal(await client.first('bid', 'a'), false)

  proxy.loseAnswer().then(() => proxy.heal())
  await client.transact(['bid'], ({ bid }) => ({ bid: `${bid.text}b` }))
  assert.equal((await client.get('bid')).text, 'ab')

  await client.transact(['bid'], () => ({ bid: null }))
  assert.equal(await client.get('bid'), undefined)
})

it('tells an unknown outcome from a message that was not sent', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const abort = new AbortController()
  proxy.loseAnswer().then(() => abort.abort())
  await assert.rejects(client.publish('unknown', 'x', { signal: abort.signal }), { code: 'unknown' })

  await until(() => !client.server)
  await assert.rejects(client.first('unsent', 'x', { timeout: 10 }), { code: 'timeout', server: proxy.address })
  proxy.heal()
  assert.equal(await client.get('unsent'), undefined)
})

it('sends nothing again once the cluster may have forgotten its ID', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  proxy.loseAnswer().then(() => {
    const later = Date.now() + 120000
    t.mock.method(Date, 'now', () => later)
    proxy.heal()
  })
  await assert.rejects(client.first('forgotten', 'x'), { code: 'unknown' })
})

it('does without IDs, and keeps the order, if the cluster has no room for them', async (t) => {
  const client = await node.connect(t)
  const seen = await client.subscribe('no-room')
  await client.publish('no-room', 'begin')
  node.command('quota', 'set', 'agent', '--once-ids=1', `--admin-addr=${node.admin}`)
  t.after(() => node.command('quota', 'remove', 'agent', `--admin-addr=${node.admin}`))

  await assert.rejects(client.publish('no-room', 'x', { once: 'my own' }), { code: 'refused', reasonCode: 0x97 })
  const results = await Promise.all(range(200).map((text) => client.publish('no-room', text)))
  assert.ok(results.every(({ version }) => version))
  await client.transact(['no-room'], () => ({ 'no-room': 'end' }))
  assert.deepEqual(await texts(seen, 202), ['begin', ...range(200), 'end'])
})

it('bids without an ID if there is no room for it, although a later message has taken effect', async (t) => {
  const client = await node.connect(t)
  await client.publish('no-room-to-bid', 'takes an ID')
  node.command('quota', 'set', 'agent', '--once-ids=1', `--admin-addr=${node.admin}`)
  t.after(() => node.command('quota', 'remove', 'agent', `--admin-addr=${node.admin}`))

  client.parts.publisher.ids.pause()
  const [won] = await Promise.all([client.first('no-room-to-bid', 'bid'), client.publish('no-room-to-bid', 'later')])
  assert.equal(won, true)
})

it('publishes once and in order if the room for IDs ends before the second attempt', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const seen = await (await node.connect(t)).subscribe('resent')
  proxy.passes = () => false
  const arrived = client.publish('resent', 'arrived')
  assert.deepEqual(await texts(seen, 1), ['arrived'])

  proxy.muteClients()
  const lost = range(3).map((text) => client.publish('resent', text))
  node.command('quota', 'set', 'agent', '--once-ids=1', `--admin-addr=${node.admin}`)
  t.after(() => node.command('quota', 'remove', 'agent', `--admin-addr=${node.admin}`))

  proxy.cut()
  proxy.heal()
  await Promise.all([arrived, ...lost])
  await client.publish('resent', 'end')
  assert.deepEqual(await texts(seen, 4), [...range(3), 'end'])
})

/** Loses the answers to a message that is refused, and to a later one that makes its condition hold. */
async function publishRefusedAndDeletion (t, topic, prepareDeletion = () => {}, signal = undefined) {
  const { proxy, client } = await node.connectByProxy(t)
  const seen = await (await node.connect(t)).subscribe(topic)
  await client.publish(topic, 'old', { retain: true })

  proxy.passes = () => false
  const published = client.publish(topic, 'overtaken', { retain: true, if: 'absent' })
  const refused = assert.rejects(published, { code: 'refused', message: /later message/ })
  prepareDeletion(client)
  const deletion = client.publish(topic, '', { retain: true, signal })
  assert.deepEqual(await texts(seen, 2), ['old', ''])
  return { proxy, client, seen, refused, deletion }
}

it('does not repeat a message whose refusal was lost after a later one', async (t) => {
  const { proxy, client, seen, refused, deletion } = await publishRefusedAndDeletion(t, 'overtaken')
  proxy.muteClients()
  const lost = range(2).map((text) => client.publish('overtaken', text))
  proxy.cut()
  proxy.heal()

  // The next connection ends too, after the answer to its first probe.
  proxy.passes = ({ cmd }) => {
    if (cmd === 'puback') proxy.loseAnswer().then(() => proxy.heal())
    return true
  }
  await Promise.all([refused, ...lost])
  assert.ok((await deletion).version)
  assert.deepEqual(await texts(seen, 2), range(2))
})

it('does not repeat a message after a later one whose outcome is unknown', async (t) => {
  const withoutIds = (client) => client.parts.publisher.ids.pause()
  const { proxy, client, refused, deletion } = await publishRefusedAndDeletion(t, 'perhaps-overtaken', withoutIds)
  proxy.cut()
  proxy.heal()

  await Promise.all([refused, assert.rejects(deletion, { code: 'unknown' })])
  assert.equal(await client.get('perhaps-overtaken'), undefined)
})

for (const hasId of [true, false]) {
  it(`does not repeat a message after a later one that was given up ${hasId ? 'with' : 'without'} an ID`, async (t) => {
    const [topic, abort] = [`given-up/${hasId}`, new AbortController()]
    const prepare = (client) => hasId || client.parts.publisher.ids.pause()
    const { proxy, client, refused, deletion } = await publishRefusedAndDeletion(t, topic, prepare, abort.signal)
    abort.abort()
    await assert.rejects(deletion, { code: 'unknown' })
    proxy.cut()
    proxy.heal()

    await refused
    assert.equal(await client.get(topic), undefined)
  })
}

for (const moment of ['before', 'after']) {
  it(`fails no message for a later one without effect that is given up ${moment} the cut`, async (t) => {
    const { proxy, client } = await node.connectByProxy(t)
    const [topic, abort] = [`given-up/${moment}`, new AbortController()]
    proxy.muteClients()
    const lost = client.publish(topic, 'lost', { retain: true })
    const later = client.publish(topic, 'later', { retain: true, signal: abort.signal })

    if (moment === 'after') {
      proxy.cut()
      await until(() => !client.server)
    }
    abort.abort()
    await assert.rejects(later, { code: 'unknown' })
    proxy.cut()
    proxy.heal()

    await lost
    assert.equal((await client.get(topic)).text, 'lost')
  })
}

for (const condition of ['absent', 'absent contested', 'claim 1 leader']) {
  it(`reports the conflict of "${condition}", although a later message has taken effect`, async (t) => {
    const { proxy, client } = await node.connectByProxy(t)
    const other = await node.connect(t)
    await other.publish('contested', 'theirs', { retain: true })

    proxy.passes = () => false
    const conflict = assert.rejects(client.publish('contested', 'mine', { retain: true, if: condition }), { code: 'conflict', condition })
    const later = client.publish(`after/${condition}`, 'x', { retain: true })
    await until(() => other.get(`after/${condition}`))
    proxy.cut()
    proxy.heal()

    // The first answer that names the conflict is lost too.
    proxy.passes = ({ properties }) => {
      if (!properties?.userProperties?.['foxmq-failed']) return true
      proxy.cut()
      proxy.heal()
      return false
    }
    await Promise.all([conflict, later])
  })
}

it('fails no message with an ID for a later one beyond the rate of IDs', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  proxy.muteClients()
  const withId = client.publish('beyond-rate', 'with an ID')
  client.parts.publisher.ids.pause()
  const without = client.publish('beyond-rate', 'without')
  proxy.cut()
  proxy.heal()
  await Promise.all([withId, without])
})

it('takes IDs up again in runs', (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const ids = new OnceIds()
  const message = { qos: 1, userProperties: {} }
  ids.spare = 0
  assert.equal(ids.draw(message), undefined)

  now += 999
  assert.equal(ids.draw(message), undefined)
  now += 1
  assert.ok(range(4000).every(() => ids.draw(message)))
})

it('tells a bid that it has lost, although a later message has taken effect', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const other = await node.connect(t)
  await other.first('lost-bid', 'theirs')

  proxy.passes = () => false
  const results = Promise.all([client.first('lost-bid', 'mine'), client.publish('after-bid', 'x', { retain: true })])
  await until(() => other.get('after-bid'))
  proxy.cut()
  proxy.heal()
  assert.equal((await results)[0], false)
})

it('keeps IDs for conditional messages when it publishes fast', (t) => {
  let now = 0
  performance.now = () => now // a mock would record each call
  t.after(() => delete performance.now)
  const ids = new OnceIds()
  const message = { qos: 1, userProperties: {} }
  const granted = (count) => range(count).filter(() => ids.draw(message)).length

  assert.match(new OnceIds().draw(message), /^foxmq\?/)
  assert.equal(granted(100001), 100000)
  assert.doesNotMatch(ids.draw({ ...message, conditional: true }), /^foxmq/)
  now += 1000
  assert.equal(granted(5001), 5000)
})

it('delays a message, and ends a value', async (t) => {
  const client = await node.connect(t)
  const seen = await client.subscribe('timed')
  await client.publish('timed', 'replaced', { delay: 3600000, timer: 'timed' })
  await client.publish('timed', 'due', { delay: 1, timer: 'timed' })
  assert.deepEqual(await texts(seen, 1), ['due'])

  assert.equal(await client.first('timed', 'brief', { until: 1 }), true)
  assert.deepEqual(await texts(seen, 2), ['brief', ''])
})

it('bounds the pending messages', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  proxy.cut()
  await until(() => !client.server)

  const payload = Buffer.alloc(1 << 20)
  const results = await Promise.allSettled(range(256).map(() => client.publish('pending', payload, { timeout: 0 })))
  assert.deepEqual(results.slice(-2).map(({ reason }) => reason.code), ['timeout', 'overflow'])
  proxy.heal()
  await client.publish('pending', payload)
})

it('takes names that objects or the cluster have too', async (t) => {
  const client = await node.connect(t)
  for (const name of ['__proto__', 'constructor', 'foxmq-number']) {
    await client.transact([name], (old) => ({ [name]: `${old[name]}` }))
    assert.equal((await client.get(name)).text, 'undefined')

    const { version } = await client.publish(name, 'x', { retain: true, properties: { [name]: '7' } })
    assert.equal((await client.get(name)).version, version)
  }
})

it('calls a release without an answer unknown', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const handles = [await client.own('unanswered', 'x'), await client.claim('unanswered')]
  proxy.passes = () => false
  for (const handle of handles) await assert.rejects(handle.release({ timeout: 1 }), { code: 'unknown' })
})

it('fails only the call that has a bad argument', async (t) => {
  const client = await node.connect(t)
  const claim = await client.claim('unharmed')

  for (const topic of ['', 'a/#', 'a\0', '\ud800', 7]) await assert.rejects(client.publish(topic, 'x'), TypeError)
  for (const filter of ['a#', '#/a', '+a', '$queue/q']) await assert.rejects(client.subscribe(filter), TypeError)
  for (const options of [{ iff: 'absent' }, { if: undefined }, { qos: 0, delay: 1 }, { properties: { a: 1 } }, { responseTopic: '#' }]) {
    await assert.rejects(client.publish('a', 'x', options), TypeError)
  }
  await assert.rejects(client.publish('a', { not: 'bytes' }), /TypeError.*JSON.stringify/)
  for (const binary of [new ArrayBuffer(1), new Blob(['x']), new DataView(new ArrayBuffer(1)), new Float32Array(1)]) {
    await assert.rejects(client.publish('a', binary), /TypeError.*use new Uint8Array/)
  }
  await assert.rejects(client.transact(['a'], () => new Map([['a', 'x']])), TypeError)
  await assert.rejects(client.transact(['a'], (values) => { values.a = 'x' }), TypeError)
  await assert.rejects(client.transact(range(17), () => {}), RangeError)

  for (const topic of ['secret/a', '$SYS/a', '$to/nobody', '$foxmq/snapshot', 'a/'.repeat(20)]) {
    await assert.rejects(client.publish(topic, 'x'), { code: 'refused' })
  }
  await assert.rejects(client.publish('a', Buffer.alloc(3 << 20)), { code: 'refused', message: /max-packet-size/ })
  await assert.rejects(client.subscribe('$share/a'))
  await assert.rejects(client.get('secret/a'), { code: 'refused', reasonCode: 0x87 })
  await claim.publish('a', 'x')
})

it('shows concurrent transactions only consistent values', async (t) => {
  const clients = [await node.connect(t), await node.connect(t)]
  await Promise.all(range(30).map((i) => clients[i % 2].transact(['from', 'to'], (values) => {
    const [from, to] = [values.from?.json() ?? 0, values.to?.json() ?? 0]
    assert.equal(from + to, 0)
    return { from: `${from - 1}`, to: `${to + 1}` }
  }, { timeout: Infinity })))
  assert.equal((await clients[0].get('to')).text, '30')
})

it('writes the latest owned value again, and releases only its own', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const other = await node.connect(t)
  const [kept, replaced] = [await client.own('own/kept', 'old'), await client.own('own/replaced', 'mine')]
  await kept.set('new')
  await assert.rejects(kept.set(Buffer.alloc(3 << 20)), { code: 'refused' })

  proxy.cut()
  proxy.heal()
  assert.equal((await client.get('own/kept')).text, 'new')

  await other.publish('own/replaced', 'theirs', { retain: true })
  await Promise.all([kept.release(), replaced.release()])
  assert.deepEqual([...(await other.list('own/#')).keys()], ['own/replaced'])
})

it('pings between the messages of a backlog', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  let answers = 0
  proxy.passes = ({ cmd }) => {
    if (cmd === 'pingresp') answers++
    return true
  }

  await Promise.all(range(10).map(() => client.publish('backlog', 'x'.repeat(10000), { qos: 0 })))
  await until(() => answers >= 10)
})

it('names the keep alive if an upload has outlasted it', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const [socket] = proxy.clients
  let bytes = 0
  proxy.down = true
  proxy.muteClients()
  socket.on('data', (data) => { bytes += data.length }).resume()

  const stop = new AbortController()
  const published = client.publish('picture', 'x'.repeat(100000), { signal: stop.signal })
  await until(() => bytes > 100000)

  const reconnected = new Promise((resolve) => proxy.server.once('connection', resolve))
  socket.write(Buffer.from([0xE0, 1, 0x8D])) // DISCONNECT for the keep alive
  await reconnected
  stop.abort()
  await assert.rejects(published, { code: 'unknown', message: /raise keepAlive/ })
})
