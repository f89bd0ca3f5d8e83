const assert = require('node:assert/strict')
const fs = require('node:fs')
const { it } = require('node:test')
const { Deferred } = require('../src/waiting')
const { block, node, range, until } = require('./kit')

it('keeps its connections and claims while a handler blocks the event loop', async (t) => {
  // An overloaded machine may stall the node for longer than a short keep alive, so longer ones get a try too.
  for (const keepAlive of [1000, 4000, 16000]) {
    const name = `blocking-${keepAlive}`
    const client = await node.connect(t, { keepAlive })
    const claim = await client.claim(name)
    const attempts = []
    await client.work(name, (job) => {
      if (job.text === 'long') block(2.5 * keepAlive)
      attempts.push(`${job.text} ${job.attempt}`)
    }, { filter: name })

    for (const text of ['long', 'next']) await client.publish(name, text, { timeout: Infinity })
    await until(() => attempts.length >= 2)
    if (claim.held && attempts.join() === 'long 1,next 1') return
  }
  assert.fail('blocking has cost the claim or repeated the job')
})

it('reports a lost permission, and works again with it', async (t) => {
  const client = await node.connect(t, { onError: () => {} })
  const worker = await client.work('withdrawn', () => {}, { filter: 'withdrawn' })
  const messages = await client.subscribe('withdrawn')

  const file = node.file('permissions.toml')
  const rules = fs.readFileSync(file, 'utf8')
  fs.writeFileSync(file, rules.replace('topic = [', 'topic = [{ filter = "withdrawn", allowed = ["publish"] },'))
  await assert.rejects(worker.done, { code: 'refused' })
  await assert.rejects(messages.next(), { code: 'refused' })

  await client.publish('withdrawn', 'later')
  fs.writeFileSync(file, rules)
  const started = new Deferred()
  await until(() => client.work('withdrawn', (job) => started.resolve(job.text)).catch(() => false))
  assert.equal(await started.promise, 'later')
})

it('waits for a queue that is missing after a reconnect', async (t) => {
  const name = 'join-only'
  const administer = (...args) => node.command(...args, `--admin-addr=${node.admin}`)
  const errors = []
  const client = await node.connect(t, { onError: (error) => errors.push(error.message) })
  await assert.rejects(client.work(name, () => {}), { code: 'refused' })
  administer('queue', 'set', name, name)

  for (const filter of [undefined, name]) {
    const started = new Deferred()
    const worker = await client.work(name, (job) => started.resolve(job.text), { filter, clientId: name })
    errors.length = 0
    administer('queue', 'remove', name)
    administer('disconnect', name)
    await until(() => errors.join().includes('waits for its queue'))

    administer('queue', 'set', name, name)
    await client.publish(name, 'later')
    assert.equal(await started.promise, 'later')
    await worker.stop()
  }
})

it('retries a failed job until it is a dead letter', async (t) => {
  const errors = []
  const client = await node.connect(t, { onError: (error) => errors.push(error.cause.message) })
  await client.work('failing', (job) => { throw new Error(`try ${job.attempt}`) }, {
    filter: 'failing', settings: { 'max-attempts': 2 }
  })
  const dead = new Deferred()
  await client.work('failing.dead', dead.resolve)

  await client.publish('failing', 'bad')
  assert.equal((await dead.promise).text, 'bad')
  assert.deepEqual(errors, ['try 1', 'try 2'])
  await assert.rejects(client.work('missing', () => {}), { code: 'refused' })
})

it('takes no more jobs than it runs, and finishes those before it stops', async (t) => {
  const client = await node.connect(t)
  const gate = new Deferred()
  const done = []
  const slow = await client.work('fair', async (job) => {
    await gate.promise
    done.push(job.text)
  }, { filter: 'fair', concurrency: 2 })
  for (const text of range(6)) await client.publish('fair', text)

  await client.work('fair', (job) => done.push(job.text))
  await until(() => done.length === 4)
  const stopped = slow.stop()
  gate.resolve()
  await stopped

  await client.publish('fair', 'end')
  await until(() => done.includes('end'))
  assert.deepEqual(done, ['2', '3', '4', '5', '0', '1', 'end'])
})

for (const ends of ['offline', 'online']) {
  it(`does not repeat a job that outlasts its connection and ends ${ends}`, async (t) => {
    const { proxy, client } = await node.connectByProxy(t)
    const gate = new Deferred()
    const started = []
    let returned
    const worker = await client.work(ends, (job) => {
      started.push(job.text)
      if (job.text === 'long') returned = job.returned
      return gate.promise
    }, { filter: ends })
    for (const text of ['long', 'next']) await client.publish(ends, text)
    await until(() => started.length === 1)

    assert.equal(returned.aborted, false)
    proxy.cut()
    await until(() => !worker.link.connection)
    if (ends === 'offline') gate.resolve()
    proxy.heal()
    proxy.passes = ({ topic }) => {
      if (topic === ends) setTimeout(gate.resolve, 100)
      return true
    }
    await until(() => started.includes('next'))
    assert.deepEqual(started, ['long', 'next'])
    assert.equal(returned.aborted, false)
  })
}

it('tells a handler that another worker has its job', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const other = await node.connect(t)
  const jobs = []
  await client.work('lost', (job) => {
    jobs.push(job)
    return until(() => job.returned.aborted)
  }, { filter: 'lost' })
  await other.publish('lost', 'job')
  await until(() => jobs.length === 1)
  await other.work('lost', (job) => jobs.push(job))

  proxy.cut()
  proxy.hangUp()
  await until(() => jobs.length === 2)
  proxy.heal()
  await until(() => jobs[0].returned.aborted)
})

it('does not start a job that has returned while another handler blocked', async (t) => {
  const client = await node.connect(t)
  await (await client.work('stale', () => {}, { filter: 'stale' })).stop()
  for (const text of range(2)) await client.publish('stale', text)

  const connected = []
  const worker = await client.work('stale', () => {
    const { vitals } = worker.link.connection
    if (connected.push(vitals.alive) > 1) return
    node.command('disconnect', 'stale', `--admin-addr=${node.admin}`)
    while (vitals.alive) block(10)
  }, { concurrency: 2, clientId: 'stale' })

  await until(() => connected.length === 2)
  assert.deepEqual(connected, [true, true])
})

it('can be closed by a handler, whose job still counts', async (t) => {
  const [client, other] = [await node.connect(t), await node.connect(t)]
  await client.work('closing', () => client.close({ timeout: Infinity }), { filter: 'closing' })
  for (const text of ['first', 'second']) await other.publish('closing', text)
  await client.closed

  const next = new Deferred()
  await other.work('closing', next.resolve)
  const { text, attempt } = await next.promise
  assert.deepEqual([text, attempt], ['second', 1])
})

it('names the remedy if the login allows no ID for a worker', async (t) => {
  const passwords = [node.login.password]
  const client = await node.connect(t, { clientId: 'bound', password: () => passwords.pop() ?? 'wrong' })
  await assert.rejects(client.work('bound', () => {}), { code: 'refused', message: /bound\/work-1: allow that/ })
})
