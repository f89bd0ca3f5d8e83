// Transactions that read and write one topic conflict with each other, so a client repeats them one at a time.
const { Fifo } = require('./fifo')
const { Deferred, after } = require('./waiting')

/** A function that runs for longer loses its turn, since it may be waiting for a call that is in line behind it. */
const LONGEST_CHANGE = 250

/**
 * @typedef {Deferred} Turn a call's place in a line, which resolves when it is the first
 * @typedef {() => Promise<import('..').Writes>} Change the program's function, with its argument
 * @typedef {(change: Change) => Promise<import('..').Writes>} Run
 */

class Turns {
  constructor () {
    /** @type {Map<string, Fifo<Turn>>} by topic; the first turn has begun */
    this.lines = new Map()
  }

  /**
   * Makes an attempt after the topic's earlier ones. The attempt runs the program's function through its argument.
   * @template T
   * @param {import('./waiting').Call} call
   * @param {string} topic
   * @param {(run: Run) => Promise<T>} attempt
   */
  async take (call, topic, attempt) {
    const turn = this.join(topic)
    try {
      await call.wait(turn.promise)
      return await attempt((change) => this.limit(topic, turn, change))
    } finally {
      this.leave(topic, turn)
    }
  }

  /**
   * @param {string} topic
   * @param {Turn} turn
   * @param {Change} change
   */
  async limit (topic, turn, change) {
    const cancel = after(LONGEST_CHANGE, () => this.leave(topic, turn))
    /** @type {import('..').Writes} */
    let writes = {}
    try {
      writes = await change()
      return writes
    } finally {
      cancel()
      if (Object.keys(writes).length === 0) this.dissolve(topic)
    }
  }

  /** @param {string} topic */
  join (topic) {
    const line = this.lines.get(topic) ?? new Fifo()
    this.lines.set(topic, line)

    /** @type {Turn} */
    const turn = new Deferred()
    line.push(turn)
    line.peek().resolve()
    return turn
  }

  /**
   * @param {string} topic
   * @param {Turn} turn
   */
  leave (topic, turn) {
    const line = this.lines.get(topic)
    line?.delete(turn)
    if (line?.size) line.peek().resolve()
    else this.lines.delete(topic)
  }

  /**
   * Lets all waiting calls go on together. If one had nothing to write, the others may have nothing either.
   * @param {string} topic
   */
  dissolve (topic) {
    for (const turn of this.lines.get(topic)?.items ?? []) turn.resolve()
    this.lines.delete(topic)
  }
}

module.exports = { Turns }
