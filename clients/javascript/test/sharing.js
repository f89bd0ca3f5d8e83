const assert = require('node:assert/strict')
const { it } = require('node:test')
const { node, collectWarnings, range, texts, until } = require('./kit')

/** The node sends a member this many unacknowledged messages. */
const WINDOW = 64
const BACKLOG = range(WINDOW + 10)

/** Resolves to a member that has read two messages of the backlog, and has received as many more as it can. */
async function memberWithBacklog (client, topic, options) {
  const member = await client.subscribe(`$share/group/${topic}`, options)
  await Promise.all(BACKLOG.map((text) => client.publish(topic, text)))
  assert.deepEqual(await texts(member, 2), range(2))
  await until(() => member.buffer.size === WINDOW)
  return member
}

for (const closed of ['subscription', 'client']) {
  it(`gives the group its unread messages back when the ${closed} is closed`, async (t) => {
    const client = await node.connect(t)
    const member = await memberWithBacklog(client, `unread/${closed}`)
    const heir = await (await node.connect(t)).subscribe(`$share/group/unread/${closed}`)

    await (closed === 'client' ? client : member).close()
    assert.deepEqual(await texts(heir, BACKLOG.length - 2), BACKLOG.slice(2))
    assert.equal((await member.next()).done, true)
  })
}

it('does not yield what another member gets while it is cut off', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const member = await memberWithBacklog(client, 'cut-off')
  const heir = await (await node.connect(t)).subscribe('$share/group/cut-off')

  proxy.cut()
  proxy.hangUp()
  assert.deepEqual(await texts(heir, BACKLOG.length - 2), BACKLOG.slice(2))
  await until(() => !member.link.connection)
  await assert.rejects(member.next({ timeout: 1 }), { code: 'timeout' })
})

it('keeps the backlog of the only member through a reconnect', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const gaps = []
  const member = await memberWithBacklog(client, 'only-member', { onGap: (gap) => gaps.push(gap) })

  proxy.cut()
  proxy.hangUp()
  proxy.heal()
  await until(() => gaps.length > 0)
  await client.publish('only-member', 'end')
  assert.deepEqual(await texts(member, BACKLOG.length - 1), [...BACKLOG.slice(2), 'end'])
})

it('holds up nothing else with an unread shared subscription', async (t) => {
  const client = await node.connect(t)
  await memberWithBacklog(client, 'never-read')
  const streams = [await client.subscribe('beside'), await client.subscribe('$share/group/beside')]

  await client.publish('beside', 'x', { retain: true })
  for (const stream of streams) assert.deepEqual(await texts(stream, 1), ['x'])
  assert.equal((await client.get('beside')).text, 'x')
})

it('warns if a group is permitted only to the client ID', async (t) => {
  const errors = []
  const client = await node.connect(t, { clientId: 'lone-member', onError: (error) => errors.push(error.message) })
  const member = await client.subscribe('$share/group/private/lone-member')

  await client.publish('private/lone-member', 'x')
  assert.deepEqual(await texts(member, 1), ['x'])
  assert.match(errors[0], /will lose unread messages/)
})

it('counts what a member without a session loses', async (t) => {
  const [client, warnings] = [await node.connect(t), collectWarnings(t)]
  const member = await client.subscribe('$share/group/sessionless', { session: false })
  await Promise.all(range(3).map((text) => client.publish('sessionless', text)))
  assert.deepEqual(await texts(member, 1), ['0'])
  await until(() => member.buffer.size === 2)

  await member.close()
  assert.match(warnings.join(), /unread messages are lost \(2\)/)
})

it('makes one refused login for many shared subscriptions at once', async (t) => {
  let logins = 0
  const client = await node.connect(t, { password: () => logins++ === 0 ? node.login.password : 'wrong' })

  await Promise.all(range(3).map((n) => client.subscribe(`$share/group/at-once/${n}`)))
  assert.equal(logins, 2)
})

it('yields a message once if its acknowledgement is lost', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const gaps = []
  const member = await client.subscribe('$share/group/lost-ack', { onGap: (gap) => gaps.push(gap) })
  await client.publish('lost-ack', 'first')
  await until(() => member.buffer.size === 1)

  proxy.cut()
  assert.deepEqual(await texts(member, 1), ['first'])
  proxy.hangUp()
  proxy.heal()
  await until(() => gaps.length > 0)
  await client.publish('lost-ack', 'second')
  assert.deepEqual(await texts(member, 1), ['second'])
})

it('first gives a successor what has waited for a dead member', async (t) => {
  const { proxy, client } = await node.connectByProxy(t)
  const dead = await client.subscribe('$share/group/successor')
  proxy.cut()
  proxy.hangUp()
  await until(() => !dead.member.link.connection)

  const restarted = await node.connect(t)
  for (const text of BACKLOG) await restarted.publish('successor', text)
  const successor = await restarted.subscribe('$share/group/successor')
  await restarted.publish('successor', 'end')
  assert.deepEqual(await texts(successor, BACKLOG.length + 1), [...BACKLOG, 'end'])
})

it('has the same IDs in a group after a restart', async (t) => {
  async function memberIds () {
    const client = await node.connect(t, { clientId: 'same-keys' })
    const members = [await client.subscribe('$share/group/same-keys'), await client.subscribe('$share/group/same-keys')]
    await client.close()
    return members.map(({ member }) => member.link.clientId)
  }

  const first = await memberIds()
  assert.equal(new Set(first).size, 2)
  assert.deepEqual(await memberIds(), first)
})

