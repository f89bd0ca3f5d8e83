// What platform.js describes, for a page or a Web Worker. It needs no secure context, and no script from another URL.

/** Browsers blur both clocks, by up to 100 ms. */
const CLOCK_JITTER = 250

/** For so long, streams and workers may keep the event loop waiting. */
const TIME_SLICE = 10

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { ignoreBOM: true }) // which keeps it, as Node.js does

let wallOffset = Date.now() - performance.now()
let slept = 0

/**
 * performance.now() may stand still while the machine sleeps, so each leap forward of the wall clock counts as a sleep.
 * If somebody has only set that clock, this costs a reconnect.
 */
function now () {
  const awake = performance.now()
  const offset = Date.now() - awake
  if (offset - wallOffset > CLOCK_JITTER) slept += offset - wallOffset

  wallOffset = offset
  return awake + slept
}

/** @type {MessageChannel | undefined} */
let channel
/** @type {Promise<void> | undefined} */
let turn
/** @type {number | undefined} */
let sliceBegan

/** Unlike a timer, a message is not delayed in a hidden page. */
function nextTurn () {
  channel = channel ?? new MessageChannel()
  const { port1, port2 } = channel

  turn = turn ?? new Promise((resolve) => {
    port1.onmessage = () => {
      turn = undefined
      sliceBegan = undefined
      resolve()
    }
    port2.postMessage(undefined)
  })
  return turn
}

/** The first call after a turn begins a time slice. */
function mustGiveWay () {
  sliceBegan = sliceBegan ?? performance.now()
  nextTurn() // ends the slice
  return performance.now() - sliceBegan > TIME_SLICE
}

/**
 * In a hidden page, Chrome runs timers once a second, but a chain of five or more only once a minute. That would end each
 * connection. A timer that is set in a turn of its own belongs to no chain.
 * @param {number} delay
 * @param {() => void} fire
 */
function startTimer (delay, fire) {
  let timer = 0
  let cancelled = false
  nextTurn().then(() => {
    if (!cancelled) timer = setTimeout(fire, delay)
  })

  return () => {
    cancelled = true
    clearTimeout(timer)
  }
}

/** @param {number} number of 32 bits */
function hexOf (number) {
  return (number >>> 0).toString(16).padStart(8, '0')
}

/**
 * This is FNV-1a, since a browser's own hashes need a secure context.
 * @param {string} text
 */
function shortHash (text) {
  return hexOf(encoder.encode(text).reduce((hash, byte) => Math.imul(hash ^ byte, 0x01000193), 0x811C9DC5))
}

/** A browser cannot follow a handler beyond its first await. */
class CurrentHandler {
  constructor () {
    /** @type {import('./platform').HandlerContext | undefined} */
    this.context = undefined
  }

  /**
   * @template R
   * @param {import('./platform').HandlerContext} context
   * @param {() => R} body
   */
  run (context, body) {
    this.context = context
    try {
      return body()
    } finally {
      this.context = undefined
    }
  }

  getStore () {
    return this.context
  }
}

/** @type {typeof import('./platform')} */
const platform = {
  bytesOf: (value) => typeof value === 'string' ? encoder.encode(value) : new Uint8Array(value),
  textOf: (bytes) => decoder.decode(bytes),
  writeText: (text, target) => encoder.encodeInto(text, target).written ?? 0,
  base64Of: (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')),
  byteLength: (text) => encoder.encode(text).length,
  equalBytes: (a, b) => a.length === b.length && a.every((byte, i) => byte === b[i]),
  randomId: () => Array.from(crypto.getRandomValues(new Uint32Array(4)), hexOf).join(''),
  shortHash,
  now,
  startTimer,
  sleep: (delay) => new Promise((resolve) => startTimer(delay, resolve)),
  nextTurn,
  mustGiveWay,
  sharedMemory: (size) => new ArrayBuffer(size),
  emitWarning: (text) => console.warn(`FoxMQWarning: ${text}`),
  currentHandler: new CurrentHandler()
}

module.exports = platform
