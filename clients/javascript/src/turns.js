// Transactions that read and write one topic conflict with each other, so a client repeats them one at a time.
const { Deferred, after, ignore } = require('./waiting')

/** A function that runs for longer loses its turn, since it may be waiting for a call that is in line behind it. */
const LONGEST_CHANGE = 250

class Turn {
  constructor () {
    /** @type {Deferred} */
    this.ended = new Deferred()
  }

  /**
   * Runs a transaction's function.
   * @template T
   * @param {() => Promise<T>} change
   */
  async run (change) {
    const cancel = after(LONGEST_CHANGE, this.ended.resolve)
    try {
      return await change()
    } finally {
      cancel()
    }
  }

  end () {
    this.ended.resolve()
  }
}

class Turns {
  constructor () {
    /** @type {Map<string, Promise<unknown>>} by topic: resolves when all turns so far have ended */
    this.lines = new Map()
  }

  /**
   * Waits for the topic's earlier turns. The caller must end the new one.
   * @param {import('./waiting').Call} call
   * @param {string} topic
   */
  async take (call, topic) {
    const turn = new Turn()
    const earlier = this.lines.get(topic)
    const line = Promise.all([earlier, turn.ended.promise]).then(ignore)
    this.lines.set(topic, line)
    line.then(() => {
      if (this.lines.get(topic) === line) this.lines.delete(topic)
    })

    try {
      await call.wait(earlier)
      return turn
    } catch (error) {
      turn.end()
      throw error
    }
  }
}

module.exports = { Turn, Turns }
