const assert = require('node:assert/strict')
const { it } = require('node:test')
const { setTimeout: sleep } = require('node:timers/promises')
const { node, range, take, until } = require('./kit')

async function changes (watch, count) {
  return (await take(watch, count)).map(({ type, message }) => type === 'put' ? message.text : type)
}

it('ends a won bid with its release, or with its winner', async (t) => {
  const [alice, bob] = [await node.connect(t), await node.connect(t)]
  const watch = await bob.watch('bid/ends')

  const bid = await alice.ownFirst('bid/ends', 'alice')
  assert.equal(await bob.ownFirst('bid/ends', 'bob'), undefined)
  await bid.release()
  assert.equal((await bid.lost).code, 'closed')

  const again = await alice.ownFirst('bid/ends', 'again')
  await bid.release()
  await alice.close()
  assert.equal((await again.lost).code, 'closed')
  assert.deepEqual(await changes(watch, 5), ['synced', 'alice', 'delete', 'again', 'delete'])

  const replaced = await bob.ownFirst('bid/ends', 'bob')
  await bob.publish('bid/ends', 'done', { retain: true })
  await replaced.release()
  assert.equal((await bob.get('bid/ends')).text, 'done')
  await assert.rejects(bob.ownFirst('bid/ends', ''), TypeError)
})

it('bids again after a reconnect, and tells if another client has won', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const other = await node.connect(t)
  const watch = await other.watch('bid/again')

  proxy.loseAnswer().then(() => proxy.heal())
  const bid = await client.ownFirst('bid/again', 'me')
  assert.deepEqual(await changes(watch, 4), ['synced', 'me', 'delete', 'me'])

  proxy.cut()
  proxy.heal()
  assert.deepEqual(await changes(watch, 2), ['delete', 'me'])

  // This stands for a win that the cluster has not deleted yet.
  proxy.cut()
  await other.publish('bid/again', 'earlier', { retain: true, correlationData: (await other.get('bid/again')).correlationData })
  proxy.heal()
  await client.get('bid/again') // follows the new bid
  await other.publish('bid/again', '', { retain: true })
  assert.deepEqual(await changes(watch, 3), ['earlier', 'delete', 'me'])

  proxy.cut()
  proxy.hangUp()
  await until(() => other.first('bid/again', 'other'))
  proxy.heal()
  assert.equal((await bid.lost).code, 'conflict')
  assert.equal((await client.get('bid/again')).text, 'other')
})

it('repeats transactions on one topic in turns', async (t) => {
  const client = await node.connect(t)
  let attempts = 0

  await Promise.all(range(400).map(() => client.transact(['turns'], (old) => {
    attempts++
    return { turns: `${Number(old.turns?.text ?? 0) + 1}` }
  }, { timeout: Infinity })))
  assert.equal((await client.get('turns')).text, '400')
  assert.ok(attempts <= 1000, `${attempts} attempts`)
  await until(() => client.parts.turns.lines.size === 0)
})

it('lets a nested transaction pass the turn of its caller', async (t) => {
  const client = await node.connect(t)

  // The first attempt conflicts, so the second has a turn.
  function append (letter, inTurn) {
    let attempts = 0
    return client.transact(['nested'], async (old) => {
      attempts++
      if (attempts === 1) await client.publish('nested', old.nested?.text ?? '-', { retain: true })
      if (attempts === 2) await inTurn?.()
      return { nested: old.nested?.text + letter }
    }, { timeout: 60000 })
  }

  await append('a', () => append('b'))
  assert.equal((await client.get('nested')).text, '-ba')
})

it('takes no turns for a topic that is only read', async (t) => {
  const client = await node.connect(t)
  let attempts = 0

  await client.transact(['read', 'written'], async () => {
    if (++attempts === 1) await client.publish('read', 'changed', { retain: true })
    assert.equal(client.parts.turns.lines.size, 0)
    return { written: 'x' }
  })
  assert.equal(attempts, 2)
})

it('lets calls with nothing to write go on together', async (t) => {
  const client = await node.connect(t)
  let [running, most] = [0, 0]

  await Promise.all(range(50).map(() => client.transact(['absent'], async (old) => {
    if (!old.absent) return { absent: 'set' }
    running++
    most = Math.max(most, running)
    await sleep(100)
    running--
  }, { timeout: Infinity })))
  assert.ok(most > 1, 'one ran at a time')
})

it('releases a win whose caller has left, and places no bid that was released in an outage', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const watch = await (await node.connect(t)).watch('bid/left')

  await assert.rejects(client.ownFirst('bid/left', 'never', { signal: AbortSignal.abort() }), { code: 'aborted' })

  const leaving = new AbortController()
  const left = client.ownFirst('bid/left', 'left', { signal: leaving.signal })
  while (client.parts.publisher.inFlight === 0) await undefined // no answer is read meanwhile
  leaving.abort()
  await assert.rejects(left, { code: 'unknown' })

  const bid = await client.ownFirst('bid/left', 'released')
  assert.deepEqual(await changes(watch, 3), ['synced', 'left', 'delete'])
  proxy.cut()
  await until(() => !client.server)
  await bid.release()
  proxy.heal()
  await client.publish('bid/left', 'end', { retain: true })
  assert.deepEqual(await changes(watch, 3), ['released', 'delete', 'end'])
})
