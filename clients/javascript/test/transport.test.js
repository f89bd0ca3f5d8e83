// A transport whose thread pauses, as that of a tab does. The test plays the clock and the node.
const assert = require('node:assert/strict')
const os = require('node:os')
const { it } = require('node:test')
const mqtt = require('mqtt-packet')
const { Claim } = require('../src/claim')
const { Transport } = require('../src/transport')
const { Vitals } = require('../src/vitals')

const PINGREQ = 0xC0
const MESSAGE = { cmd: 'publish', topic: 'a', payload: 'x' }
const HOUR = 3600000

let wallOffset = 0

/** Its connection lives for 15 s after each sign of life. */
function connected (t, { mayLag } = {}) {
  wallOffset += HOUR
  let time = 1000000
  let slept = 0
  t.mock.method(process.hrtime, 'bigint', () => BigInt(time) * 1000000n)
  t.mock.method(os, 'uptime', () => (time + slept) / 1000)
  t.mock.method(Date, 'now', () => wallOffset + time + slept)
  t.mock.timers.enable({ apis: ['setTimeout'] })

  const vitals = new Vitals()
  const dial = { memory: vitals.memory, connect: [], keepAlive: 10000, patience: 3000 }
  let events
  let pings = 0
  const transport = new Transport(dial, { receive () {} }, (_, given) => {
    events = given
    return { mayLag, write ([first]) { if (first === PINGREQ) pings++ } }
  })

  const receive = (packet) => events.received(mqtt.generate(packet, { protocolVersion: 5 }))
  events.opened()
  receive({ cmd: 'connack', reasonCode: 0, properties: { userProperties: { 'foxmq-level': '11' } } })
  receive({ cmd: 'unsuback', messageId: 65535, granted: [0] })
  assert.equal(transport.state, 'ready')

  return {
    transport,
    vitals,
    receive,
    pause (delay) { time += delay },
    sleep (delay) { slept += delay },
    /** It answers only the pings that were sent before the call. */
    answerPings () {
      const due = pings
      pings = 0
      for (let i = 0; i < due; i++) receive({ cmd: 'pingresp' })
    }
  }
}

it('is not revived by what has waited in its socket', (t) => {
  const { vitals, receive, pause } = connected(t)
  pause(15000)
  assert.equal(vitals.alive, false)
  receive(MESSAGE)
  assert.equal(vitals.alive, false)
})

it('does not live longer by what has waited during a shorter pause', (t) => {
  const { vitals, receive, pause } = connected(t)
  pause(14000)
  t.mock.timers.tick(250)
  receive(MESSAGE)
  assert.equal(vitals.alive, true)
  pause(1000)
  assert.equal(vitals.alive, false)
})

it('outlasts one pause after another, if the node answers its pings', (t) => {
  const { vitals, receive, pause, answerPings } = connected(t)
  for (let round = 0; round < 10; round++) {
    pause(5000)
    answerPings()
    receive(MESSAGE)
    assert.equal(vitals.alive, true)
  }

  answerPings()
  pause(1000)
  receive(MESSAGE)
  assert.equal(vitals.silence, 0, 'messages count again')
})

it('counts the time for which the machine has slept', { skip: process.platform !== 'linux' }, (t) => {
  const { vitals, receive, sleep } = connected(t)
  sleep(14000)
  receive(MESSAGE)
  assert.equal(vitals.alive, true)
  sleep(1000)
  assert.equal(vitals.alive, false)
})

it('does not mind a wall clock that is set', (t) => {
  const { vitals } = connected(t)
  for (const step of [HOUR, -2 * HOUR, 3 * HOUR]) {
    wallOffset += step
    assert.deepEqual([vitals.alive, vitals.silence], [true, 0])
  }
})

it('keeps the connection of a page that reads a backlog, but a claim only while pings are answered', (t) => {
  const { transport, vitals, receive, pause, answerPings } = connected(t, { mayLag: true })
  const link = { lease: 23000, errorAtServer: (code, text) => new Error(text) }
  const claims = { parts: { link, publisher: { sendWaiting () {} } }, lineFor: () => ({ passOn () {} }) }
  const claim = new Claim({ claims, name: 'leader' }, 1, { transport, vitals }, true)

  function readFor (seconds, between = () => {}) {
    for (let i = 0; i < 4 * seconds; i++) {
      pause(250)
      t.mock.timers.tick(250)
      receive(MESSAGE)
      between()
    }
  }

  readFor(60, answerPings)
  readFor(18)
  assert.equal(claim.held, true)
  readFor(4)
  assert.deepEqual([vitals.alive, claim.signal.reason?.code, claim.held], [true, 'claim-lost', false])
})
