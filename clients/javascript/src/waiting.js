// Promises, timers and signals.

const MAX_TIMER = 2 ** 31 - 1

/** A timer that is this late was held up by code that blocked the event loop. */
const BLOCKED = 500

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
  let timer = 0

  /** @param {number} left */
  function start (left) {
    timer = setTimeout(left > MAX_TIMER ? () => start(left - MAX_TIMER) : fire, Math.min(left, MAX_TIMER))
  }

  start(delay)
  return () => clearTimeout(timer)
}

/**
 * Starts the timer for an answer. If blocking code delays it, the answer may wait unread, so it gets more time, once.
 * @param {number} delay
 * @param {() => void} fire
 */
function startTimeout (delay, fire) {
  const due = performance.now() + delay
  let cancel = after(delay, () => {
    const late = performance.now() - due
    if (late < BLOCKED) fire()
    else cancel = after(Math.min(late, delay), fire)
  })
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
