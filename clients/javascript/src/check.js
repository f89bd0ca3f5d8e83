// Checks arguments. A server ends the connection for a malformed packet, which would harm all other calls.
const { byteLength, bytesOf } = require('./platform')
const { MAX_FIELD_BYTES } = require('./wire')

/**
 * @param {unknown} value
 * @param {string} name
 */
function text (value, name) {
  if (typeof value !== 'string') throw new TypeError(`${name} must be a string, not ${kindOf(value)}`)
  if (value.includes('\0') || /\p{Surrogate}/u.test(value)) throw new TypeError(`${name} must be valid Unicode without NUL`)
  if (byteLength(value) > MAX_FIELD_BYTES) throw new RangeError(`${name} exceeds ${MAX_FIELD_BYTES} bytes`)
  return value
}

/** @param {string} value */
function topic (value, name = 'the topic') {
  if (!text(value, name)) throw new TypeError(`${name} must not be empty`)
  if (/[+#]/.test(value)) throw new TypeError(`${name} "${value}" must not have the wildcards + and #`)
  return value
}

/** @param {string} value */
function filter (value) {
  if (!text(value, 'the filter')) throw new TypeError('the filter must not be empty')
  if (/[^/][+#]|\+[^/]|#./s.test(value)) {
    throw new TypeError(`the filter "${value}" is invalid: a wildcard must be a whole level, and # the last one`)
  }
  return value
}

/**
 * Returns a copy, so that the caller may reuse its buffer.
 * @param {unknown} value
 */
function payload (value, name = 'the payload') {
  if (typeof value === 'string' || value instanceof Uint8Array) return bytesOf(value)
  throw new TypeError(`${name} must be a string or a Uint8Array, not ${kindOf(value)}; use ${conversionOf(value)}`)
}

/**
 * Names the way to a payload. String and JSON.stringify would destroy binary data.
 * @param {unknown} value
 */
function conversionOf (value) {
  if (ArrayBuffer.isView(value)) return 'new Uint8Array(view.buffer, view.byteOffset, view.byteLength)'

  const tag = Object(value)[Symbol.toStringTag] // unlike a class, it is the same in each frame of a page
  if (tag === 'ArrayBuffer' || tag === 'SharedArrayBuffer') return 'new Uint8Array(buffer)'
  if (tag === 'Blob' || tag === 'File') return 'new Uint8Array(await blob.arrayBuffer())'
  return 'String or JSON.stringify'
}

/**
 * Checks the bytes for a field whose length has 16 bits.
 * @param {unknown} value
 * @param {string} name
 */
function binary (value, name) {
  const bytes = payload(value, name)
  if (bytes.length > MAX_FIELD_BYTES) throw new RangeError(`${name} exceeds ${MAX_FIELD_BYTES} bytes`)
  return bytes
}

/**
 * @param {unknown} value
 * @param {string} name
 * @param {number} min
 * @param {number} max
 */
function number (value, name, min, max) {
  if (typeof value === 'number' && value >= min && value <= max) return value
  throw new RangeError(`${name} must be a number from ${min} to ${max}, not ${value}`)
}

/**
 * @param {unknown} value
 * @param {string} name
 */
function callable (value, name) {
  if (typeof value !== 'function') throw new TypeError(`${name} must be a function, not ${kindOf(value)}`)
}

/**
 * Refuses unknown options: a misspelt condition would otherwise make a write unconditional.
 * @param {import('..').WaitOptions} given
 * @param {string[]} names the options besides timeout and signal
 */
function options (given, names = []) {
  if (typeof given !== 'object' || !given) throw new TypeError(`the options must be an object, not ${kindOf(given)}`)

  const known = [...names, 'timeout', 'signal']
  const unknown = Object.keys(given).find((name) => !known.includes(name))
  if (unknown) throw new TypeError(`unknown option "${unknown}"; this call has ${known.join(', ')}`)

  if (given.timeout !== undefined) number(given.timeout, 'timeout', 0, Infinity)
  if (given.signal && !(given.signal instanceof AbortSignal)) throw new TypeError('signal must be an AbortSignal')
}

/** @param {unknown} value */
function kindOf (value) {
  return value === null ? 'null' : typeof value
}

module.exports = { text, topic, filter, payload, binary, number, callable, options }
