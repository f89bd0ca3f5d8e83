const { userProperty, versionOf } = require('./codec')
const { bytesOf, equalBytes, textOf } = require('./platform')

class Message {
  /** @param {import('./codec').Packet} packet */
  constructor (packet) {
    this.topic = packet.topic
    this.payload = bytesOf(packet.payload)
    this.retain = packet.retain

    this.version = versionOf(packet)
    this.index = Number(userProperty(packet, 'foxmq-index') ?? 0)
    this.number = Number(userProperty(packet, 'foxmq-number') ?? 0)

    const client = userProperty(packet, 'foxmq-sender-client')
    this.sender = client === undefined ? undefined : { user: userProperty(packet, 'foxmq-sender-user') ?? '', client }

    const { messageExpiryInterval, contentType, responseTopic, correlationData, userProperties } = packet.properties ?? {}
    this.expiry = messageExpiryInterval === undefined ? undefined : 1000 * messageExpiryInterval
    this.contentType = contentType
    this.responseTopic = responseTopic
    this.correlationData = correlationData && bytesOf(correlationData)
    this.properties = userProperties ?? {}

    /** The bytes that it had on the wire. */
    this.size = packet.length
  }

  get text () {
    return textOf(this.payload)
  }

  json () {
    return JSON.parse(this.text)
  }
}

/**
 * Applies a message to the retained values, which stay in the order of their arrival.
 * @param {Map<string, Message>} values
 * @param {Message} message
 */
function apply (values, message) {
  if (message.retain) values.delete(message.topic)
  if (message.retain && message.payload.length > 0) values.set(message.topic, message)
  return values
}

/**
 * Holders and presence have no versions of their own: a snapshot gives them its position.
 * @param {string} topic
 */
function isNotice (topic) {
  return topic.startsWith('$foxmq/')
}

/**
 * @param {Message} message
 * @param {Message | undefined} known the value that was last seen on its topic
 */
function isSame (message, known) {
  if (!known || !equalBytes(known.payload, message.payload)) return false
  return isNotice(message.topic) || known.version === message.version
}

module.exports = { Message, apply, isNotice, isSame }
