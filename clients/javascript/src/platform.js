// Bytes, time and other basics in Node.js. For a browser, package.json puts platform.browser.js in its place.
const { AsyncLocalStorage } = require('node:async_hooks')
const crypto = require('node:crypto')
const os = require('node:os')
const timers = require('node:timers/promises')

/** @typedef {{ running: boolean }} HandlerContext */

/**
 * Returns a copy, of the kind that the program gets.
 * @param {string | Uint8Array} value
 * @returns {Uint8Array}
 */
function bytesOf (value) {
  return Buffer.from(value)
}

/** @param {Uint8Array} bytes */
function asBuffer (bytes) {
  return bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** @param {Uint8Array} bytes */
function textOf (bytes) {
  return asBuffer(bytes).toString()
}

/**
 * Returns how many bytes it has written. Jest's environment jsdom has no TextEncoder.
 * @param {string} text
 * @param {Uint8Array} target
 */
function writeText (text, target) {
  return asBuffer(target).write(text)
}

/** @param {Uint8Array} bytes */
function base64Of (bytes) {
  return asBuffer(bytes).toString('base64')
}

/** @param {string} text */
function byteLength (text) {
  return Buffer.byteLength(text)
}

/**
 * @param {Uint8Array} a
 * @param {Uint8Array} b
 */
function equalBytes (a, b) {
  return asBuffer(a).equals(b)
}

/** Returns a text that nobody can guess, and that begins with 8 hex digits. */
function randomId () {
  return crypto.randomUUID()
}

/**
 * Returns 8 hex digits. They end client IDs, so they must not change between releases.
 * @param {string} text
 */
function shortHash (text) {
  return crypto.createHash('sha256').update(text).digest('hex').slice(0, 8)
}

const { hrtime } = process // a program's test may replace it later, in its own thread alone
const SLEEP_CHECK_EVERY = 250

let slept = 0
let sleepCheckedAt = -Infinity

/** Returns milliseconds, by a clock that all threads share, and that counts a machine's sleep. */
function now () {
  if (process.platform === 'linux') checkSleep()
  return timeAwake() + slept
}

function timeAwake () {
  return Number(hrtime.bigint()) / 1e6
}

/**
 * On Linux, hrtime stands still during a sleep, but the uptime does not. That is too slow to read
 * for each message, so the wall clock says when to look. Setting that clock does no harm.
 */
function checkSleep () {
  if (Math.abs(Date.now() - sleepCheckedAt) < SLEEP_CHECK_EVERY) return

  sleepCheckedAt = Date.now()
  slept = Math.max(1000 * os.uptime() - timeAwake(), 0)
}

/**
 * Returns a function that cancels the timer.
 * @param {number} delay
 * @param {() => void} fire
 */
function startTimer (delay, fire) {
  const timer = setTimeout(fire, delay)
  return () => clearTimeout(timer)
}

/**
 * It does not keep the process alive.
 * @param {number} delay
 */
function sleep (delay) {
  return timers.setTimeout(delay, undefined, { ref: false })
}

/**
 * Resolves when the event loop has had a turn.
 * @returns {Promise<void>}
 */
function nextTurn () {
  return new Promise((resolve) => setImmediate(resolve))
}

/**
 * Reports whether the sockets need a turn of the event loop before the program gets more work.
 * In Node.js they have a thread of their own.
 * @returns {boolean}
 */
function mustGiveWay () {
  return false
}

/**
 * Returns memory that a transport can share with its connection.
 * @param {number} size
 * @returns {ArrayBufferLike}
 */
function sharedMemory (size) {
  return new SharedArrayBuffer(size)
}

/** @param {string} text */
function emitWarning (text) {
  process.emitWarning(text, 'FoxMQWarning')
}

/** @type {AsyncLocalStorage<HandlerContext>} follows a job's handler through all that it calls */
const currentHandler = new AsyncLocalStorage()

module.exports = {
  bytesOf,
  textOf,
  writeText,
  base64Of,
  byteLength,
  equalBytes,
  randomId,
  shortHash,
  now,
  startTimer,
  sleep,
  nextTurn,
  mustGiveWay,
  sharedMemory,
  emitWarning,
  currentHandler
}
