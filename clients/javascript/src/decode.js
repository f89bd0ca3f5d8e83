// Decodes the packets of MQTT 5 that a server sends.
const { textOf } = require('./platform')
const { PACKET_TYPES, PROPERTIES, MAX_VARINT_BYTES, fixedFlags } = require('./wire')

/** @typedef {import('./codec').Packet} Packet */

const PUBLISH_CODES = [0x00, 0x10, 0x80, 0x83, 0x87, 0x90, 0x91, 0x97, 0x99]
const RELEASE_CODES = [0x00, 0x92]

/** @type {Record<string, number[]>} the reason codes that each type may have */
const REASON_CODES = {
  puback: PUBLISH_CODES,
  pubrec: PUBLISH_CODES,
  pubrel: RELEASE_CODES,
  pubcomp: RELEASE_CODES,
  suback: [0x00, 0x01, 0x02, 0x80, 0x83, 0x87, 0x8F, 0x91, 0x97, 0x9E, 0xA1, 0xA2],
  unsuback: [0x00, 0x11, 0x80, 0x83, 0x87, 0x8F, 0x91],
  disconnect: [
    0x00, 0x04, 0x80, 0x81, 0x82, 0x83, 0x87, 0x89, 0x8B, 0x8D, 0x8E, 0x8F, 0x90, 0x93, 0x94,
    0x95, 0x96, 0x97, 0x98, 0x99, 0x9A, 0x9B, 0x9C, 0x9D, 0x9E, 0x9F, 0xA0, 0xA1, 0xA2
  ]
}

const NOTHING = new Uint8Array()
const propertiesById = new Map(PROPERTIES.map((property) => [property.id, property]))

/** Cuts a stream of bytes into packets. */
class Decoder {
  /** @param {(packet: Packet) => void} receive its packet refers to the memory of the stream's data */
  constructor (receive) {
    this.receive = receive
    /** @type {Uint8Array[]} the beginning of the next packet */
    this.chunks = []
    this.size = 0
    /** The chunks are joined only when they have this size, so a large packet is copied once. */
    this.needed = 0
  }

  /**
   * Throws for a malformed packet, after which the decoder is of no use.
   * @param {Uint8Array} data
   */
  push (data) {
    this.chunks.push(data)
    this.size += data.length
    if (this.size < this.needed) return

    const input = new Input(join(this.chunks, this.size))
    while (this.takePacket(input)) continue

    this.size = input.left
    this.chunks = input.left > 0 ? [input.take(input.left)] : []
  }

  /**
   * Reports whether the input has begun with a whole packet. Otherwise it consumes nothing.
   * @param {Input} input
   */
  takePacket (input) {
    this.needed = 0
    if (input.left === 0) return false

    // The first byte already tells most other protocols from MQTT.
    const start = input.position
    const packet = readType(input.byte())
    if (input.hasVarint()) {
      packet.length = input.varint()
      this.needed = input.position - start + packet.length
    }
    if (this.needed === 0 || input.left < packet.length) {
      input.position = start
      return false
    }

    readFields(new Input(input.take(packet.length)), packet)
    this.receive(packet)
    return true
  }
}

/**
 * @param {Uint8Array[]} chunks
 * @param {number} size
 */
function join (chunks, size) {
  if (chunks.length === 1) return chunks[0]

  const joined = new Uint8Array(size)
  let position = 0
  for (const chunk of chunks) {
    joined.set(chunk, position)
    position += chunk.length
  }
  return joined
}

class Input {
  /** @param {Uint8Array} bytes */
  constructor (bytes) {
    this.bytes = bytes
    this.position = 0
  }

  get left () {
    return this.bytes.length - this.position
  }

  /**
   * Returns the position of the bytes that it has skipped.
   * @param {number} count
   */
  skip (count) {
    if (count > this.left) throw new Error('a packet ends within a field')
    this.position += count
    return this.position - count
  }

  /** @param {number} count */
  take (count) {
    const start = this.skip(count)
    return this.bytes.subarray(start, this.position)
  }

  byte () {
    return this.bytes[this.skip(1)]
  }

  uint16 () {
    return this.byte() << 8 | this.byte()
  }

  uint32 () {
    return this.uint16() * 0x10000 + this.uint16()
  }

