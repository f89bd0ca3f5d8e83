// Encodes and decodes MQTT 5 packets.

/** @typedef {import('mqtt-packet').Packet} Packet */

const MQTT_5 = { protocolVersion: 5 }

const library = load()
library.writeToStream.cacheNumbers = false // the cache would cost each thread 65,536 buffers

function load () {
  try {
    return require('mqtt-packet')
  } catch (cause) {
    const remedy = 'install foxmq with "npm install --install-links PATH", or use Debian\'s node-mqtt-packet ' +
      'with NODE_PATH=/usr/share/nodejs'
    throw new Error(`foxmq cannot load mqtt-packet: ${remedy}`, { cause })
  }
}

/** @param {object} packet */
function encode (packet) {
  return library.generate(packet, MQTT_5)
}

/**
 * The codec does not accept an empty set of user properties.
 * @param {object | undefined} properties
 * @param {import('..').Properties} userProperties
 */
function withUserProperties (properties, userProperties) {
  return Object.keys(userProperties).length > 0 ? { ...properties, userProperties } : properties
}

function createParser () {
  return library.parser(MQTT_5)
}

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

module.exports = { PROBE_FILTER, encode, withUserProperties, createParser, userProperty, subscriptionIds, versionOf }
