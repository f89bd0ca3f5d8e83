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
