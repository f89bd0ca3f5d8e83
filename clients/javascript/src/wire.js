// The numbers of MQTT 5 that both the encoder and the decoder need.

/** By their numbers in a packet's first byte. */
const PACKET_TYPES = [
  'reserved', 'connect', 'connack', 'publish', 'puback', 'pubrec', 'pubrel', 'pubcomp',
  'subscribe', 'suback', 'unsubscribe', 'unsuback', 'pingreq', 'pingresp', 'disconnect', 'auth'
]

/** @typedef {'byte' | 'uint16' | 'uint32' | 'varint' | 'string' | 'binary' | 'pairs'} Format */

/** @type {{ id: number, name: string, format: Format }[]} */
const PROPERTIES = [
  { id: 0x01, name: 'payloadFormatIndicator', format: 'byte' },
  { id: 0x02, name: 'messageExpiryInterval', format: 'uint32' },
  { id: 0x03, name: 'contentType', format: 'string' },
  { id: 0x08, name: 'responseTopic', format: 'string' },
  { id: 0x09, name: 'correlationData', format: 'binary' },
  { id: 0x0B, name: 'subscriptionIdentifier', format: 'varint' },
  { id: 0x11, name: 'sessionExpiryInterval', format: 'uint32' },
  { id: 0x12, name: 'assignedClientIdentifier', format: 'string' },
  { id: 0x13, name: 'serverKeepAlive', format: 'uint16' },
  { id: 0x15, name: 'authenticationMethod', format: 'string' },
  { id: 0x16, name: 'authenticationData', format: 'binary' },
  { id: 0x17, name: 'requestProblemInformation', format: 'byte' },
  { id: 0x18, name: 'willDelayInterval', format: 'uint32' },
  { id: 0x19, name: 'requestResponseInformation', format: 'byte' },
  { id: 0x1A, name: 'responseInformation', format: 'string' },
  { id: 0x1C, name: 'serverReference', format: 'string' },
  { id: 0x1F, name: 'reasonString', format: 'string' },
  { id: 0x21, name: 'receiveMaximum', format: 'uint16' },
  { id: 0x22, name: 'topicAliasMaximum', format: 'uint16' },
  { id: 0x23, name: 'topicAlias', format: 'uint16' },
  { id: 0x24, name: 'maximumQoS', format: 'byte' },
  { id: 0x25, name: 'retainAvailable', format: 'byte' },
  { id: 0x26, name: 'userProperties', format: 'pairs' },
  { id: 0x27, name: 'maximumPacketSize', format: 'uint32' },
  { id: 0x28, name: 'wildcardSubscriptionAvailable', format: 'byte' },
  { id: 0x29, name: 'subscriptionIdentifiersAvailable', format: 'byte' },
  { id: 0x2A, name: 'sharedSubscriptionAvailable', format: 'byte' }
]

const MAX_FIELD_BYTES = 65535
const MAX_VARINT_BYTES = 4

/**
 * Returns the lower half of the first byte, which is fixed for all types but PUBLISH.
 * @param {string} cmd
 */
function fixedFlags (cmd) {
  return cmd === 'pubrel' || cmd === 'subscribe' || cmd === 'unsubscribe' ? 2 : 0
}

module.exports = { PACKET_TYPES, PROPERTIES, MAX_FIELD_BYTES, MAX_VARINT_BYTES, fixedFlags }
