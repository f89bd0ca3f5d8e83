// The package's encoder and decoder, against mqtt-packet.
const assert = require('node:assert/strict')
const { execFileSync } = require('node:child_process')
const { it } = require('node:test')
const mqtt = require('mqtt-packet')
const constants = require('mqtt-packet/constants')
const { Decoder } = require('../src/decode')
const { encode } = require('../src/encode')

const MQTT_5 = { protocolVersion: 5 }
const ROUNDS = process.env.FOXMQ_LONG ? 200000 : 2000

let seed = Number(process.env.FOXMQ_SEED ?? 1)
const below = (limit) => (seed = seed * 48271 % 2147483647) % limit
const pick = (...choices) => choices[below(choices.length)]
const some = (object) => Object.fromEntries(Object.entries(object).filter(() => below(2)))
const codeOf = (codes) => Number(pick(...Object.keys(codes)))

// The sizes lie around those at which a length needs another byte.
const size = () => below(20) ? below(140) : 16300 + below(100)
const bytes = () => Buffer.alloc(size(), String.fromCharCode(below(256), below(256), below(256)), 'latin1')
const text = () => pick('a', '\ufeff', 'é/', '🦊').repeat(1 + (size() >> 2))
const userProperties = () => ({ [pick('k', '__proto__', 'toString', '')]: text(), repeated: [text(), '', text()] })
const messageId = () => 1 + below(65535)

function message (more) {
  const qos = below(3)
  const properties = some({
    messageExpiryInterval: pick(1, 65536, 0xFFFFFFFF),
    contentType: text(),
    responseTopic: text(),
    correlationData: bytes(),
    userProperties: userProperties(),
    ...more
  })
  return { cmd: 'publish', topic: text(), payload: bytes(), qos, retain: pick(true, false), properties, ...(qos && { messageId: messageId() }) }
}

function packetOfServer () {
  const properties = some({ reasonString: text(), userProperties: userProperties() })
  const limits = some({ receiveMaximum: messageId(), maximumPacketSize: 1 + below(2 ** 28), assignedClientIdentifier: text() })
  return pick(
    () => ({ cmd: 'connack', reasonCode: below(256), properties: { ...properties, ...limits } }),
    () => message({ subscriptionIdentifier: pick(1 + below(2 ** 28 - 1), [127, 128, 268435455]) }),
    () => ({ cmd: pick('puback', 'pubrec'), messageId: messageId(), reasonCode: codeOf(constants.MQTT5_PUBACK_PUBREC_CODES), properties }),
    () => ({ cmd: 'pubrel', messageId: messageId(), reasonCode: codeOf(constants.MQTT5_PUBREL_PUBCOMP_CODES) }),
    () => ({ cmd: 'suback', messageId: messageId(), granted: [codeOf(constants.MQTT5_SUBACK_CODES)], properties }),
    () => ({ cmd: 'unsuback', messageId: messageId(), granted: [codeOf(constants.MQTT5_UNSUBACK_CODES)], properties }),
    () => ({ cmd: 'disconnect', reasonCode: codeOf(constants.MQTT5_DISCONNECT_CODES), properties }),
    () => ({ cmd: 'pingresp' })
  )()
}

/** Each packet also has the fields by which mqtt-packet knows it. */
function packetOfClient () {
  const topic = text()
  const retainHandling = pick(0, 2)
  const properties = some({ userProperties: userProperties() })
  return pick(
    () => ({
      cmd: 'connect',
      protocolVersion: 5,
      clientId: text(),
      clean: pick(true, false),
      keepalive: messageId(),
      ...pick({}, { username: text() }, { username: pick('', text()), password: bytes() }),
      ...some({ will: { topic, payload: bytes(), qos: 1, retain: pick(true, false) } }),
      properties: { receiveMaximum: messageId(), sessionExpiryInterval: below(200), ...properties }
    }),
    () => message(),
    () => ({ cmd: pick('puback', 'pubrec'), messageId: messageId(), reasonCode: pick(0, 0x80) }),
    () => ({ cmd: 'pubcomp', messageId: messageId(), reasonCode: 0 }),
    () => ({
      cmd: 'subscribe',
      messageId: messageId(),
      topic,
      qos: 1,
      retainHandling,
      subscriptions: [{ topic, qos: 1, rap: true, rh: retainHandling }],
      properties: { subscriptionIdentifier: 1 + below(2 ** 28 - 1), ...properties }
    }),
    () => ({ cmd: 'unsubscribe', messageId: messageId(), topic, unsubscriptions: [topic] }),
    () => ({ cmd: 'disconnect', reasonCode: 0, properties }),
    () => ({ cmd: 'pingreq' })
  )()
}

