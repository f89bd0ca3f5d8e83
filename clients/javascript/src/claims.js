// Claims: the client's place in the line for each name, and the terms in which it holds one.
const check = require('./check')
const { subscriptionIds } = require('./codec')
const { hasCode, wrap } = require('./errors')
const { Message } = require('./message')
const { Deferred, ignore, onAbort } = require('./waiting')
const { Writer } = require('./writer')

/**
 * @typedef {import('./errors').FoxMQError} FoxMQError
 * @typedef {import('./connection').Connection} Connection
 * @typedef {{ granted: Deferred<Claim>, onWaiting?: () => void }} Waiter
 */

const PREFIX = '$foxmq/claim/'

class Claims {
  /** @param {import('./writer').Parts} parts */
  constructor (parts) {
    this.parts = parts
    /** @type {Map<string, Line>} by topic */
    this.lines = new Map()
    parts.link.observers.add(this)
  }

  /** @param {string} name */
  lineFor (name) {
    const line = this.lines.get(PREFIX + name) ?? new Line(this, name)
    this.lines.set(line.topic, line)
    return line
  }

  /**
   * @param {string} name
   * @param {import('..').ClaimOptions} options
   */
  acquire (name, options) {
    check.topic(name, "the claim's name")
    check.text(PREFIX + name, "the claim's name")
    check.options(options, ['onWaiting'])
    const { timeout = Infinity, signal, onWaiting } = options

    return this.parts.link.call(`claim "${name}"`, { timeout, signal }, async (call) => {
      /** @type {Waiter} */
      const waiter = { granted: new Deferred(), onWaiting }
      const line = this.lineFor(name)
      line.waiters.add(waiter)
      line.advance()

      try {
        return await call.wait(waiter.granted.promise)
      } catch (error) {
        const waited = line.waiters.delete(waiter)
        if (waited) line.advance()
        else waiter.granted.promise.then((claim) => claim.release()).catch(ignore) // granted at the last moment
        throw error
      }
    })
  }

  /**
   * @template T
   * @param {string} name
   * @param {(claim: Claim) => T | Promise<T>} lead
   * @param {import('..').ClaimOptions} options
   */
  async run (name, lead, options) {
    let latest
    try {
      for (;;) {
        latest = await this.acquire(name, options)
        const finished = await runTerm(latest, lead, options.signal)
        if (finished) return finished.result
      }
    } finally {
      await latest?.release().catch(ignore) // the release goes on after a timeout
    }
  }

  /** @param {import('mqtt-packet').Packet} packet */
  message (packet) {
    const line = this.lines.get(packet.topic)
    if (line && subscriptionIds(packet).includes(line.id)) line.onNotice(new Message(packet).json())
  }

  up () {
    for (const line of this.lines.values()) line.advance()
  }

  /** @param {FoxMQError} error */
  down (error) {
    const lines = [...this.lines.values()]
    for (const line of lines) line.id = 0
    for (const line of lines) line.onDown(error)
  }
}

/**
 * Resolves to the function's result, or to undefined if the term has ended first.
 * @template T
 * @param {Claim} claim
 * @param {(claim: Claim) => T | Promise<T>} lead
 * @param {AbortSignal | undefined} signal
 */
async function runTerm (claim, lead, signal) {
  const stopListening = onAbort(signal, () => claim.end(claim.parts.link.errorAtServer('aborted', 'the call was aborted')))
  try {
    const result = await lead(claim)
    return claim.interrupted ? undefined : { result }
  } catch (error) {
    if (claim.interrupted && followsFromLoss(error)) return undefined
    throw error
  } finally {
    stopListening()
  }
}

/** @param {unknown} error */
function followsFromLoss (error) {
  return hasCode(error, 'claim-lost') || (error instanceof Error && hasCode(error.cause, 'claim-lost'))
}

/** The client has one place in a name's line. Its own callers take turns with it. */
class Line {
  /**
   * @param {Claims} claims
   * @param {string} name
   */
  constructor (claims, name) {
    this.claims = claims
    this.link = claims.parts.link
    this.name = name
    this.topic = PREFIX + name

    /** The subscription identifier; 0 if the client is not in line. */
    this.id = 0
    /** @type {Set<Waiter>} */
    this.waiters = new Set()
    /** @type {Claim | undefined} */
    this.holder = undefined
    /** A lost claim was released. Resuming it, only to leave, spares the next client the lease. */
    this.mustPassOn = false
  }

