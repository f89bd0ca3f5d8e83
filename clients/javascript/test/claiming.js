const assert = require('node:assert/strict')
const { it } = require('node:test')
const { node, until } = require('./kit')

/** Resolves when the client waits in line. */
function getInLine (client, name) {
  return new Promise((resolve) => {
    const granted = client.claim(name, { onWaiting: () => resolve({ granted }) })
  })
}

it('signals the loss of a claim, and resumes it ahead of the line', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const terms = []
  const led = client.claim('resumed', async (claim) => {
    terms.push(claim)
    if (terms.length === 1) await claim.lost
    await claim.publish('resumed', 'x')
    return 'done'
  })
  await until(() => terms.length === 1)
  const rival = await getInLine(await node.connect(t), 'resumed')

  proxy.cut()
  await terms[0].lost
  assert.equal(terms[0].held, false)
  proxy.heal()

  assert.equal(await led, 'done')
  assert.ok(terms[0].token < terms[1].token && terms[1].token < (await rival.granted).token)
})

it('fences a write that was under way when the claim ended', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const claim = await client.claim('fenced')
  const rival = await getInLine(await node.connect(t), 'fenced')

  const write = claim.publish('fenced', 'stale', { retain: true })
  proxy.cut()
  proxy.heal()
  await assert.rejects(write, { code: 'claim-lost' })
  assert.equal(await client.get('fenced'), undefined)

  await claim.release()
  await until(async () => await client.get('$foxmq/holder/fenced')) // gives up long before the lease ends
  await rival.granted
})

it('leaves the line at a timeout, and lets its own callers take turns', async (t) => {
  const [client, quitter] = [await node.connect(t), await node.connect(t)]
  const first = await client.claim('turns')
  await assert.rejects(quitter.claim('turns', { timeout: 50 }), { code: 'timeout' })

  const second = client.claim('turns', { timeout: 60000 })
  await first.release()
  assert.ok((await second).token > first.token)
})

it('releases a claim whose function fails or is aborted', async (t) => {
  const client = await node.connect(t)
  await assert.rejects(client.claim('failing', () => { throw new Error('broken') }), /broken/)
  assert.equal(await client.get('$foxmq/holder/failing'), undefined)

  const abort = new AbortController()
  await assert.rejects(client.claim('failing', async (claim) => {
    abort.abort()
    await claim.lost
  }, { signal: abort.signal }), { code: 'aborted' })
  assert.equal(await client.get('$foxmq/holder/failing'), undefined)
})
