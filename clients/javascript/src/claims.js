// Claims: the client's place in the line for each name.
const check = require('./check')
const { Claim } = require('./claim')
const { subscriptionIds } = require('./codec')
const { hasCode, wrap } = require('./errors')
const { Message } = require('./message')
const { Deferred, ignore, onAbort } = require('./waiting')

/**
 * @typedef {import('./errors').FoxMQError} FoxMQError
 * @typedef {import('./connection').Connection} Connection
 * @typedef {{ granted: Deferred<Claim>, resumable: boolean, onWaiting?: () => void }} Waiter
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
   * @param {{ resumable: boolean }} kind
   */
  acquire (name, options, { resumable }) {
    check.topic(name, "the claim's name")
    check.text(PREFIX + name, "the claim's name")
    check.options(options, ['onWaiting'])
    const { timeout = Infinity, signal, onWaiting } = options

    return this.parts.link.call(`claim "${name}"`, { timeout, signal }, async (call) => {
      /** @type {Waiter} */
      const waiter = { granted: new Deferred(), resumable, onWaiting }
      const line = this.lineFor(name)
      if (line.behindOthers) this.parts.link.notify(onWaiting, undefined)
      line.waiters.add(waiter)
      line.advance()

      try {
        return await call.wait(waiter.granted.promise)
      } catch (error) {
        const taken = line.behindOthers
        const waited = line.waiters.delete(waiter)
        if (waited) line.advance()
        else waiter.granted.promise.then((claim) => claim.release()).catch(ignore) // granted at the last moment
        throw taken && hasCode(error, 'timeout') ? wrap('timeout', "the name is held, or its last holder's lease runs", error) : error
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
        latest = await this.acquire(name, options, { resumable: false })
        const finished = await runTerm(latest, lead, options.signal)
        if (finished) return finished.result
      }
    } finally {
      await latest?.release().catch(ignore) // the release goes on after a timeout
    }
  }

  /** @param {import('./codec').Packet} packet */
  message (packet) {
    this.lines.get(packet.topic)?.onNotice(new Message(packet).json(), subscriptionIds(packet))
  }

  up () {
    for (const line of this.lines.values()) line.advance()
  }

  /** @param {FoxMQError} error */
  down (error) {
    const lines = [...this.lines.values()]
    for (const line of lines) line.forgetPlace()
    for (const line of lines) line.onDown(error)
  }

  /** @param {FoxMQError} error */
  closed (error) {
    for (const line of this.lines.values()) line.holder?.end(error)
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
    /** That of the SUBSCRIBE without the key; see resume. */
    this.keylessId = 0
    this.behindOthers = false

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
    if (connection && this.holder?.resuming && !this.keylessId) this.keylessId = this.subscribe(connection, {})
    if (this.holder) return

    if (connection && !this.id && (wanted || this.mustPassOn)) this.join(connection)
    if (connection && this.id && !wanted) this.leave(connection)
    if (!wanted && !this.mustPassOn) this.claims.lines.delete(this.topic)
  }

  /** @param {Connection} connection */
  join (connection) {
    this.id = this.subscribe(connection, { 'foxmq-resume': this.link.resumeKey })
    this.mustPassOn = false
  }

  /**
   * @param {Connection} connection
   * @param {import('..').Properties} properties
   */
  subscribe (connection, properties) {
    const id = connection.subscribe(this.topic, { properties }, (error) => {
      if (!error || (id !== this.id && id !== this.keylessId)) return
      for (const waiter of this.waiters) waiter.granted.reject(error)
      this.waiters.clear()
      this.forgetPlace()

      if (this.holder) this.holder.giveUp(error)
      else this.advance()
    })
    return id
  }

  /** @param {Connection} connection */
  leave (connection) {
    this.forgetPlace()
    return connection.unsubscribe(this.topic)
  }

  forgetPlace () {
    this.id = 0
    this.keylessId = 0
    this.behindOthers = false
  }

  /**
   * @param {{ token?: number }} notice without a token, the client must wait
   * @param {number[]} ids
   */
  onNotice ({ token }, ids) {
    const { connection } = this.link
    const keyed = ids.includes(this.id)
    if (!connection?.vitals.alive || !(keyed || ids.includes(this.keylessId))) return

    if (this.holder) {
      if (this.holder.resuming) this.resume(this.holder, connection, { token, keyed })
      return
    }

    if (token) {
      const [first] = this.waiters
      this.waiters.delete(first)
      this.holder = new Claim(this, token, connection, first.resumable)
      first.granted.resolve(this.holder)
    }
    if (!this.behindOthers) this.waiters.forEach(({ onWaiting }) => this.link.notify(onWaiting, undefined))
    this.behindOthers = true
  }

  /**
   * A name that others have held and released meanwhile is granted just like a resumed one. So the client first asks
   * without its key: only a name that was kept for it is withheld then, and granted with the key.
   * @param {Claim} holder
   * @param {Connection} connection
   * @param {{ token?: number, keyed: boolean }} answer
   */
  resume (holder, connection, { token, keyed }) {
    if (!keyed && !token) this.join(connection)
    else if (keyed && token) holder.resume(token, connection)
    else holder.giveUp(this.link.errorAtServer('disconnected', 'the name was passed on while the client reconnected'))
  }

  /** @param {FoxMQError} error */
  onDown (error) {
    const { holder } = this
    if (holder?.resumable && holder.resuming) {
      holder.suspend(error)
      return
    }

    this.holder = undefined
    this.advance()
    holder?.end(error)
  }

  /**
   * Resolves when the cluster has taken the name back, or the claim's connection has ended.
   * @param {Claim} claim
   */
  async passOn (claim) {
    let left
    if (this.holder === claim) {
      this.holder = undefined
      left = this.leave(claim.connection)
    }
    if (claim.connection.error && !this.holder && !this.id) this.mustPassOn = true

    this.advance()
    await left
  }
}

module.exports = { Claims }
