// A won bid that ends with its connection. Each new connection bids again, and may find that another client has won.
const check = require('./check')
const { hasCode, wrap } = require('./errors')
const { randomId } = require('./platform')
const { Deferred, ignore } = require('./waiting')

/**
 * @typedef {import('./waiting').Call} Call
 * @typedef {import('./connection').Connection} Connection
 * @typedef {import('./errors').FoxMQError} FoxMQError
 */

const LOOK_AGAIN_AFTER = 100

class Bid {
  /**
   * Bids in the background, so that a win is also released if its caller has left.
   * @param {import('./writer').Parts} parts
   * @param {string} topic
   * @param {import('./outgoing').Outgoing['payload']} payload
   * @param {Map<string, Promise<unknown>>} ending by topic: resolves when the client's ended bids are gone
   */
  constructor (parts, topic, payload, ending) {
    this.parts = parts
    this.link = parts.link
    this.topic = topic
    this.payload = payload
    this.ending = ending
    /** Tells this bid's wins from those of others. */
    this.id = randomId()

    /** @type {Connection | undefined} */
    this.firstSentOn = undefined
    /** @type {{ version?: string, connection?: Connection }} */
    this.latestWin = {}
    this.hasEnded = false
    this.wake = ignore

    /** @type {Deferred} */
    this.won = new Deferred()
    /** @type {Deferred<FoxMQError>} */
    this.ended = new Deferred()
    this.lost = this.ended.promise

    this.link.observers.add(this)
    /** Rejects if the bid could not be deleted. */
    this.deleted = this.link.call(`bid on "${topic}"`, { timeout: Infinity }, (call) => this.keep(call))
      .catch((error) => this.end(error))
      .then(() => this.remove())
    this.deleted.catch(ignore)
  }

  get isHeld () {
    const { connection } = this.latestWin
    return connection !== undefined && !connection.error
  }

  /**
   * Resolves to whether the bid has won.
   * @param {import('..').WaitOptions} options
   */
  async outcome (options) {
    if (options.signal?.aborted) this.end(this.link.errorAtServer('aborted', 'the call was aborted'))
    try {
      await this.link.call(`bid on "${this.topic}"`, options, (call) => call.wait(this.won.promise))
      return true
    } catch (thrown) {
      const error = /** @type {FoxMQError} */ (thrown)
      if (error.code === 'conflict') return false

      const isOpen = this.firstSentOn && !this.hasEnded
      this.end(error)
      throw isOpen ? wrap('unknown', `the bid on "${this.topic}" has no answer, and is released if it wins`, error) : error
    }
  }

  up () {
    this.wake()
  }

  /** @param {FoxMQError} cause */
  end (cause) {
    if (this.hasEnded) return
    this.hasEnded = true
    this.link.observers.delete(this)
    this.won.reject(cause)
    this.ended.resolve(cause)
    this.wake()

    const gone = Promise.allSettled([this.ending.get(this.topic), this.deleted]).then(() => {
      if (this.ending.get(this.topic) === gone) this.ending.delete(this.topic)
    })
    this.ending.set(this.topic, gone)
  }

  /** @param {import('..').WaitOptions} options */
  async release (options = {}) {
    check.options(options)
    this.end(this.link.errorAtServer('closed', `the bid on "${this.topic}" was released`))

    // The deletion goes on after a timeout. Without a connection, the cluster deletes the bid by itself.
    if (this.link.connection) await this.link.awaitRelease(this.topic, this.deleted, options)
  }

  /** @param {Call} call */
  async keep (call) {
    // A bid whose caller has left may still win for a moment, and this one must not lose to it.
    await call.wait(this.ending.get(this.topic))

    while (!this.hasEnded) {
      if (this.link.connection && !this.isHeld) await this.place(call)
      else await call.wait(new Promise((resolve) => { this.wake = () => resolve(undefined) }))
    }
  }

  /** @param {Call} call */
  async place (call) {
    this.firstSentOn = this.firstSentOn ?? this.link.connection
    try {
      const { version } = await this.write(call, `$foxmq/first/${this.topic}`, this.payload, { 'foxmq-until': 'connection' })
      this.latestWin = { version, connection: this.link.connection }
      this.won.resolve()
    } catch (error) {
      if (!hasCode(error, 'conflict') || await this.hasRival(call)) throw error
      await call.sleep(LOOK_AGAIN_AFTER)
    }
  }

  /**
   * The cluster deletes an ended connection's values one by one, so a bid can lose to its own earlier win.
   * @param {Call} call
   */
  async hasRival (call) {
    if (!this.firstSentOn?.error) return true

    const winner = (await this.parts.reader.read(call, [this.topic])).get(this.topic)
    return winner !== undefined && new TextDecoder().decode(winner.correlationData) !== this.id
  }

  async remove () {
    if (!this.isHeld) return

    const unchanged = { 'foxmq-if': `${this.latestWin.version}` }
    try {
      await this.link.call(`release "${this.topic}"`, { timeout: Infinity }, (call) => (
        this.write(call, this.topic, check.payload(''), unchanged)
      ))
    } catch (error) {
      if (!hasCode(error, 'conflict')) throw error
    }
  }

  /**
   * These writes have no foxmq-once: the effect of an earlier attempt has ended with its connection.
   * @param {Call} call
   * @param {string} topic
   * @param {import('./outgoing').Outgoing['payload']} payload
   * @param {import('..').Properties} userProperties
   */
  write (call, topic, payload, userProperties) {
    const properties = { correlationData: check.payload(this.id) }
    return this.parts.publisher.send(call, { topic, payload, qos: 1, retain: true, userProperties, properties, idempotent: true })
  }
}

module.exports = { Bid }
