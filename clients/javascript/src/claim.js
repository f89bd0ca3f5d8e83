// What the holder of a name gets.
const check = require('./check')
const { hasCode, wrap } = require('./errors')
const { after, ignore } = require('./waiting')
const { Writer } = require('./writer')

/**
 * @typedef {import('./errors').FoxMQError} FoxMQError
 * @typedef {import('./connection').Connection} Connection
 */

/** A holder that reaches no node is told to stop this long before its lease ends. */
const STOP_MARGIN = 1500

class Claim extends Writer {
  /**
   * @param {{ claims: import('./claims').Claims, name: string }} line
   * @param {number} token
   * @param {Connection} connection
   * @param {boolean} resumable whether it may outlast that connection
   */
  constructor ({ claims, name }, token, connection, resumable) {
    super(claims.parts)
    /** @type {import('./publisher').Fence} */
    this.fence = this
    this.claims = claims
    this.name = name
    this.token = token
    this.connection = connection
    this.resumable = resumable
    this.released = false
    /** The lease was about to end on this connection. No later answer takes that back. */
    this.lapsed = false
    this.stopTimer = ignore

    this.controller = new AbortController()
    this.signal = this.controller.signal
    /** @type {Promise<FoxMQError>} */
    this.lost = new Promise((resolve) => this.signal.addEventListener('abort', () => resolve(this.signal.reason)))
    this.watchLease()
  }

  get condition () {
    return `claim ${this.token} ${this.name}`
  }

  get held () {
    if (this.timeLeft <= 0) this.lapsed = true
    return !this.signal.aborted && !this.resuming && !this.lapsed && this.connection.vitals.alive
  }

  /** For how long nobody else can get the name, less a margin. */
  get timeLeft () {
    return this.parts.link.lease - STOP_MARGIN - this.connection.vitals.silence
  }

  get resuming () {
    return !this.signal.aborted && this.connection.error !== undefined
  }

  /** Whether the claim has ended against the holder's will. */
  get interrupted () {
    return !this.held && !this.released
  }

  /** A page that reads a backlog stays connected, but cannot know if its node still hears it. */
  watchLease () {
    if (!this.connection.transport.mayLag) return

    this.stopTimer = after(Math.max(this.timeLeft, 0), () => {
      if (this.timeLeft > 0 && !this.lapsed) this.watchLease()
      else this.giveUp(this.parts.link.errorAtServer('timeout', 'the page has read no recent answer of its node'))
    })
  }

  /**
   * Waits for another connection, for as long as nobody else can get the name.
   * @param {FoxMQError} cause
   */
  suspend (cause) {
    this.stopTimer()
    this.stopTimer = after(Math.max(this.timeLeft, 0), () => this.giveUp(cause))
  }

  /**
   * @param {number} token
   * @param {Connection} connection
   */
  resume (token, connection) {
    this.stopTimer()
    this.token = token
    this.connection = connection
    this.lapsed = false
    this.watchLease()
    this.parts.publisher.sendWaiting()
  }

  /** @param {FoxMQError} cause */
  end (cause) {
    this.stopTimer()
    this.controller.abort(wrap('claim-lost', `the claim "${this.name}" has ended`, cause))
    this.parts.publisher.sendWaiting()
  }

  /** @param {FoxMQError} cause */
  giveUp (cause) {
    this.end(cause)
    return this.claims.lineFor(this.name).passOn(this)
  }

  /** @param {import('..').WaitOptions} options */
  async release (options = {}) {
    check.options(options)
    const { link } = this.parts
    if (this.released || link.error) return

    this.released = true
    await link.awaitRelease(this.name, this.giveUp(link.errorAtServer('closed', 'it was released')), options)
  }

  /**
   * @param {import('./waiting').Call} call
   * @param {import('./outgoing').Outgoing} message
   */
  async send (call, message) {
    try {
      return await super.send(call, message)
    } catch (error) {
      if (!hasCode(error, 'conflict') || error.condition !== this.condition) throw error
      if (!this.signal.aborted) this.giveUp(error)
      throw this.signal.reason
    }
  }
}

module.exports = { Claim }
