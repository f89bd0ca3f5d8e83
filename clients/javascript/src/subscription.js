// A subscription yields each message at most once, and says when some may be missing.
const { wrap } = require('./errors')
const { Stream } = require('./stream')

/**
 * @typedef {import('./message').Message} Message
 * @typedef {import('./errors').FoxMQError} FoxMQError
 */

/** @extends {Stream<Message>} */
class Subscription extends Stream {
  /**
   * @param {import('./feeds').Feeds} feeds
   * @param {string} filter
   * @param {(error: FoxMQError) => void} onGap
   */
  constructor (feeds, filter, onGap) {
    super(feeds, filter)
    this.onGap = onGap
    this.begun = false
    this.overflowing = false
    /** @type {FoxMQError | undefined} */
    this.interruption = undefined

    // The position up to which the retained messages are known.
    this.index = 0
    this.number = 0
    /** The latest moment of the messages so far. */
    this.newest = ''
  }

  /**
   * @param {Message[]} messages
   * @param {number} index
   */
  begin (messages, index) {
    this.tellInterruption()

    // A restored cluster uses positions again, and may have passed the old one already.
    const restored = index < this.index
    const unknown = messages.filter((message) => restored || !message.version || this.isNew(message) || momentOf(message, this.newest) > this.newest)
    for (const message of unknown) {
      this.note(message)
      if (this.begun) this.receive(message)
      else this.push(message)
    }

    // Lower positions are new again, even if an operator has set the time back.
    if (restored) {
      const [time] = this.newest.split(' ')
      this.newest = [this.newest, momentOf({ properties: { 'foxmq-time': time }, index, number: 0 })].sort()[0]
    }

    this.begun = true
    this.index = index
    this.number = Infinity
  }

  live () {
    this.opened.resolve()
  }

  /** @param {Message} message */
  isNew ({ index, number }) {
    return index > this.index || (index === this.index && number > this.number)
  }

  /** @param {Message} message */
  note (message) {
    const moment = momentOf(message, this.newest)
    if (message.version && moment > this.newest) this.newest = moment
  }

  /** @param {Message} message */
  receive (message) {
    this.note(message)
    if (this.isNew(message)) {
      this.index = message.index
      this.number = message.number
    }

    if (this.full && !this.overflowing) this.tellGap(this.link.errorAtServer('overflow', '64 MiB of them are unread'))
    this.overflowing = this.full
    if (!this.full) this.push(message, message.size)
  }

  /** @param {FoxMQError} cause */
  interrupt (cause) {
    this.interruption = cause
  }

  /** The gap is told when it is over, so whatever onGap reads covers it. */
  tellInterruption () {
    if (this.interruption) this.tellGap(this.interruption)
    this.interruption = undefined
  }

  /** @param {FoxMQError} cause */
  tellGap (cause) {
    this.link.notify(this.onGap, wrap('gap', `messages on "${this.filter}" may be missing`, cause))
  }
}

/**
 * Returns a text that orders messages also across a restore, which uses positions again. An operator may set the
 * time back, so it counts as no earlier than that of the moment to compare with.
 * @param {Pick<Message, 'properties' | 'index' | 'number'>} message
 */
function momentOf ({ properties, index, number }, other = '') {
  const time = [properties['foxmq-time'], other.split(' ')[0]].sort()[1]
  return `${time} ${`${index}`.padStart(20, '0')} ${`${number}`.padStart(10, '0')}`
}

module.exports = { Subscription, momentOf }
