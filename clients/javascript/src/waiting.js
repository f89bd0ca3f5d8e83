// Promises, timers and signals.
const { startTimer } = require('./platform')

const MAX_TIMER = 2 ** 31 - 1
const TIMEOUT_STEPS = 8

function ignore () {}

/**
 * A promise that is settled from outside, and whose rejection nobody has to handle.
 * @template [T=void]
 */
class Deferred {
  constructor () {
    /** @type {(value: T) => void} */
    this.resolve = ignore
    /** @type {(error: unknown) => void} */
    this.reject = ignore
    /** @type {Promise<T>} */
    this.promise = new Promise((resolve, reject) => {
      this.resolve = resolve
      this.reject = reject
    })
    this.promise.catch(ignore)
  }
}

/**
 * Calls a function after a delay of any length, and returns a function that cancels this.
 * @param {number} delay
 * @param {() => void} fire
 */
function after (delay, fire) {
  let cancel = ignore

  /** @param {number} left */
  function start (left) {
    cancel = startTimer(Math.min(left, MAX_TIMER), left > MAX_TIMER ? () => start(left - MAX_TIMER) : fire)
  }

  start(delay)
  return () => cancel()
}

/**
 * Starts the timer for an answer. No answer is read while code blocks, so the time runs in steps, and a block uses up only one.
 * @param {number} delay
 * @param {() => void} fire
 */
function startTimeout (delay, fire) {
  let cancel = ignore

  /** @param {number} left */
  function step (left) {
    // The last timer lets the event loop read what has arrived during the last step.
    cancel = left > 0 ? after(Math.ceil(delay / TIMEOUT_STEPS), () => step(left - 1)) : after(0, fire)
  }

  step(TIMEOUT_STEPS)
  return () => cancel()
}

/**
 * All calls share one listener of a signal, because Node.js warns of more than ten.
 * @type {WeakMap<AbortSignal, Set<() => void>>}
 */
const abortListeners = new WeakMap()

/**
 * Calls a function when the signal aborts, or now if it has. Returns a function that cancels this.
 * @param {AbortSignal | undefined} signal
 * @param {() => void} listener
 * @returns {() => void}
 */
function onAbort (signal, listener) {
  if (signal?.aborted) listener()
  if (!signal || signal.aborted) return ignore

  const listeners = abortListeners.get(signal) ?? new Set()
  if (!abortListeners.has(signal)) {
    abortListeners.set(signal, listeners)
    signal.addEventListener('abort', () => listeners.forEach((each) => each()))
  }
  listeners.add(listener)
  return () => listeners.delete(listener)
}

/** One call of the API. It waits for one thing at a time, until it is cancelled. */
class Call {
  /** @param {string} action completes "cannot …" in errors */
  constructor (action) {
    this.action = action
    /** @type {Error | undefined} */
    this.error = undefined
    /** @type {(error: Error) => void} */
    this.wake = ignore
  }

  /** @param {Error} error */
  cancel (error) {
    this.error = this.error ?? error
    this.wake(this.error)
  }

  throwIfCancelled () {
    if (this.error) throw this.error
  }

  /**
   * @template T
   * @param {T | Promise<T>} promise
   * @returns {Promise<T>}
   */
  wait (promise) {
    return new Promise((resolve, reject) => {
      this.wake = reject
      Promise.resolve(promise).then(resolve, reject)
      this.throwIfCancelled()
    })
  }

  /** @param {number} delay */
  sleep (delay) {
    /** @type {Deferred} */
    const slept = new Deferred()
    const cancel = after(delay, slept.resolve)
    return this.wait(slept.promise).finally(cancel)
  }
}

module.exports = { Call, Deferred, after, ignore, onAbort, startTimeout }
