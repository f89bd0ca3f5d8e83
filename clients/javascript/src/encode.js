// Encodes the packets of MQTT 5 that this client sends.
const { writeText } = require('./platform')
const { PACKET_TYPES, PROPERTIES, MAX_FIELD_BYTES, MAX_VARINT_BYTES, fixedFlags } = require('./wire')

/**
 * @typedef {object} Request Each kind of packet has only its own fields.
 * @property {string} cmd
 * @property {number} [messageId]
 * @property {number} [reasonCode]
 * @property {object} [properties]
 * @property {string} [topic] of a message, or the filter of SUBSCRIBE and UNSUBSCRIBE
 * @property {Uint8Array} [payload]
 * @property {number} [qos]
 * @property {boolean} [retain]
 * @property {number} [retainHandling]
 * @property {string} [clientId]
 * @property {boolean} [clean]
 * @property {number} [keepalive] in seconds
 * @property {string} [username]
 * @property {Uint8Array} [password]
 * @property {{ topic: string, payload: Uint8Array, qos: number, retain: boolean }} [will]
 */

const MQTT_5 = 5
const RETAIN_AS_PUBLISHED = 0x08
const MAX_BYTES_PER_CHARACTER = 3 // of UTF-8, for one unit of UTF-16
const NOTHING = new Uint8Array()

const propertiesByName = new Map(PROPERTIES.map((property) => [property.name, property]))

/** Most packets are put together here, since an allocation costs more than a copy. */
const scratch = new Uint8Array(16 << 10)

class Output {
  constructor () {
    this.bytes = scratch
    this.length = 0
  }

  /** @param {number} count */
  reserve (count) {
    if (this.length + count <= this.bytes.length) return

    const larger = new Uint8Array(2 * (this.length + count))
    larger.set(this.bytes)
    this.bytes = larger
  }

  /** @param {number} value only its lowest 8 bits count */
  byte (value) {
    this.reserve(1)
    this.bytes[this.length++] = value
  }

  /** @param {number} value */
  uint16 (value) {
    this.byte(value >>> 8)
    this.byte(value)
  }

  /** @param {number} value */
  uint32 (value) {
    this.uint16(value >>> 16)
    this.uint16(value)
  }

  /** @param {number} value */
  varint (value) {
    if (value >= 2 ** (7 * MAX_VARINT_BYTES)) throw new RangeError('a packet of MQTT must have less than 256 MiB')

    for (; value >= 0x80; value >>>= 7) this.byte(value | 0x80)
    this.byte(value)
  }

  /** @param {number} count */
  fieldLength (count) {
    if (count > MAX_FIELD_BYTES) throw new RangeError(`a field of the packet exceeds ${MAX_FIELD_BYTES} bytes`)
    this.uint16(count)
  }

  /** @param {Uint8Array} value */
  binary (value) {
    this.fieldLength(value.length)
    this.reserve(value.length)
    this.bytes.set(value, this.length)
    this.length += value.length
  }

  /** @param {string} value */
  string (value) {
    this.reserve(2 + MAX_BYTES_PER_CHARACTER * value.length)
    const written = writeText(value, this.bytes.subarray(this.length + 2))
    this.fieldLength(written)
    this.length += written
  }

  /**
   * Inserts, at a position, how many bytes follow it.
   * @param {number} start
   * @param {number} more the bytes that follow, but are not written here
   */
  insertLength (start, more = 0) {
    const end = this.length
    this.varint(end - start + more)

    const varint = this.bytes.slice(end, this.length)
    this.bytes.copyWithin(start + varint.length, start, end)
    this.bytes.set(varint, start)
  }

  /** @param {object} properties */
  properties (properties = {}) {
    const start = this.length
    for (const [name, value] of Object.entries(properties)) {
      const property = propertiesByName.get(name)
      if (!property) throw new TypeError(`MQTT has no property "${name}"`)

      if (property.format === 'pairs') {
        this.pairs(property.id, value)
      } else {
        this.byte(property.id)
        this[property.format](/** @type {never} */ (value))
      }
    }
    this.insertLength(start)
  }

  /**
   * @param {number} id
   * @param {import('..').Properties} userProperties
   */
  pairs (id, userProperties) {
    for (const [name, values] of Object.entries(userProperties)) {
      for (const value of Array.isArray(values) ? values : [values]) {
        this.byte(id)
        this.string(name)
        this.string(value)
      }
    }
  }
}

/**
 * Returns bytes that share their memory with nothing, so another thread gets no more than these.
 * @param {Request} packet
 */
function encode (packet) {
  const { cmd, qos = 0, retain = false, payload = NOTHING } = packet
  const flags = cmd === 'publish' ? qos << 1 | Number(retain) : fixedFlags(cmd)

  const out = new Output()
  out.byte(PACKET_TYPES.indexOf(cmd) << 4 | flags)
  writeFields(out, packet)
  out.insertLength(1, payload.length)

  const bytes = new Uint8Array(out.length + payload.length)
  bytes.set(out.bytes.subarray(0, out.length))
  bytes.set(payload, out.length)
  return bytes
}

/**
 * @param {Output} out
 * @param {Request} packet
 */
function writeFields (out, packet) {
  const { cmd, messageId = 0, reasonCode = 0, properties, topic = '', qos = 0, retainHandling = 0 } = packet
  switch (cmd) {
    case 'connect':
      writeConnect(out, packet)
      break
    case 'publish':
      out.string(topic)
      if (qos > 0) out.uint16(messageId)
      out.properties(properties)
      break
    case 'puback':
    case 'pubrec':
    case 'pubcomp':
      out.uint16(messageId)
      if (reasonCode) out.byte(reasonCode)
      break
    case 'subscribe':
    case 'unsubscribe':
      out.uint16(messageId)
      out.properties(properties)
      out.string(topic)
      if (cmd === 'subscribe') out.byte(retainHandling << 4 | RETAIN_AS_PUBLISHED | qos)
      break
    case 'disconnect':
      out.byte(reasonCode)
      out.properties(properties)
  }
}

/**
 * @param {Output} out
 * @param {Request} packet
 */
function writeConnect (out, { clientId = '', clean = true, keepalive = 0, username, password, will, properties }) {
  let flags = Number(clean) << 1
  if (will) flags |= 0x04 | will.qos << 3 | Number(will.retain) << 5
  if (password !== undefined) flags |= 0x40
  if (username !== undefined) flags |= 0x80

  out.string('MQTT')
  out.byte(MQTT_5)
  out.byte(flags)
  out.uint16(keepalive)
  out.properties(properties)

  out.string(clientId)
  if (will) {
    out.properties()
    out.string(will.topic)
    out.binary(will.payload)
  }
  if (username !== undefined) out.string(username)
  if (password !== undefined) out.binary(password)
}

module.exports = { encode }
