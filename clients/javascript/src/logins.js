// Keeps a client from getting its host banned, by repeating a login that a server has begun to refuse.
//
// A password that is refused twice in a row is stale, and a new one ends the pause. A function that makes a new one each
// time has no stale password, so its refusals keep their pauses.
const { BAD_PASSWORD, NOT_AUTHORIZED } = require('./errors')
const { equalBytes } = require('./platform')
const { Deferred, after } = require('./waiting')

/**
 * Takes the outcome of a login, which is nothing if it was accepted. Only the first call counts.
 * @typedef {(failure?: { reasonCode?: number }, password?: Uint8Array) => void} Report
 *
 * @typedef {object} Pause
 * @property {number} length
 * @property {number} end
 * @property {Uint8Array} [password] that of the refusal
 * @property {number} askAt when to look for a new password
 */

// The pause after a refusal doubles, so a server sees at most 6 refusals in the first minute, and then 2 a minute.
const FIRST_PAUSE = 1000
const MAX_PAUSE = 30000

/**
 * @param {Uint8Array | undefined} a
 * @param {Uint8Array | undefined} b
 */
function isSamePassword (a, b) {
  return a && b ? equalBytes(a, b) : a === b
}

/** One link tries a server, while the others wait for its answer. All pause after a refusal. */
class Logins {
  constructor () {
    /** For how long a link waits for the login of another. */
    this.patience = 2000
    /** @type {Map<string, Deferred>} by the target's label */
    this.attempts = new Map()
    /** @type {Map<string, Pause>} */
    this.pauses = new Map()
  }

  /**
   * Resolves to undefined if the link must skip the server.
   * @param {string} label
   * @returns {Promise<Report | undefined>}
   */
  async enter (label) {
    const other = this.attempts.get(label)
    if (other) await this.awaitAnswer(other)

    const pause = this.pauses.get(label)
    if (pause && (performance.now() < pause.end || this.attempts.has(label))) return undefined
    return this.begin(label)
  }

  /**
   * Ends the pause if a stale password has been replaced.
   * @param {string} label
   * @param {() => Promise<Uint8Array | undefined>} ask
   */
  async lookForNewPassword (label, ask) {
    const pause = this.pauses.get(label)
    if (!pause || performance.now() < pause.askAt || performance.now() >= pause.end) return

    pause.askAt = performance.now() + FIRST_PAUSE
    const password = await ask().catch(() => pause.password) // the next attempt reports a function that fails
    const isRenewed = !isSamePassword(password, pause.password)
    if (isRenewed && this.pauses.get(label) === pause) this.pauses.set(label, { ...pause, end: performance.now() })
  }

  /** @param {Deferred} other */
  async awaitAnswer (other) {
    /** @type {Deferred} */
    const late = new Deferred()
    await Promise.race([other.promise, late.promise]).finally(after(this.patience, late.resolve))
  }

  /**
   * @param {string} label
   * @returns {Report}
   */
  begin (label) {
    /** @type {Deferred} */
    const ended = new Deferred()
    if (!this.attempts.has(label)) this.attempts.set(label, ended)

    let reported = false
    return (failure, password) => {
      if (reported) return
      reported = true

      if (!failure) this.pauses.clear()
      else if (failure.reasonCode === BAD_PASSWORD || failure.reasonCode === NOT_AUTHORIZED) this.pause(label, password)

      if (this.attempts.get(label) === ended) this.attempts.delete(label)
      ended.resolve()
    }
  }

  /**
   * @param {string} label
   * @param {Uint8Array | undefined} password
   */
  pause (label, password) {
    const last = this.pauses.get(label)
    if (last && performance.now() < last.end) return // the server was slow, so several links have tried it together

    const length = last ? Math.min(2 * last.length, MAX_PAUSE) : FIRST_PAUSE
    const isStale = last && isSamePassword(last.password, password)
    const askAt = isStale ? performance.now() + FIRST_PAUSE : Infinity
    this.pauses.set(label, { length, end: performance.now() + length, password, askAt })
  }
}

module.exports = { Logins }