function parseByLibrary (data) {
  const packets = []
  mqtt.parser(MQTT_5).on('packet', (packet) => packets.push(packet)).parse(Buffer.from(data))
  return packets
}

function decode (data, chunkSize = () => data.length) {
  const packets = []
  const decoder = new Decoder((packet) => packets.push(packet))
  for (let start = 0, end; start < data.length; start = end) {
    end = start + chunkSize()
    decoder.push(new Uint8Array(data.subarray(start, end)))
  }
  return packets
}

/** Returns what the client reads of a packet, in a form that does not depend on who has parsed it. */
function contentOf ({ cmd, length, messageId, reasonCode, granted, topic, payload, qos, retain, properties }) {
  const { correlationData, userProperties, ...others } = properties ?? {}
  const hex = (data) => Buffer.from(data ?? '').toString('hex')
  const fields = [cmd, length, messageId ?? 0, reasonCode, granted, topic ?? '', hex(payload), qos, retain]
  return [...fields, others, hex(correlationData), Object.entries(userProperties ?? {})]
}

function throws (action) {
  try {
    action()
    return false
  } catch {
    return true
  }
}

it('encodes what mqtt-packet encodes', () => {
  for (let round = 0; round < ROUNDS; round++) {
    const packet = packetOfClient()
    const [ours, theirs] = [encode(packet), mqtt.generate(packet, MQTT_5)].map((data) => ({ ...parseByLibrary(data)[0], length: 0 }))
    assert.ok(ours.cmd)
    assert.deepEqual(ours, theirs)
  }
})

it('decodes what mqtt-packet decodes, however the stream is cut', () => {
  for (let round = 0; round < ROUNDS / 4; round++) {
    const encoded = Array.from({ length: 4 }, () => mqtt.generate(packetOfServer(), MQTT_5))
    const ours = decode(Buffer.concat(encoded), () => 1 + below(pick(3, 300, 30000)))
    assert.deepEqual(ours.map(contentOf), encoded.flatMap(parseByLibrary).map(contentOf))
  }
})

it('refuses what mqtt-packet refuses', () => {
  let refused = 0
  for (let round = 0; round < ROUNDS; round++) {
    const data = Buffer.from(mqtt.generate(packetOfServer(), MQTT_5))
    data[below(Math.min(data.length, 12))] = below(256)
    if (!throws(() => parseByLibrary(data))) continue

    refused++
    assert.throws(() => decode(data), Error, data.toString('hex', 0, 40))
  }
  assert.ok(refused > ROUNDS / 10)
})

it('reads the refusal of a server for MQTT 3', () => {
  assert.equal(decode(Buffer.from([0x20, 2, 0, 1]))[0].reasonCode, 1)
})

it('refuses a field that its length cannot describe', () => {
  assert.equal(encode({ cmd: 'publish', topic: 'x'.repeat(65535) }).length, 65542)
  assert.throws(() => encode({ cmd: 'publish', topic: 'é'.repeat(32768) }), RangeError)
})

it('needs no TextEncoder in Node.js, which a test in jsdom lacks', () => {
  const program = `
    delete globalThis.TextEncoder
    delete globalThis.TextDecoder
    require('..')
    process.stdout.write(require('../src/encode').encode({ cmd: 'publish', topic: 'é' }))`
  assert.equal(parseByLibrary(execFileSync(process.execPath, ['-e', program], { cwd: __dirname }))[0].topic, 'é')
})
