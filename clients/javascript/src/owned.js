// An owned value ends with its connection, so each new connection writes it again.
const check = require('./check')
const { hasCode } = require('./errors')
const { bytesOf } = require('./platform')

class Owned {
  /**
   * @param {import('./publisher').Publisher} publisher
   * @param {string} topic
   * @param {Map<string, Owned>} owned the client's values, to which this one adds itself until it is released
   */
  constructor (publisher, topic, owned) {
    this.publisher = publisher
    this.link = publisher.link
    this.topic = topic
    this.owned = owned

    /** @type {Uint8Array | undefined} the latest value that has, or may have, taken effect */
    this.value = undefined
    /** @type {import('./connection').Connection | undefined} the last one that was given the value */
    this.writtenOn = undefined
    this.writing = 0
    owned.set(topic, this)
  }

  get released () {
    return this.owned.get(this.topic) !== this
  }

  /**
   * @param {import('..').Payload} payload
   * @param {import('..').WaitOptions} options
   */
  async set (payload, options = {}) {
    if (this.released) throw this.link.errorAtServer('closed', `cannot set "${this.topic}": it was released`)
    const value = check.payload(payload)
    if (value.length === 0) throw new TypeError('an owned value must not be empty; release deletes it')
    check.options(options)

    this.writing++
    try {
      await this.write('own', value, { 'foxmq-until': 'connection' }, options)
      this.value = value
      this.writtenOn = this.link.connection
    } catch (error) {
      if (hasCode(error, 'unknown')) this.value = value
      throw error
    } finally {
      this.writing--
      this.restore()
    }
  }

  /** Writes the value on a connection that lacks it, unless a newer one is on its way. */
  restore () {
    const { connection } = this.link
    if (!connection || connection === this.writtenOn || this.writing > 0 || !this.value || this.released) return

    this.writtenOn = connection
    this.set(this.value, { timeout: Infinity }).catch((error) => {
      if (!this.link.error) this.link.report(error)
    })
  }

  /** @param {import('..').WaitOptions} options */
  async release (options = {}) {
    check.options(options)
    if (this.released) return
    this.owned.delete(this.topic)

    const mayExist = this.writing > 0 || (this.value && this.link.connection)
    if (!mayExist) return

    // The deletion goes on after a timeout, since nobody else would delete the value.
    const deleted = this.write('release', bytesOf(''), { 'foxmq-if': 'mine' }, { timeout: Infinity })
    await this.link.awaitRelease(this.topic, deleted, options).catch((error) => {
      if (!hasCode(error, 'conflict')) throw error
    })
  }

  /**
   * These writes have no ID: the effect of an earlier attempt has ended with its connection.
   * @param {string} verb
   * @param {Uint8Array} payload
   * @param {import('..').Properties} userProperties
   * @param {import('..').WaitOptions} options
   */
  write (verb, payload, userProperties, options) {
    /** @type {import('./outgoing').Outgoing} */
    const message = { topic: this.topic, payload, qos: 1, retain: true, userProperties, idempotent: true }
    return this.link.call(`${verb} "${this.topic}"`, options, (call) => this.publisher.send(call, message))
  }
}

module.exports = { Owned }