  /** Reports whether there are enough bytes to read a variable byte integer, or to refuse it. */
  hasVarint () {
    return this.left >= MAX_VARINT_BYTES || this.bytes.subarray(this.position).some((byte) => byte < 0x80)
  }

  varint () {
    let value = 0
    for (let i = 0; i < MAX_VARINT_BYTES; i++) {
      const byte = this.byte()
      value |= (byte & 0x7F) << 7 * i
      if (byte < 0x80) return value
    }
    throw new Error(`a length has more than ${MAX_VARINT_BYTES} bytes`)
  }

  binary () {
    return this.take(this.uint16())
  }

  string () {
    return textOf(this.binary())
  }
}

/**
 * @param {number} first a packet's first byte
 * @returns {Packet}
 */
function readType (first) {
  const cmd = PACKET_TYPES[first >> 4]
  const flags = first & 0x0F
  const qos = flags >> 1 & 3

  const isValid = cmd === 'publish' ? qos <= 2 : flags === fixedFlags(cmd)
  if (!isValid) throw new Error(`no packet begins with 0x${first.toString(16)}`)
  return { cmd, length: 0, messageId: 0, topic: '', payload: NOTHING, qos, retain: (flags & 1) === 1 }
}

/**
 * @param {Input} input
 * @param {Packet} packet
 */
function readFields (input, packet) {
  switch (packet.cmd) {
    case 'connack':
      if (input.byte() > 1) throw new Error('CONNACK has a reserved flag')
      packet.reasonCode = input.byte()
      if (input.left > 0) packet.properties = readProperties(input) // a server for MQTT 3 sends none
      break
    case 'publish':
      packet.topic = input.string()
      if (packet.qos > 0) packet.messageId = input.uint16()
      packet.properties = readProperties(input)
      packet.payload = input.take(input.left)
      break
    case 'puback':
    case 'pubrec':
    case 'pubrel':
    case 'pubcomp':
      packet.messageId = input.uint16()
      readOutcome(input, packet)
      break
    case 'suback':
    case 'unsuback':
      packet.messageId = input.uint16()
      packet.properties = readProperties(input)
      packet.granted = []
      do packet.granted.push(readReasonCode(input, packet))
      while (input.left > 0)
      break
    case 'disconnect':
      readOutcome(input, packet)
      break
    case 'pingresp':
      break
    default:
      throw new Error(`it has sent a packet of the type ${packet.cmd.toUpperCase()}`)
  }
}

/**
 * Reads a reason code and properties, which a packet may leave out.
 * @param {Input} input
 * @param {Packet} packet
 */
function readOutcome (input, packet) {
  packet.reasonCode = input.left > 0 ? readReasonCode(input, packet) : 0
  if (input.left > 0) packet.properties = readProperties(input)
}

/**
 * @param {Input} input
 * @param {Packet} packet
 */
function readReasonCode (input, { cmd }) {
  const code = input.byte()
  if (!REASON_CODES[cmd].includes(code)) throw new Error(`${cmd.toUpperCase()} has no reason code 0x${code.toString(16)}`)
  return code
}

/**
 * @param {Input} packet
 * @returns {Packet['properties']}
 */
function readProperties (packet) {
  const input = new Input(packet.take(packet.varint()))
  if (input.left === 0) return undefined

  /** @type {Record<string, unknown>} */
  const properties = {}
  /** @type {Record<string, unknown>} */
  const userProperties = {}
  while (input.left > 0) {
    const id = input.byte()
    const property = propertiesById.get(id)
    if (!property) throw new Error(`there is no property 0x${id.toString(16)}`)

    if (property.format === 'pairs') {
      properties.userProperties = userProperties
      add(userProperties, input.string(), input.string())
    } else {
      add(properties, property.name, input[property.format]())
    }
  }
  return properties
}

/**
 * A repeated name gets an array of its values.
 * @param {Record<string, unknown>} values
 * @param {string} name
 * @param {unknown} value
 */
function add (values, name, value) {
  if (Object.hasOwn(values, name)) {
    const earlier = values[name]
    if (Array.isArray(earlier)) earlier.push(value)
    else values[name] = [earlier, value]
  } else if (name === '__proto__') { // an assignment would set the prototype
    Object.defineProperty(values, name, { value, enumerable: true, writable: true, configurable: true })
  } else {
    values[name] = value
  }
}

module.exports = { Decoder }
