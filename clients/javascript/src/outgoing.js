// Builds the messages for publish and transact.
const check = require('./check')
const { base64Of, bytesOf, textOf } = require('./platform')

/**
 * @typedef {object} Outgoing
 * @property {string} topic
 * @property {Uint8Array} payload of an atomic publish, only the messages
 * @property {0 | 1} qos
 * @property {boolean} retain
 * @property {import('..').Properties} userProperties
 * @property {object} [properties] the other ones
 * @property {boolean} [conditional]
 * @property {boolean} [idempotent] it may be sent again without an ID
 * @property {boolean} [anyOrder] it may be sent again after later messages, since its caller needs the cause of a refusal
 * @property {string} [dropped] why a queue has dropped it, once it is acknowledged
 */

const ATOMIC = '$foxmq/atomic'
const NEVER_PUBLISHED = '$queue/$foxmq-probe' // every node refuses it, before it asks permissions or hooks
const UNREACHED_INDEX = '9223372036854775807'
const MAX_EXPIRY = 1000 * 0xFFFFFFFF

/**
 * @param {string} topic
 * @param {import('..').Payload} payload
 * @param {import('..').PublishOptions} options
 * @param {boolean} fenced
 * @returns {Outgoing}
 */
function single (topic, payload, options, fenced) {
  check.topic(topic)
  if (topic === ATOMIC) throw new TypeError(`use transact instead of publishing to ${ATOMIC}`)
  if ('if' in options && !options.if) throw new TypeError('the option "if" is empty; for a missing value, use "absent"')

  const { qos = 1 } = options
  if (qos !== 0 && qos !== 1) throw new RangeError('qos must be 0 or 1; at QoS 1, this client already publishes only once')

  const user = copyProperties(options.properties || {})
  const conditions = [options.if ?? [], user['foxmq-if'] ?? []].flat()
  const isBid = topic.startsWith('$foxmq/first/')
  const conditional = fenced || conditions.length > 0 || isBid
  const timed = (options.until ?? options.delay ?? options.timer) !== undefined
  if ((conditional || timed) && qos === 0) throw new TypeError('conditions, claims and timers need QoS 1, since QoS 0 has no answer')

  user['foxmq-if'] = conditions
  if (options.once !== undefined) user['foxmq-once'] = options.once
  if (options.until !== undefined) user['foxmq-until'] = duration(options.until, 'until')
  if (options.delay !== undefined) user['foxmq-delay'] = duration(options.delay, 'delay')
  if (options.timer !== undefined) user['foxmq-timer'] = options.timer

  return {
    topic,
    payload: check.payload(payload),
    qos,
    retain: Boolean(options.retain) || options.until !== undefined,
    userProperties: checkProperties(user),
    properties: propertiesOf(options),
    conditional,
    anyOrder: isBid
  }
}

/**
 * @param {number} milliseconds
 * @param {string} name
 */
function duration (milliseconds, name) {
  return `${Math.ceil(check.number(milliseconds, name, 0, MAX_EXPIRY))}ms`
}

/** @param {import('..').PublishOptions} options */
function propertiesOf ({ expiry, contentType, responseTopic, correlationData }) {
  /** @type {import('./codec').PacketProperties} */
  const properties = {}
  if (expiry !== undefined) properties.messageExpiryInterval = Math.ceil(check.number(expiry, 'expiry', 1, MAX_EXPIRY) / 1000)
  if (contentType !== undefined) properties.contentType = check.text(contentType, 'contentType')
  if (responseTopic !== undefined) properties.responseTopic = check.topic(responseTopic, 'responseTopic')
  if (correlationData !== undefined) properties.correlationData = check.binary(correlationData, 'correlationData')
  return properties
}

/** @param {import('..').Properties} given */
function copyProperties (given) {
  if (typeof given !== 'object' || Symbol.iterator in given) {
    throw new TypeError('properties must be a plain object; give the values of a repeated name as an array')
  }
  return { ...given }
}

