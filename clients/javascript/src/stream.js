// What subscriptions and watches share: a bounded buffer that is read as an async iterator.
const check = require('./check')
const { hasCode } = require('./errors')
const { Fifo } = require('./fifo')
const { mustGiveWay, nextTurn } = require('./platform')
const { Deferred, onAbort } = require('./waiting')

const MAX_BUFFERED_BYTES = 64 << 20
const ITEM_OVERHEAD = 512

/** @template T */
class Stream {
  /**
   * @param {import('./feeds').Feeds} feeds
   * @param {string} filter
   */
  constructor (feeds, filter) {
    this.feeds = feeds
    this.link = feeds.link
    this.filter = filter

    /** @type {Fifo<{ item: T, size: number }>} */
    this.buffer = new Fifo()
    this.bytes = 0
    /** @type {Set<Deferred>} */
    this.readers = new Set()

    /** @type {Deferred} */
    this.opened = new Deferred()
    /** @type {(() => void)[]} */
    this.cleanups = []
    this.ended = false
    /** @type {Error | undefined} */
    this.error = undefined
  }

  /**
   * @param {import('./feeds').Listener} listener
   * @param {import('..').WaitOptions} options
   */
  async open (listener, options) {
    try {
      await this.link.call(`subscribe to "${this.filter}"`, options, (call) => {
        this.cleanups.push(this.feeds.listen(this.filter, listener))
        return call.wait(this.opened.promise)
      })
    } catch (error) {
      this.close()
      throw error
    }

    this.cleanups.push(onAbort(options.signal, () => {
      this.fail(this.link.errorAtServer('aborted', `reading "${this.filter}" was aborted`, options.signal?.reason))
      this.clear()
    }))
    return this
  }

  get full () {
    return this.bytes >= MAX_BUFFERED_BYTES
  }

  /**
   * @param {T} item
   * @param {number} [bytes] is left out for the first snapshot, which may have any size
   */
  push (item, bytes) {
    const size = bytes === undefined ? 0 : bytes + ITEM_OVERHEAD
    this.buffer.push({ item, size })
    this.bytes += size
    this.wakeReaders()
  }

  /** @returns {T | undefined} */
  take () {
    if (this.buffer.size === 0) return undefined
    const { item, size } = this.buffer.shift()
    this.bytes -= size
    return item
  }

  clear () {
    this.buffer = new Fifo()
    this.bytes = 0
  }

  wakeReaders () {
    for (const reader of this.readers) reader.resolve()
    this.readers.clear()
  }

  /**
   * @param {import('..').WaitOptions} options
   * @returns {Promise<IteratorResult<T, undefined>>}
   */
  async next (options = {}) {
    check.options(options)
    const { timeout = Infinity, signal } = options

    // A loop over buffered items would never return to the event loop.
    while (mustGiveWay()) await nextTurn()

    let value = signal?.aborted ? undefined : this.take()
    try {
      value = value ?? await this.link.call(`receive from "${this.filter}"`, { timeout, signal }, (call) => this.awaitItem(call))
    } catch (error) {
      if (!this.ended) throw error
    }

    if (value) return { done: false, value }
    if (this.error) throw this.error
    return { done: true, value: undefined }
  }

  /** @param {import('./waiting').Call} call */
  async awaitItem (call) {
    for (;;) {
      const item = this.take()
      if (item || this.ended) return item

      /** @type {Deferred} */
      const reader = new Deferred()
      this.readers.add(reader)
      await call.wait(reader.promise).finally(() => this.readers.delete(reader))
    }
  }

  /** @returns {AsyncIterator<T, undefined>} */
  [Symbol.asyncIterator] () {
    return {
      next: () => this.next(),
      return: async () => {
        this.close()
        return { done: true, value: undefined }
      }
    }
  }

  /** @param {Error} error */
  fail (error) {
    if (this.ended) return
    this.opened.reject(error)

    if (hasCode(error, 'closed')) this.clear()
    else this.error = error
    this.end()
  }

  close () {
    this.clear()
    this.end()
  }

  end () {
    this.ended = true
    for (const cleanup of this.cleanups.splice(0)) cleanup()
    this.wakeReaders()
  }
}

module.exports = { Stream }