  /** Joins or leaves the line, as the callers need. */
  advance () {
    const { connection } = this.link
    const wanted = this.waiters.size > 0
    if (this.holder) return

    if (connection && !this.id && (wanted || this.mustPassOn)) this.join(connection)
    if (connection && this.id && !wanted) this.leave(connection)
    if (!wanted && !this.mustPassOn) this.claims.lines.delete(this.topic)
  }

  /** @param {Connection} connection */
  join (connection) {
    const id = connection.subscribe(this.topic, { properties: { 'foxmq-resume': this.link.resumeKey } }, (error) => {
      if (!error || this.id !== id) return
      for (const waiter of this.waiters) waiter.granted.reject(error)
      this.waiters.clear()
      this.id = 0
      this.advance()
    })
    this.id = id
    this.mustPassOn = false
  }

  /** @param {Connection} connection */
  leave (connection) {
    this.id = 0
    return connection.unsubscribe(this.topic)
  }

  /** @param {{ state: string, token: number }} notice */
  onNotice ({ state, token }) {
    const { connection } = this.link
    const [first] = this.waiters
    if (this.holder || !first || !connection?.vitals.alive) return

    if (state === 'held') {
      this.waiters.delete(first)
      this.holder = new Claim(this, token, connection)
      first.granted.resolve(this.holder)
    } else {
      for (const { onWaiting } of this.waiters) this.link.notify(onWaiting, undefined)
    }
  }

  /** @param {FoxMQError} error */
  onDown (error) {
    const { holder } = this
    this.holder = undefined
    this.advance()
    holder?.end(error)
  }

  /**
   * Resolves when the cluster has taken the name back, or the connection has ended.
   * @param {Claim} claim
   */
  async giveUp (claim) {
    let left
    if (this.holder === claim) {
      this.holder = undefined
      left = this.leave(claim.connection)
    } else if (!this.id) {
      this.mustPassOn = true
    }
    this.advance()
    await left
  }
}

class Claim extends Writer {
  /**
   * @param {Line} line
   * @param {number} token
   * @param {Connection} connection
   */
  constructor ({ claims, name }, token, connection) {
    super(claims.parts, [`claim ${token} ${name}`])
    this.claims = claims
    this.name = name
    this.token = token
    this.connection = connection
    this.released = false

    this.controller = new AbortController()
    this.signal = this.controller.signal
    /** @type {Promise<FoxMQError>} */
    this.lost = new Promise((resolve) => this.signal.addEventListener('abort', () => resolve(this.signal.reason)))
  }

  get held () {
    return !this.signal.aborted && this.connection.vitals.alive
  }

  /** Whether the term has ended against the holder's will. */
  get interrupted () {
    return !this.held && !this.released
  }

  /** @param {FoxMQError} cause */
  end (cause) {
    this.controller.abort(wrap('claim-lost', `the claim "${this.name}" has ended`, cause))
  }

  /** @param {import('..').WaitOptions} options */
  async release (options = {}) {
    check.options(options)
    const { link } = this.parts
    if (this.released || link.error) return

    this.released = true
    this.end(link.errorAtServer('closed', 'it was released'))
    const left = this.claims.lineFor(this.name).giveUp(this)
    await link.call(`confirm the release of "${this.name}"`, options, (call) => call.wait(left)).catch((error) => {
      if (!link.error) throw error
    })
  }

  /**
   * @param {import('./waiting').Call} call
   * @param {import('./publisher').Outgoing} message
   */
  async send (call, message) {
    if (!this.held) throw await call.wait(this.lost)

    try {
      return await super.send(call, message)
    } catch (error) {
      if (!hasCode(error, 'conflict') || error.condition !== this.fence[0]) throw error
      if (this.held) {
        this.end(error)
        this.claims.lineFor(this.name).giveUp(this)
      }
      throw await this.lost
    }
  }
}

module.exports = { Claims }
