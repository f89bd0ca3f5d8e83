// Sends messages in order, and again after a reconnect if that cannot have a second effect.
const { randomUUID } = require('node:crypto')
const { versionOf } = require('./codec')
const { FoxMQError, wrap } = require('./errors')
const { Fifo } = require('./fifo')
const { Deferred } = require('./waiting')

/**
 * @typedef {object} Outgoing
 * @property {string} topic
 * @property {Buffer} payload
 * @property {0 | 1} qos
 * @property {boolean} retain
 * @property {{ userProperties?: import('..').Properties, messageExpiryInterval?: number }} properties
 * @property {number} repeatFor for how long after the first attempt another one is safe
 *
 * @typedef {object} Pending
 * @property {string} action
 * @property {Outgoing} message
 * @property {number} attempts
 * @property {number} firstSent by the wall clock, which also runs while the machine sleeps
 * @property {Deferred<{ version?: string }>} result
 */

/** The cluster remembers an ID for two minutes. The rest is the margin for an attempt's way there. */
const ONCE_WINDOW = 100000

const MAX_PENDING_BYTES = 256 << 20
const MESSAGE_OVERHEAD = 1024
const MAX_IN_FLIGHT = 1024

/** The codes of DISCONNECT that blame a packet. Sending it again would end the next connection too. */
const BAD_PACKET = [0x81, 0x82, 0x90, 0x95, 0x99]

// Messages without a condition take at most a sixth of the IDs that a cluster remembers, for the whole process.
const IDS_PER_SECOND = 2000
const ID_BURST = 100000
const spareIds = { count: ID_BURST, at: performance.now() }

/** Returns an ID for a message that can do without, unless the process publishes too fast. */
function drawSpareId () {
  const now = performance.now()
  spareIds.count = Math.min(ID_BURST, spareIds.count + IDS_PER_SECOND * (now - spareIds.at) / 1000)
  spareIds.at = now
  if (spareIds.count < 1) return undefined

  spareIds.count--
  return randomUUID()
}

class Publisher {
  /** @param {import('./link').Link} link */
  constructor (link) {
    this.link = link
    /** @type {Fifo<Pending>} */
    this.waiting = new Fifo()
    /** @type {Set<Pending>} */
    this.sent = new Set()
    /** Also counts the messages whose callers have given up. */
    this.inFlight = 0
    this.bytes = 0
    link.observers.add(this)
  }

  /**
   * @param {import('./waiting').Call} call
   * @param {Outgoing} message
   */
  async send (call, message) {
    call.throwIfCancelled()
    const size = message.topic.length + message.payload.length + MESSAGE_OVERHEAD
    if (this.bytes + size > MAX_PENDING_BYTES) {
      throw this.link.errorAtServer('overflow', `cannot ${call.action}: over 256 MiB would be pending; await earlier calls`)
    }

    /** @type {Pending} */
    const pending = { action: call.action, message, attempts: 0, firstSent: 0, result: new Deferred() }
    this.bytes += size
    this.waiting.push(pending)
    try {
      this.sendWaiting()
      return await call.wait(pending.result.promise)
    } catch (error) {
      const interrupted = error instanceof FoxMQError && error === call.error
      throw interrupted && pending.attempts > 0 ? unknownOutcome(pending, error) : error
    } finally {
      this.bytes -= size
      this.waiting.delete(pending)
      this.sent.delete(pending)
      pending.result.resolve({}) // ends a flush that waits for it
    }
  }

  /** Resolves when the calls so far have ended. */
  flush () {
    return Promise.allSettled([...this.sent, ...this.waiting.items].map(({ result }) => result.promise))
  }

  sendWaiting () {
    const { connection } = this.link
    if (!connection?.vitals.alive) return

    while (this.waiting.size > 0 && this.inFlight < Math.min(connection.receiveMaximum, MAX_IN_FLIGHT)) {
      const pending = this.waiting.shift()
      if (pending.attempts === 0 || mayRepeat(pending)) {
        this.attempt(pending, connection)
      } else {
        const cause = this.link.errorAtServer('disconnected', 'the client was offline for too long to send it again')
        pending.result.reject(unknownOutcome(pending, cause))
      }
    }
  }

  /**
   * @param {Pending} pending
   * @param {import('./connection').Connection} connection
   */
  attempt (pending, connection) {
    connection.request(pending.action, { cmd: 'publish', ...pending.message }, (error, answer) => {
      if (connection.error) return
      this.inFlight--
      this.sent.delete(pending)

      // A refusal speaks for earlier attempts only if it comes from a cluster that still remembers the ID.
      const certain = pending.attempts === 1 || (answer && mayRepeat(pending))
      if (error) pending.result.reject(certain ? error : unknownOutcome(pending, error))
      else pending.result.resolve({ version: answer && versionOf(answer) })
      this.sendWaiting()
    })

    if (pending.attempts === 0) pending.firstSent = Date.now()
    pending.attempts++
    this.inFlight++
    this.sent.add(pending)
  }

  up () {
    this.sendWaiting()
  }

  /** @param {FoxMQError} error */
  down (error) {
    const again = []
    for (const pending of this.sent) {
      if (pending.message.qos === 0) pending.result.resolve({})
      else if (mayRepeat(pending) && !isSuspect(pending, error)) again.push(pending)
      else pending.result.reject(unknownOutcome(pending, error))
    }

    this.waiting = new Fifo([...again, ...this.waiting.items])
    this.sent.clear()
    this.inFlight = 0
  }
}

/** @param {Pending} pending */
function mayRepeat ({ firstSent, message }) {
  return Math.abs(Date.now() - firstSent) < message.repeatFor
}

/**
 * Reports whether a message may have ended the connection. The first time, one at QoS 0 is the likelier cause.
 * @param {Pending} pending
 * @param {FoxMQError} error
 */
function isSuspect ({ attempts }, { reasonCode = 0 }) {
  return attempts > 1 && BAD_PACKET.includes(reasonCode)
}

/**
 * @param {Pending} pending
 * @param {FoxMQError} cause
 */
function unknownOutcome ({ message }, cause) {
  return wrap('unknown', `it is unknown whether the message to "${message.topic}" has taken effect`, cause)
}

module.exports = { ONCE_WINDOW, Publisher, drawSpareId }
