// What a received packet has, and what FoxMQ says in it.

/**
 * @typedef {object} Packet Each kind has only its own fields.
 * @property {string} cmd
 * @property {number} length without the fixed header
 * @property {number} messageId
 * @property {number} [reasonCode]
 * @property {number[]} [granted]
 * @property {string} topic
 * @property {Uint8Array} payload
 * @property {number} qos
 * @property {boolean} retain
 * @property {PacketProperties} [properties]
 *
 * @typedef {object} PacketProperties those that this client uses
 * @property {string} [assignedClientIdentifier]
 * @property {string} [contentType]
 * @property {Uint8Array} [correlationData]
 * @property {number} [maximumPacketSize]
 * @property {number} [messageExpiryInterval]
 * @property {string} [reasonString]
 * @property {number} [receiveMaximum]
 * @property {string} [responseTopic]
 * @property {number} [serverKeepAlive]
 * @property {number | number[]} [subscriptionIdentifier]
 * @property {import('..').Properties} [userProperties]
 */

/**
 * @param {Packet} packet
 * @param {string} name
 */
function userProperty (packet, name) {
  const value = packet.properties?.userProperties?.[name]
  return Array.isArray(value) ? value.at(-1) : value
}

/** @param {Packet} packet */
function subscriptionIds (packet) {
  const ids = packet.properties?.subscriptionIdentifier ?? []
  return Array.isArray(ids) ? ids : [ids]
}

/** @param {Packet} packet */
function versionOf (packet) {
  const index = userProperty(packet, 'foxmq-index')
  const number = userProperty(packet, 'foxmq-number')
  return number ? `${index}.${number}` : index
}

/** Unsubscribing from this filter changes nothing, but is ordered. */
const PROBE_FILTER = '$share/$foxmq-probe/probe'

module.exports = { PROBE_FILTER, userProperty, subscriptionIds, versionOf }
