const { userProperty } = require('./codec')

/** @typedef {import('..').ErrorCode} ErrorCode */

/** The lowest reason code that means failure. */
const FAILURE = 0x80
const BAD_PASSWORD = 0x86
const NOT_AUTHORIZED = 0x87
const INVALID_FILTER = 0x8F
const QUOTA_EXCEEDED = 0x97

/** @type {Record<number, string | undefined>} */
const REASONS = {
  0x81: 'malformed packet',
  0x82: 'protocol error',
  0x85: 'this client ID is not allowed; choose another clientId',
  0x86: 'bad user name or password',
  0x87: 'not authorized; check the login, and its permissions with "foxmq user may"',
  0x88: 'the node is not ready',
  0x89: 'the node is busy or has no quorum',
  0x8A: 'the client is banned',
  0x8B: 'the node is shutting down',
  0x8D: 'the client was silent for too long',
  0x8E: 'another connection has taken over the client ID; give each process its own',
  0x8F: 'the filter is invalid or exceeds a limit',
  0x90: 'the topic is reserved or exceeds a limit',
  0x95: 'the packet is too large',
  0x96: 'the client publishes faster than its rate limit',
  0x97: 'a quota or limit is exceeded, or a queue is full; see "foxmq limits" and "foxmq queue list"',
  0x98: 'an operator has disconnected the client',
  0x9C: 'the node sends its clients to other nodes',
  0xA0: 'the login has expired'
}

class FoxMQError extends Error {
  /**
   * @param {ErrorCode} code
   * @param {string} text
   * @param {{ server?: string, reasonCode?: number, condition?: string, cause?: unknown }} details
   */
  constructor (code, text, { server, reasonCode, condition, cause } = {}) {
    const named = !server || text.includes(server)
    super(named ? text : `${text} (server ${server})`, cause === undefined ? {} : { cause })
    this.name = 'FoxMQError'
    this.code = code
    this.server = server
    this.reasonCode = reasonCode
    this.condition = condition
  }
}

/**
 * Returns an error that follows from another, and keeps its server and reason code.
 * @param {ErrorCode} code
 * @param {string} text
 * @param {FoxMQError} cause
 */
function wrap (code, text, cause) {
  return new FoxMQError(code, `${text}: ${cause.message}`, { server: cause.server, reasonCode: cause.reasonCode, cause })
}

/**
 * @param {unknown} error
 * @param {ErrorCode} code
 * @returns {error is FoxMQError}
 */
function hasCode (error, code) {
  return error instanceof FoxMQError && error.code === code
}

/**
 * Returns the reason code of a server's packet, and its meaning.
 * @param {import('./codec').Packet} packet
 */
function reasonOf (packet) {
  const reasonCode = packet.granted?.[0] ?? packet.reasonCode ?? 0
  const text = packet.properties?.reasonString ?? REASONS[reasonCode] ?? `reason code 0x${reasonCode.toString(16)}`
  return { reasonCode, text }
}

/**
 * Returns the error that an acknowledgement reports, if any.
 * @param {import('./codec').Packet} answer
 * @param {string} action
 * @param {string} server
 */
function refusal (answer, action, server) {
  const { reasonCode, text } = reasonOf(answer)
  if (reasonCode < FAILURE) return undefined

  const condition = userProperty(answer, 'foxmq-failed')
  return new FoxMQError(condition ? 'conflict' : 'refused', `cannot ${action}: ${text}`, { server, reasonCode, condition })
}

/** Is added to the cause if an upload may have outlasted the keep alive, and so ended the connection. */
const SLOW_UPLOAD = '; the uplink may be too slow: a message must arrive within 1.5 times the keep alive, so raise keepAlive'

module.exports = {
  SLOW_UPLOAD, FAILURE, BAD_PASSWORD, NOT_AUTHORIZED, INVALID_FILTER, QUOTA_EXCEEDED, FoxMQError, wrap, hasCode, reasonOf, refusal
}
