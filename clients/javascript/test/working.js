const assert = require('node:assert/strict')
const fs = require('node:fs')
const { it } = require('node:test')
const { Deferred } = require('../src/waiting')
const { block, collectWarnings, node, range, until } = require('./kit')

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

/** Starts jobs that wait for a gate, and stops their worker. Resolves when the cluster has ordered that. */
async function beginStop (t, name, texts, proxy) {
  const client = await node.connect(t, { servers: proxy.address })
  const gate = new Deferred()
  const jobs = []
  const worker = await client.work(name, async (job) => {
    jobs.push(job)
    await gate.promise
    assert.notEqual(job.text, 'bad')
  }, { filter: name, concurrency: texts.length + 1 })
  for (const text of texts) await client.publish(name, text)
  await until(() => jobs.length === texts.length)

  const stopped = worker.stop()
  await worker.left
  return { worker, gate, jobs, stopped }
}

async function untilEmpty (name) {
  await until(() => {
    const { queues } = JSON.parse(node.command('queue', 'list', '--json', `--admin-addr=${node.admin}`))
    const queue = queues.find((each) => each.name === name)
    return queue.waiting + queue.in_flight === 0
  })
}

it('keeps the job of a stopping worker over a reconnect, and takes no other', async (t) => {
  const [proxy, other] = [await node.proxy(t), await node.connect(t)]
  const { worker, gate, jobs, stopped } = await beginStop(t, 'stopping', ['long'], proxy)
  proxy.cut()
  await until(() => !worker.link.connection)
  await other.publish('stopping', 'next')
  proxy.heal()
  await until(() => worker.link.connection)
  await worker.left

  const taken = []
  await other.work('stopping', (job) => taken.push(job.text))
  await until(() => taken.length > 0)
  assert.equal(jobs[0].returned.aborted, false)

  gate.resolve()
  await stopped
  await untilEmpty('stopping')
  assert.deepEqual(taken, ['next'])
})

it('reports the jobs of a stopping worker that end without a connection', async (t) => {
  const [proxy, other] = [await node.proxy(t), await node.connect(t)]
  const { worker, gate, stopped } = await beginStop(t, 'unreported', ['good', 'bad'], proxy)
  proxy.cut()
  await until(() => !worker.link.connection)
  gate.resolve()
  await until(() => worker.running.size === 0)
  proxy.heal()
  await stopped

  const taken = []
  await other.work('unreported', (job) => taken.push(`${job.text} ${job.attempt}`))
  await until(() => taken.length > 0)
  await untilEmpty('unreported')
  assert.deepEqual(taken, ['bad 2'])
})

it('warns when a stopping worker gives up its acknowledgements', async (t) => {
  const proxy = await node.proxy(t)
  const warnings = collectWarnings(t)
  const { worker, gate, stopped } = await beginStop(t, 'unconfirmed', ['long'], proxy)
  proxy.cut()
  await until(() => !worker.link.connection)
  gate.resolve()
  await until(() => worker.unconfirmed.size > 0)

  for (const key of worker.unconfirmed) worker.giveUp(key) // as its timer does
  await stopped
  assert.match(warnings.join(), /"unconfirmed" stops.*may run again/)
})

/** Starts a job that waits for a gate, and cuts its worker's connection. */
async function cutDuringJob (t, name, proxy, options) {
  const client = await node.connect(t, options)
  const gate = new Deferred()
  const worker = await client.work(name, () => gate.promise, { filter: name })
  await client.publish(name, 'long')
  await until(() => worker.running.size > 0)
  await client.get(name) // the handler has begun by then

  proxy.cut()
  await until(() => !worker.link.connection)
  return { worker, gate }
}

it('waits for no node if it is stopped in an outage', async (t) => {
  const proxy = await node.proxy(t)
  const warnings = collectWarnings(t)
  const { worker, gate } = await cutDuringJob(t, 'stopped-in-outage', proxy, { servers: proxy.address })
  await until(() => worker.link.failedAttempts > 0)

  const stopped = worker.stop()
  gate.resolve()
  await until(() => worker.running.size === 0)
  assert.match(warnings.join(), /"stopped-in-outage" stops.*may run again/)
  await stopped
})

it('reports the job of a worker that is stopped in a move', async (t) => {
  const proxy = await node.proxy(t)
  const move = new Deferred()
  const password = () => proxy.down ? move.promise : node.login.password
  const { worker, gate } = await cutDuringJob(t, 'stopped-in-move', proxy, { servers: [proxy.address, node.address], password })

  const stopped = worker.stop()
  gate.resolve()
  await until(() => worker.running.size === 0)
  move.resolve(node.login.password)
  await stopped
  await untilEmpty('stopped-in-move')
})

it('leaves the queue of a node that does not keep the jobs of a stopping worker', async (t) => {
  const proxy = await node.proxy(t)
  const answers = []
  proxy.passes = (packet) => {
    if (packet.cmd === 'suback') delete packet.properties
    if (packet.cmd === 'unsuback') answers.push(packet.granted[0])
    return true
  }

  const { gate, stopped } = await beginStop(t, 'older', ['long'], proxy)
  assert.equal(answers.at(-1), 0, 'it has unsubscribed from a filter that it had')
  gate.resolve()
  await stopped
})

it('warns of the settings that the caller has given in vain, and of a low prefetch', async (t) => {
  const client = await node.connect(t)
  const warnings = collectWarnings(t)
  await client.work('settled', () => {}, { filter: 'settled', concurrency: 2, settings: { prefetch: 2, 'max-attempts': 3 } })
  await client.work('settled', () => {}, { concurrency: 2 })
  assert.deepEqual(warnings, [])

  await client.work('settled', () => {}, { concurrency: 3, settings: { backoff: 60, 'max-attempts': 3 } })
  assert.match(warnings[0], /keeps its settings: backoff is off, not 60; change/)
  assert.match(warnings[1], /prefetch of 2, below the concurrency of 3/)
})

it('warns of dropped jobs at a limited rate', async (t) => {
  const client = await node.connect(t)
  const warnings = collectWarnings(t)
  await (await client.work('full', () => {}, { filter: 'full/#', settings: { 'max-messages': 1 } })).stop()
  await Promise.all(range(20).map((i) => client.publish(`full/${i}`, 'job')))

  assert.match(warnings[0], /dropped the job "full\/1" .*; 1 so far/)
  assert.ok(warnings.length < 10)
})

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
  await (await client.work('unstarted', () => {}, { filter: 'unstarted' })).stop()
  for (const text of range(2)) await client.publish('unstarted', text)

  const connected = []
  const worker = await client.work('unstarted', () => {
    const { vitals } = worker.link.connection
    if (connected.push(vitals.alive) > 1) return
    node.command('disconnect', 'unstarted', `--admin-addr=${node.admin}`)
    while (vitals.alive) block(10)
  }, { concurrency: 2, clientId: 'unstarted' })

  await until(() => connected.length >= 2)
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
