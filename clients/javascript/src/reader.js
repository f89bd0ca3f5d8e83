// Reads retained values for get, list and transact.
const { checkReadable } = require('./feeds')
const { Fifo } = require('./fifo')
const { apply } = require('./message')
const { Deferred } = require('./waiting')

/**
 * @typedef {import('./waiting').Call} Call
 * @typedef {Map<string, import('./message').Message>} Values
 */

/** Further reads wait, because a node limits the subscriptions of a client. */
const MAX_READS = 256

class Reader {
  /** @param {import('./feeds').Feeds} feeds */
  constructor (feeds) {
    this.feeds = feeds
    /** @type {Set<Deferred>} */
    this.running = new Set()
    /** @type {Fifo<Deferred>} */
    this.waiting = new Fifo()
  }

  /**
   * @param {Call} call
   * @param {string[]} filters
   * @returns {Promise<Values>}
   */
  async read (call, filters) {
    for (const filter of filters) checkReadable(filter, { state: true })
    if (filters.length === 0) return new Map()

    /** @type {Deferred} */
    const turn = new Deferred()
    this.waiting.push(turn)
    this.admit()
    try {
      await call.wait(turn.promise)
      return await this.readTogether(call, filters)
    } finally {
      this.waiting.delete(turn)
      this.running.delete(turn)
      this.admit()
    }
  }

  admit () {
    while (this.waiting.size > 0 && this.running.size < MAX_READS) {
      const turn = this.waiting.shift()
      this.running.add(turn)
      turn.resolve()
    }
  }

  /**
   * Follows the changes of each filter until the last has its snapshot, so all values are of that moment.
   * @param {Call} call
   * @param {string[]} filters
   */
  async readTogether (call, filters) {
    /** @type {Deferred<Values>} */
    const result = new Deferred()
    /** @type {Values} */
    const values = new Map()
    const complete = new Set()

    const removers = filters.map((filter) => this.feeds.listen(filter, {
      begin (messages) {
        for (const message of messages) apply(values, message)
        complete.add(filter)
        if (complete.size === filters.length) result.resolve(new Map(values))
      },
      receive: (message) => apply(values, message),
      interrupt () {
        values.clear()
        complete.clear()
      },
      fail: result.reject
    }))

    try {
      return await call.wait(result.promise)
    } finally {
      for (const remove of removers) remove()
    }
  }
}

module.exports = { Reader }
