// Sends messages in order, and again after a reconnect if that cannot have a second effect.
//
// A message whose answer is lost may have been refused, and a later one applied. Another attempt would then break the
// order. So after a reconnect, probes first ask which messages have taken effect.
const { userProperty, versionOf } = require('./codec')
const { QUOTA_EXCEEDED, SLOW_UPLOAD, FoxMQError, wrap } = require('./errors')
const { Fifo } = require('./fifo')
const { OnceIds } = require('./once')
const { impossibleCondition, packetOf, probeOf, sizeOf, withCondition } = require('./outgoing')
const { Deferred, onAbort } = require('./waiting')
const { Warnings } = require('./warnings')

/**
 * @typedef {import('./outgoing').Outgoing} Outgoing
 * @typedef {{ condition: string, resuming: boolean, signal: AbortSignal }} Fence the claim that a message needs
 *
 * @typedef {object} Pending
 * @property {string} action
 * @property {Outgoing} message
 * @property {Fence} [fence]
 * @property {string} [once] the ID that this client has given it
 * @property {FoxMQError} [noRoom] the refusal of an attempt with that ID
 * @property {boolean} [slow] an attempt may have outlasted the keep alive
 * @property {number} number in the order of the calls
 * @property {number} attempts those that may have taken effect
 * @property {number} losses how many connections have ended while it had no answer
 * @property {number} firstSent by the wall clock, which also runs while the machine sleeps
 * @property {Deferred<{ version?: string }>} result
 */

/** The cluster remembers an ID for two minutes. The rest is the margin for an attempt's way there. */
const ONCE_WINDOW = 100000

const MAX_PENDING_BYTES = 256 << 20
const MESSAGE_OVERHEAD = 1024
const MAX_IN_FLIGHT = 1024
const MAX_DROP_WARNINGS = 8 // in each period

/** The codes of DISCONNECT that blame a packet. Sending it again would end the next connection too. */
const BAD_PACKET = [0x81, 0x82, 0x90, 0x95, 0x99]

const NO_RECIPIENT = 0x10

class Publisher {
  /** @param {import('./link').Link} link */
  constructor (link) {
    this.link = link
    /** @type {Fifo<Pending>} */
    this.waiting = new Fifo()
    /** @type {Set<Pending>} */
    this.sent = new Set()
    /** @type {Set<Pending>} they get an attempt without their IDs, unless that would break the order */
    this.turnedAway = new Set()
    /** @type {Set<Pending>} their calls have ended, but an answer or a probe can still tell whether they have taken effect */
    this.givenUp = new Set()
    /** @type {Fifo<Pending>} they are also waiting, or given up */
    this.unprobed = new Fifo()
    this.probesInFlight = 0
    this.count = 0
    /** The highest number among the finished messages that may have taken effect. */
    this.newest = 0
    this.ids = new OnceIds()
    /** @type {Pending | undefined} the latest unanswered message that has an ID and no condition */
    this.latestWithId = undefined
    /** Also counts the messages whose callers have given up. */
    this.inFlight = 0
    this.bytes = 0
    this.drops = 0
    this.dropWarnings = new Warnings(MAX_DROP_WARNINGS)
    link.observers.add(this)
  }

  /**
   * @param {import('./waiting').Call} call
   * @param {Outgoing} message
   * @param {Fence} [fence]
   */
  async send (call, message, fence) {
    call.throwIfCancelled()
    const size = sizeOf(message) + MESSAGE_OVERHEAD
    if (this.bytes + size > MAX_PENDING_BYTES) {
      throw this.link.errorAtServer('overflow', `cannot ${call.action}: over 256 MiB would be pending; await earlier calls`)
    }

    this.count++
    /** @type {Pending} */
    const pending = {
      action: call.action, message, fence, number: this.count, attempts: 0, losses: 0, firstSent: 0, result: new Deferred()
    }
    this.bytes += size
    this.waiting.push(pending)
    const stopListening = onAbort(fence?.signal, () => {
      if (pending.attempts > 0) return // only the cluster knows its outcome
      this.forget(pending)
      pending.result.reject(fence?.signal.reason)
    })

    try {
      this.sendWaiting()
      return await call.wait(pending.result.promise)
    } catch (error) {
      const interrupted = error instanceof FoxMQError && error === call.error
      if (!interrupted || pending.attempts === 0) throw error

      this.givenUp.add(pending)
      throw unknownOutcome(pending, error)
    } finally {
      this.bytes -= size
      stopListening()
      this.forget(pending)
      pending.result.resolve({}) // ends a flush that waits for it
    }
  }

  /** @param {Pending} pending */
  forget (pending) {
    this.waiting.delete(pending)
    this.sent.delete(pending)
    this.turnedAway.delete(pending)
    if (this.latestWithId === pending) this.latestWithId = undefined
  }

  /** Resolves when the calls so far have ended. */
  flush () {
    return Promise.allSettled([...this.turnedAway, ...this.sent, ...this.waiting.items].map(({ result }) => result.promise))
  }

