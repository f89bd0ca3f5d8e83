// A won bid that ends with its connection. Each new connection bids again, and may find that another client has won.
const check = require('./check')
const { hasCode } = require('./errors')
const { Deferred, ignore } = require('./waiting')

/** @typedef {import('./waiting').Call} Call */

const LOOK_AGAIN_AFTER = 100

class Bid {
  /**
   * @param {import('./writer').Parts} parts
   * @param {string} topic
   * @param {import('./outgoing').Outgoing['payload']} payload
   */
  constructor (parts, topic, payload) {
    this.parts = parts
    this.link = parts.link
    this.topic = topic
    this.payload = payload

    /** @type {string | undefined} that of the latest win */
    this.version = undefined
    /** @type {import('./connection').Connection | undefined} */
    this.wonOn = undefined
    /** @type {Promise<void> | undefined} */
    this.renewal = undefined

    /** @type {Deferred<import('./errors').FoxMQError>} */
    this.ended = new Deferred()
    this.lost = this.ended.promise
  }

  get hasEnded () {
    return !this.link.observers.has(this)
  }

  /**
   * Resolves to whether the bid has won.
   * @param {import('..').WaitOptions} options
   */
  async place (options) {
    try {
      await this.link.call(`bid on "${this.topic}"`, options, (call) => this.send(call))
    } catch (error) {
      if (hasCode(error, 'conflict')) return false
      throw error
    }

    this.link.observers.add(this)
    if (this.link.error) this.closed(this.link.error)
    return true
  }

  /**
   * A bid has no ID: the win of an earlier attempt has ended with its connection.
   * @param {Call} call
   */
  async send (call) {
    const { version } = await this.parts.publisher.send(call, {
      topic: `$foxmq/first/${this.topic}`,
      payload: this.payload,
      qos: 1,
      retain: true,
      userProperties: { 'foxmq-until': 'connection' },
      idempotent: true
    })
    this.version = version
    this.wonOn = this.link.connection
  }

  up () {
    this.renewal ??= this.link.call(`bid on "${this.topic}" again`, { timeout: Infinity }, (call) => this.renew(call))
      .catch((error) => this.closed(error))
      .finally(() => { this.renewal = undefined })
  }

  /** @param {Call} call */
  async renew (call) {
    while (!this.hasEnded && (!this.wonOn || this.wonOn.error)) {
      try {
        await this.send(call)
      } catch (error) {
        if (!hasCode(error, 'conflict') || await this.isTaken(call)) throw error
        await call.sleep(LOOK_AGAIN_AFTER)
      }
    }
  }

  /**
   * The cluster deletes a connection's values one by one, so a bid can lose to its own earlier win.
   * @param {Call} call
   */
  async isTaken (call) {
    const winner = (await this.parts.reader.read(call, [this.topic])).get(this.topic)
    return winner !== undefined && winner.version !== this.version
  }

  /** @param {import('./errors').FoxMQError} cause */
  closed (cause) {
    this.link.observers.delete(this)
    this.ended.resolve(cause)
  }

  /** @param {import('..').WaitOptions} options */
  async release (options = {}) {
    check.options(options)
    if (this.hasEnded) return
    this.closed(this.link.errorAtServer('closed', `the bid on "${this.topic}" was released`))

    // The deletion goes on after a timeout. Without a connection, the cluster deletes the bid by itself.
    const deleted = this.remove()
    if (this.link.connection) await this.link.awaitRelease(this.topic, deleted, options)
    else deleted.catch(ignore)
  }

  async remove () {
    await this.renewal
    if (!this.wonOn || this.wonOn.error) return

    /** @type {import('./outgoing').Outgoing} */
    const deletion = {
      topic: this.topic,
      payload: check.payload(''),
      qos: 1,
      retain: true,
      userProperties: { 'foxmq-if': `${this.version}` },
      idempotent: true
    }
    try {
      await this.link.call(`release "${this.topic}"`, { timeout: Infinity }, (call) => this.parts.publisher.send(call, deletion))
    } catch (error) {
      if (!hasCode(error, 'conflict')) throw error
    }
  }
}

module.exports = { Bid }
