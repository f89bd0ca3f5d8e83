// Builds the messages for publish and transact.
const { randomUUID } = require('node:crypto')
const check = require('./check')
const { ONCE_WINDOW, drawSpareId } = require('./publisher')

/** @typedef {import('./publisher').Outgoing} Outgoing */

const ATOMIC = '$foxmq/atomic'
const MAX_EXPIRY = 1000 * 0xFFFFFFFF

/**
 * @param {string} topic
 * @param {import('..').Payload} payload
 * @param {import('..').PublishOptions} options
 * @param {string[]} fence conditions besides those of the options
 * @returns {Outgoing}
 */
function single (topic, payload, options, fence) {
  check.topic(topic)
  if (topic === ATOMIC) throw new TypeError(`use transact instead of publishing to ${ATOMIC}`)
  if ('if' in options && !options.if) throw new TypeError('the option "if" is empty; for a missing value, use "absent"')

  const { qos = 1 } = options
  if (qos !== 0 && qos !== 1) throw new RangeError('qos must be 0 or 1; at QoS 1, this client already publishes only once')

  const user = { ...options.properties }
  const conditions = [fence, options.if ?? [], user['foxmq-if'] ?? []].flat()
  const conditional = conditions.length > 0 || topic.startsWith('$foxmq/first/')
  if (conditional && qos === 0) throw new TypeError('a condition or claim needs QoS 1, since QoS 0 has no answer')
  user['foxmq-if'] = conditions

  /** @type {string | string[] | undefined} */
  let once = options.once ?? user['foxmq-once']
  if (once === undefined && qos === 1) once = conditional ? randomUUID() : drawSpareId()
  if (once !== undefined) user['foxmq-once'] = once
  else if (qos === 1) user['foxmq-reply'] = '1' // only a message with an instruction is told its version

  return {
    topic,
    payload: check.payload(payload),
    qos,
    retain: Boolean(options.retain),
    properties: propertiesOf(options, user),
    repeatFor: once ? ONCE_WINDOW : 0
  }
}

/**
 * The codec accepts neither undefined nor empty properties.
 * @param {import('..').PublishOptions} options
 * @param {import('..').Properties} user
 */
function propertiesOf ({ expiry, contentType, responseTopic, correlationData }, user) {
  /** @type {NonNullable<import('mqtt-packet').Packet['properties']>} */
  const properties = {}
  if (expiry !== undefined) properties.messageExpiryInterval = Math.ceil(check.number(expiry, 'expiry', 1, MAX_EXPIRY) / 1000)
  if (contentType !== undefined) properties.contentType = check.text(contentType, 'contentType')
  if (responseTopic !== undefined) properties.responseTopic = check.topic(responseTopic, 'responseTopic')
  if (correlationData !== undefined) properties.correlationData = check.binary(correlationData, 'correlationData')

  const pairs = []
  for (const [name, given] of Object.entries(user)) {
    const values = [given].flat().map((value) => check.text(value, `the property "${name}"`))
    if (values.length > 0) pairs.push([check.text(name, "a property's name"), values])
  }
  if (pairs.length > 0) properties.userProperties = Object.fromEntries(pairs)
  return properties
}

/**
 * @param {import('..').Writes} writes
 * @param {string[]} conditions
 * @returns {Outgoing}
 */
function atomic (writes, conditions) {
  const messages = Object.entries(writes).map(([topic, payload]) => ({
    topic: check.topic(topic),
    retain: true,
    payload: payload === null ? '' : check.payload(payload, `the value for "${topic}"`).toString('base64'),
    payload_encoding: 'base64'
  }))

  const envelope = JSON.stringify({ if: conditions, once: randomUUID(), messages })
  return { topic: ATOMIC, payload: Buffer.from(envelope), qos: 1, retain: false, properties: {}, repeatFor: ONCE_WINDOW }
}

module.exports = { single, atomic }