  sendWaiting () {
    const { connection } = this.link
    if (!connection?.vitals.alive || this.link.error) return

    const window = Math.min(connection.receiveMaximum, MAX_IN_FLIGHT)
    while (this.unprobed.size > 0 && this.probesInFlight < window) this.probe(this.unprobed.shift(), connection)
    if (this.probesInFlight > 0) return

    if (this.turnedAway.size > 0) {
      if (this.inFlight > 0) return
      this.waiting = new Fifo([...this.turnedAway, ...this.waiting.items])
      this.turnedAway.clear()
    }

    while (this.waiting.size > 0 && this.inFlight < window) {
      if (this.waiting.peek().fence?.resuming) return
      if (this.mustAwaitIds(this.waiting.peek())) return

      const pending = this.waiting.shift()
      if (pending.attempts > 0 && !mayRepeat(pending)) this.failForgotten(pending)
      else if (keepsOrder(pending) && pending.number < this.newest) this.askForConflict(pending, connection)
      else this.attempt(pending, connection)
    }
  }

  /**
   * Gives a message its ID, and reports whether it has got none, and must wait for the answers to those that have one.
   * If the connection ended, its unknown outcome would keep them from being sent again.
   * @param {Pending} pending
   */
  mustAwaitIds (pending) {
    const { attempts, message, noRoom } = pending
    if (attempts > 0) return false

    pending.once = noRoom ? undefined : pending.once ?? this.ids.draw(message)
    const lacksId = keepsOrder(pending) && !pending.once && !message.userProperties['foxmq-once']
    return lacksId && this.latestWithId !== undefined && this.sent.has(this.latestWithId)
  }

  /**
   * Asks whether an earlier attempt has taken effect. After the link's own probe, none can still do so.
   * @param {Pending} pending
   * @param {import('./connection').Connection} connection
   */
  probe (pending, connection) {
    this.probesInFlight++
    connection.request(pending.action, probeOf(pending.message, pending.once), (_, answer) => {
      if (connection.error) return
      this.probesInFlight--
      this.givenUp.delete(pending)

      if (answer && userProperty(answer, 'foxmq-repeated')) {
        this.waiting.delete(pending)
        this.onAccepted(pending, answer)
      } else if (answer && mayRepeat(pending)) {
        pending.attempts = 0
      } else {
        this.waiting.delete(pending)
        this.failForgotten(pending)
      }
      this.sendWaiting()
    })
  }

  /** Returns the messages that may have taken effect, if another attempt could break the order. */
  worthProbing () {
    const waiting = [...this.waiting.items]
    const first = waiting.find(keepsOrder)
    const inDoubt = [...waiting, ...this.givenUp].filter(({ attempts, message }) => attempts > 0 && !message.idempotent)
    const last = Math.max(this.newest, ...inDoubt.map(({ number }) => number))
    return first && first.number < last ? inDoubt : []
  }

  /** @param {Pending} pending */
  failForgotten (pending) {
    const cause = this.link.errorAtServer('disconnected', 'the client was offline for too long to send it again')
    this.failUnknown(pending, cause)
  }

  /**
   * Fails an overtaken message. The caller of a conditional one expects a conflict, not some other refusal. So that is
   * sent with one more condition, which never holds. The node names the first one that fails.
   * @param {Pending} pending
   * @param {import('./connection').Connection} connection
   */
  askForConflict (pending, connection) {
    const { action, message, fence, noRoom, result } = pending
    const impossible = impossibleCondition(message)
    if (!impossible || noRoom) {
      this.failOvertaken(pending)
      return
    }

    connection.request(action, packetOf(withCondition(message, impossible), fence?.condition, undefined), (error) => {
      if (connection.error) return
      this.inFlight--
      this.sent.delete(pending)

      if (error?.code === 'conflict' && error.condition !== impossible) result.reject(error)
      else this.failOvertaken(pending)
      this.sendWaiting()
    })

    this.inFlight++
    this.sent.add(pending)
  }

  /** @param {Pending} pending */
  failOvertaken ({ action, fence, noRoom, result }) {
    if (fence?.signal.aborted) {
      result.reject(fence.signal.reason) // any other error would keep the claim from being resumed
      return
    }

    const text = `cannot ${action}: it has had no effect, and a later message may have overtaken it`
    result.reject(noRoom ?? this.link.errorAtServer('refused', text))
  }

  /**
   * @param {Pending} pending
   * @param {FoxMQError} cause
   */
  failUnknown (pending, cause) {
    this.noteEffect(pending)
    pending.result.reject(unknownOutcome(pending, cause))
  }

  /** @param {Pending} pending */
  noteEffect ({ message, number }) {
    // An owned value ends with its connection, so it overtakes nothing. QoS 0 has an order of its own.
    if (message.qos > 0 && !message.idempotent) this.newest = Math.max(this.newest, number)
  }