/** @param {import('..').Properties} user */
function checkProperties (user) {
  const pairs = []
  for (const [name, given] of Object.entries(user)) {
    const values = [given].flat().map((value) => check.text(value, `the property "${name}"`))
    if (values.length > 0) pairs.push([check.text(name, "a property's name"), values])
  }
  return Object.fromEntries(pairs)
}

/**
 * @param {import('..').Writes} writes
 * @param {string[]} conditions
 * @returns {Outgoing}
 */
function transaction (writes, conditions) {
  const values = Object.entries(writes).map(([topic, payload]) => ({
    topic: check.topic(topic),
    payload: check.payload(payload === null ? '' : payload, `the value for "${topic}"`)
  }))

  // One value need not fit the 128 KiB of an atomic publish. A topic with $ could be an instruction, which that refuses.
  if (values.length === 1 && !values[0].topic.startsWith('$')) {
    const userProperties = checkProperties({ 'foxmq-if': conditions })
    return { ...values[0], qos: 1, retain: true, userProperties, conditional: true, anyOrder: true }
  }

  const messages = values.map(({ topic, payload }) => (
    { topic, retain: true, payload: base64Of(payload), payload_encoding: 'base64' }
  ))
  const payload = bytesOf(JSON.stringify(messages))
  return { topic: ATOMIC, payload, qos: 1, retain: false, userProperties: { 'foxmq-if': conditions }, conditional: true, anyOrder: true }
}

/**
 * Returns about how many bytes a message holds.
 * @param {Outgoing} message
 */
function sizeOf ({ topic, payload, userProperties, properties = {} }) {
  const fields = [topic, payload, Object.entries(userProperties), Object.values(properties)].flat(3)
  return fields.reduce((sum, field) => sum + (field.length ?? 0), 0)
}

/**
 * Returns the packet for one attempt, since a claim's token and the ID can change between attempts.
 * @param {Outgoing} message
 * @param {string | undefined} fence the condition of a claim
 * @param {string | undefined} once
 */
function packetOf ({ topic, payload, qos, retain, properties, userProperties, idempotent }, fence, once) {
  const packet = { cmd: 'publish', topic, payload, qos, retain }
  const conditions = [fence ?? [], userProperties['foxmq-if'] ?? []].flat()
  if (topic === ATOMIC) {
    const envelope = `{"if":${JSON.stringify(conditions)},"once":${JSON.stringify(once ?? null)},"messages":${textOf(payload)}}`
    return { ...packet, payload: bytesOf(envelope) }
  }

  const user = { ...userProperties }
  if (conditions.length > 0) user['foxmq-if'] = conditions
  if (once) user['foxmq-once'] = once
  if (qos === 1 && !idempotent && !user['foxmq-once']) user['foxmq-reply'] = '1' // only an instruction gets a version
  return { ...packet, properties: { ...properties, userProperties: user } }
}

/**
 * Returns a packet that has no effect. A node answers it as a repetition if the message has taken effect.
 * @param {Outgoing} message
 * @param {string | undefined} once
 */
function probeOf ({ userProperties }, once) {
  const properties = { userProperties: { 'foxmq-once': once ?? userProperties['foxmq-once'] } }
  return { cmd: 'publish', topic: NEVER_PUBLISHED, qos: 1, retain: false, properties }
}

/**
 * Returns a condition that never holds, and needs no permission that the message lacks; undefined if that has no condition.
 * @param {Outgoing} message
 */
function impossibleCondition ({ userProperties }) {
  const [first] = [userProperties['foxmq-if'] ?? []].flat()
  return first?.replace(/^(claim )?[^ ]*/, (_, claim = '') => claim + UNREACHED_INDEX)
}

/**
 * @param {Outgoing} message
 * @param {string} condition
 * @returns {Outgoing}
 */
function withCondition (message, condition) {
  const conditions = [message.userProperties['foxmq-if'] ?? [], condition].flat()
  return { ...message, userProperties: { ...message.userProperties, 'foxmq-if': conditions } }
}

module.exports = { single, transaction, sizeOf, packetOf, probeOf, impossibleCondition, withCondition }