/** Returns the options for a new user with room for two connections. */
function atAQuota (username, errors) {
  const admin = `--admin-addr=${node.admin}`
  const password = node.command('user', 'add', '--cluster', username, '--generate-secret', admin).trim()
  node.command('user', 'permit', '--cluster', username, '--superuser', admin)
  node.command('quota', 'set', username, '--connections=2', admin)
  return { username, password, onError: (error) => errors.push(error) }
}

it('makes room for a worker at a quota, and loses nothing', async (t) => {
  const [errors, jobs, warnings] = [[], [], collectWarnings(t)]
  const client = await node.connect(t, atAQuota('room-for-work', errors))
  const member = await memberWithBacklog(client, 'room-for-work/orders')

  await client.work('room-for-work', (job) => { jobs.push(job.text) }, { filter: 'room-for-work/jobs' })
  await client.publish('room-for-work/jobs', 'job')
  await client.publish('room-for-work/orders', 'end')
  assert.deepEqual(await texts(member, BACKLOG.length - 1), [...BACKLOG.slice(2), 'end'])
  await until(() => jobs.length === 1)

  assert.match(warnings.join(), /has given up its session/)
  assert.deepEqual(errors, [])
})

it('makes no room for another program at a quota', async (t) => {
  const options = atAQuota('no-room', [])
  const [client, other] = [await node.connect(t, options), await node.connect(t)]
  const member = await client.subscribe('$share/group/no-room')
  await other.publish('no-room', 'unread')
  await assert.rejects(node.connect(t, { ...options, timeout: 300 }), { code: 'timeout' })

  const successor = await other.subscribe('$share/group/no-room')
  member.close()
  assert.deepEqual(await texts(successor, 1), ['unread'])
})

it('takes turns after two members have made room, while their reads wait', async (t) => {
  const errors = []
  collectWarnings(t)
  const options = atAQuota('two-make-room', errors)
  node.command('quota', 'set', 'two-make-room', '--connections=3', `--admin-addr=${node.admin}`)
  const client = await node.connect(t, options)
  const members = [await client.subscribe('$share/group/two-make-room'), await client.subscribe('$share/group/two-make-room')]
  const reads = members.map((member) => texts(member, 2))

  await client.work('two-make-room', () => {}, { filter: 'two-make-room/jobs' })
  assert.deepEqual(members.map(({ hasSession }) => hasSession), [true, false])
  await client.work('two-make-room', () => {}, { filter: 'two-make-room/jobs' })
  await until(() => client.feeds.byFilter.get('$share/group/two-make-room')?.active.size === 2)
  for (const text of range(4)) await client.publish('two-make-room', text)

  assert.deepEqual((await Promise.all(reads)).flat().sort(), range(4))
  assert.deepEqual(errors, [])
})

it('keeps a session if the refusal of a worker passes', async (t) => {
  const options = atAQuota('passing', [])
  node.command('quota', 'set', 'passing', '--connections=3', `--admin-addr=${node.admin}`)
  const [client, visitor] = [await node.connect(t, options), await node.connect(t, options)]
  const member = await client.subscribe('$share/group/passing')

  const began = performance.now()
  const working = client.work('passing', () => {}, { filter: 'passing/jobs', timeout: Infinity })
  await until(() => [...client.workers][0].link.hasLackedRoomFor(500))
  await visitor.close()
  await working
  assert.ok(member.hasSession || performance.now() - began >= 5000) // on a very slow machine, it was time to make room
})

it('goes on if a worker takes its place in an outage', async (t) => {
  collectWarnings(t)
  const client = await node.connect(t, atAQuota('outage', []))
  const member = await client.subscribe('$share/group/outage')
  const { link } = member.member
  const down = link.errorAtServer('disconnected', 'the node is down')

  link.dial = async () => down
  link.connection.disconnect(down, false, false)
  await link.socketsClosed()
  await client.publish('outage', 'waits')
  await client.work('outage', () => {}, { filter: 'outage/jobs' })
  delete link.dial

  assert.deepEqual(await texts(member, 1), ['waits'])
})

it('takes turns with a member that never had a session', async (t) => {
  collectWarnings(t)
  const client = await node.connect(t)
  const filter = '$share/group/mixed-turns'
  const members = [await client.subscribe(filter), await client.subscribe(filter, { session: false })]

  client.freeAPlace()
  await until(() => client.feeds.byFilter.get(filter)?.active.size === 2)
  for (const text of range(4)) await client.publish('mixed-turns', text)

  const got = await Promise.all(members.map((member) => texts(member, 2)))
  assert.deepEqual(got.flat().sort(), range(4))
})

it('ends a member that is moving with its client', async (t) => {
  collectWarnings(t)
  const client = await node.connect(t)
  const member = await client.subscribe('$share/group/moving')
  const read = member.next()

  client.freeAPlace()
  client.link.close(client.link.errorAtServer('closed', 'the client is closed'))
  assert.equal((await read).done, true)
})

it('leaves an inherited backlog if subscribe is aborted', async (t) => {
  const { proxy, client } = await node.connectByProxy(t, { clientId: 'inheriting' })
  const dead = await client.subscribe('$share/group/inheriting')
  proxy.cut()
  proxy.hangUp()
  await until(() => !dead.member.link.connection)

  const restarted = await node.connect(t, { clientId: 'inheriting' })
  await restarted.publish('inheriting', 'waits')
  const abort = new AbortController()
  const aborted = restarted.subscribe('$share/group/inheriting', { signal: abort.signal })
  const [member] = restarted.members.values()
  member.link.observers.add({ up: () => abort.abort() })
  await assert.rejects(aborted, { code: 'aborted' })
  await member.link.socketsClosed()

  assert.deepEqual(await texts(await restarted.subscribe('$share/group/inheriting'), 1), ['waits'])
})