  /**
   * @param {Pending} pending
   * @param {import('./connection').Connection} connection
   */
  attempt (pending, connection) {
    const { action, message, fence } = pending
    if (pending.attempts === 0) pending.firstSent = Date.now()
    if (pending.once && !message.conditional) this.latestWithId = pending

    connection.request(action, packetOf(message, fence?.condition, pending.once), (error, answer) => {
      if (connection.error) return
      this.inFlight--
      this.givenUp.delete(pending)
      const awaited = this.sent.delete(pending)

      if (!error) this.onAccepted(pending, answer)
      else if (!isWhollyRefused(pending, answer)) this.failUnknown(pending, error)
      else if (awaited) this.onRefused(pending, error)
      this.sendWaiting()
    })

    pending.attempts++
    this.inFlight++
    this.sent.add(pending)
  }

  /**
   * @param {Pending} pending
   * @param {import('./codec').Packet} [answer]
   */
  onAccepted (pending, answer) {
    const { action, message, noRoom, result } = pending
    this.noteEffect(pending)
    if (answer) this.failTurnedAway()
    if (noRoom) this.ids.pause()

    message.dropped = answer && userProperty(answer, 'foxmq-dropped')
    if (message.dropped) this.warnOfDrop(message.topic, message.dropped)

    if (answer?.reasonCode === NO_RECIPIENT && message.topic.startsWith('$to/')) {
      result.reject(this.link.errorAtServer('refused', `cannot ${action}: that client is not connected, and has no session`))
    } else {
      result.resolve({ version: answer && versionOf(answer) })
    }
  }

  /**
   * @param {string} topic
   * @param {string} cause
   */
  warnOfDrop (topic, cause) {
    // A node names no queue. The topic's first level tells most queues apart, but not their jobs.
    this.drops++
    const text = `a queue had no room, and has dropped the job "${topic}" (${cause}; ${this.drops} so far); see \`foxmq status\``
    this.dropWarnings.warn(text, `${cause}/${topic.split('/', 1)[0]}`)
  }

  /**
   * @param {Pending} pending
   * @param {FoxMQError} error
   */
  onRefused (pending, error) {
    if (error.reasonCode === QUOTA_EXCEEDED && pending.once) {
      pending.noRoom = error // perhaps only for the ID
      pending.attempts = 0
      this.turnedAway.add(pending)
      return
    }

    pending.result.reject(error)
  }

  /** A later message may have taken effect, so another attempt would break the order. */
  failTurnedAway () {
    for (const pending of [...this.turnedAway].filter(keepsOrder)) {
      this.turnedAway.delete(pending)
      pending.result.reject(pending.noRoom)
    }
  }

  up () {
    this.sendWaiting()
  }

  /** @param {FoxMQError} error */
  down (error) {
    this.failTurnedAway()

    const again = []
    for (const pending of this.sent) {
      if (error.message.includes(SLOW_UPLOAD)) pending.slow = true
      pending.losses++
      if (pending.message.qos === 0) pending.result.resolve({})
      else if (pending.attempts === 0) again.push(pending) // see askForConflict
      else if (mayRepeat(pending) && !isSuspect(pending, error)) again.push(pending)
      else this.failUnknown(pending, error)
    }

    for (const pending of this.givenUp) {
      if (mayRepeat(pending)) continue
      this.givenUp.delete(pending) // no probe can tell
      this.noteEffect(pending)
    }

    this.waiting = new Fifo([...again, ...this.waiting.items])
    this.sent.clear()
    this.inFlight = 0

    this.unprobed = new Fifo(this.worthProbing())
    this.probesInFlight = 0
    this.givenUp = new Set([...this.givenUp].filter((pending) => this.unprobed.items.has(pending)))
  }
}

/** @param {Pending} pending */
function keepsOrder ({ message }) {
  return message.qos > 0 && !message.idempotent && !message.anyOrder
}

/** @param {Pending} pending */
function mayRepeat ({ firstSent, message, once }) {
  const hasId = Boolean(once ?? message.userProperties['foxmq-once'])
  return message.idempotent || (hasId && Math.abs(Date.now() - firstSent) < ONCE_WINDOW)
}

/**
 * A refusal speaks for earlier attempts only if it comes from a cluster that still remembers the ID.
 * @param {Pending} pending
 * @param {import('./codec').Packet} [answer]
 */
function isWhollyRefused (pending, answer) {
  return pending.attempts === 1 || (answer && mayRepeat(pending))
}

/**
 * Reports whether a message may have ended the connection. The first time, one at QoS 0 is the likelier cause.
 * @param {Pending} pending
 * @param {FoxMQError} error
 */
function isSuspect ({ losses }, { reasonCode = 0 }) {
  return losses > 1 && BAD_PACKET.includes(reasonCode)
}

/**
 * @param {Pending} pending
 * @param {FoxMQError} cause
 */
function unknownOutcome ({ message, slow }, cause) {
  const error = wrap('unknown', `it is unknown whether the message to "${message.topic}" has taken effect`, cause)
  if (slow && !error.message.includes(SLOW_UPLOAD)) error.message += SLOW_UPLOAD
  return error
}

module.exports = { Publisher }
