// The JavaScript agent of the scenarios. main.go describes the roles.
'use strict'

const fs = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
const foxmq = require('../../../clients/javascript')

const NAME = 'javascript'
const PAUSE = 700
let client
let stopped = false

const say = (...words) => fs.writeSync(1, [NAME, ...words].join(' ') + '\n')
const add = (values, topic, amount) => ({ [topic]: String(Number(values[topic]?.text ?? 0) + amount) })

async function pay () {
  const [mine, shop] = [`account/${NAME}`, 'account/shop']
  while (!stopped) {
    await client.transact([mine, shop], (values) => ({ ...add(values, mine, -1), ...add(values, shop, 1) }))
    const accounts = await client.list('account/+')
    say('paid', [...accounts.values()].reduce((sum, account) => sum + Number(account.text), 0))
    await sleep(PAUSE)
  }
}

async function tally () {
  while (!stopped) {
    await client.transact([`tally/${NAME}`], async (values) => {
      await sleep(PAUSE)
      return add(values, `tally/${NAME}`, 1)
    })
    say('tallied')
  }
}

async function bid (group = 'all') {
  for (let n = 1; !stopped; n++) {
    const task = `task/${group}/${n}`
    if (await client.first(task, NAME)) say('won', task)
    say('bid', task)
    await sleep(PAUSE)
  }
}

const win = () => bid(NAME)

async function count () {
  for (let n = 1; !stopped; n++) {
    await client.publish(`log/${NAME}`, String(n))
    say('sent', n)
    await sleep(PAUSE)
  }
}

async function listen () {
  for await (const message of await client.subscribe('log/+', { onGap: () => say('gap') })) {
    say('heard', message.topic, message.text)
  }
}

async function register () {
  const owned = await client.own(`agents/${NAME}`, 'starting')
  await owned.set('ready')
}

async function postpone () {
  for (;;) {
    await client.publish('alarm', NAME, { delay: 60000, timer: NAME })
    say('postponed')
    await sleep(PAUSE)
  }
}

async function follow (filter) {
  for await (const { type, topic, message } of await client.watch(filter)) {
    if (type === 'synced') continue
    say('sees', topic, type === 'put' ? message.text : '')
    say('got', (await client.get('agents/judge')).text)
  }
}

const watch = () => Promise.all(['agents/#', '$foxmq/holder/#', '$foxmq/presence/ghost'].map(follow))
const lead = () => hold('leader', 'leads', 'resigns')
const guard = () => hold(`post/${NAME}`, 'guards', 'pauses')

function hold (name, holds, stops) {
  return client.claim(name, async (claim) => {
    claim.signal.addEventListener('abort', () => say(stops))
    for (;;) {
      if (claim.held) say(holds, claim.token)
      await claim.publish(`orders/${name}`, String(claim.token))
      await sleep(PAUSE, null, { signal: claim.signal })
    }
  })
}

function work () {
  return client.work('jobs', async (job) => {
    const milliseconds = job.json()
    say('began', job.topic)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds) // blocks the event loop
    await client.publish(`results/${job.topic}`, NAME, { retain: true })
  })
}

function toil () {
  return client.work('long', async (job) => {
    say('toils', job.topic)
    while (!stopped) await sleep(PAUSE)
    if (job.returned.aborted) say('failed', job.topic, 'has returned')
  })
}

async function stop () {
  for await (const message of await client.subscribe('stop')) stopped = message.text !== ''
}

async function main () {
  const { SERVERS, PASSWORD, CA_FILE } = process.env
  const tls = { ca: fs.readFileSync(CA_FILE) }
  client = await foxmq.connect(SERVERS, { clientId: process.env.CLIENT_ID, username: NAME, password: PASSWORD, tls, timeout: 600000 })

  const roles = { pay, tally, bid, win, count, listen, register, watch, postpone, lead, guard, work, toil, stop }
  await Promise.all(['stop', ...process.argv.slice(2)].map(async (role) => {
    await roles[role]()
    say(`done-${role}`)
  }))
}

process.stdin.on('end', () => process.exit()).resume()
main().catch((error) => say('failed', error))
