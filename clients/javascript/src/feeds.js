// A connection has only one subscription for each filter. A feed shares it among reads, watches and subscriptions.
//
// A listener begins with a snapshot that was requested after it joined. Each such request has a new subscription
// identifier, which tells its messages from earlier ones, and from those of overlapping filters.
const { subscriptionIds } = require('./codec')
const { NOT_AUTHORIZED } = require('./errors')
const { Message, apply, isNotice, isSame } = require('./message')
const { Warnings } = require('./warnings')

/**
 * @typedef {import('./errors').FoxMQError} FoxMQError
 * @typedef {import('./connection').Connection} Connection
 *
 * @typedef {object} Listener
 * @property {(messages: Message[], index: number) => void} begin gets all that came up to a snapshot's marker
 * @property {(message: Message) => void} receive gets each later message
 * @property {(cause: FoxMQError) => void} interrupt says that messages are missing until the next begin
 * @property {(error: FoxMQError) => void} fail
 * @property {() => void} [live] asks for unordered messages too, and says that they come from now on
 * @property {boolean} [resyncs] it begins again if the node may have withheld messages, after a change of permissions
 * @property {boolean} [begun] it has had a snapshot
 * @property {boolean} [takesTurns] of it and the other listeners of its filter, only one gets each message
 */

const LIVE = { 'foxmq-order': '1', 'foxmq-sender': '1' }
const SNAPSHOT = { 'foxmq-snapshot': '1', 'foxmq-sender': '1' }

/** From this level on, all nodes know foxmq-resync. */
const RESYNC_LEVEL = 10

/** Stands for the client's direct messages, which come without a subscription. */
const DIRECT = '$to/#'

/** @param {string} filter */
function hasSnapshots (filter) {
  return !/^\$(share|SYS|to)(\/|$)/.test(filter)
}

class Feeds {
  /** @param {import('./link').Link} link */
  constructor (link) {
    this.link = link
    /** @type {Map<string, Feed>} */
    this.byFilter = new Map()
    /** @type {Map<number, Feed>} */
    this.byId = new Map()
    /** How many identifiers of replaced subscriptions a feed still accepts. */
    this.earlierIds = 0
    this.warnings = new Warnings()
    /** @type {Connection | undefined} the latest connection that has brought a notice */
    this.notifiedOn = undefined
    link.observers.add(this)
  }

  /**
   * Returns a function that removes the listener.
   * @param {string} filter
   * @param {Listener} listener
   */
  listen (filter, listener) {
    const feed = this.byFilter.get(filter) ?? this.createFeed(filter)
    this.byFilter.set(filter, feed)
    if (listener.takesTurns) feed.takesTurns = true
    feed.waiting.add(listener)
    feed.advance()
    return () => feed.remove(listener)
  }

  /** @param {string} filter */
  createFeed (filter) {
    return new Feed(this, filter)
  }

  /** @param {string} filter */
  unsubscribe (filter) {
    this.link.connection?.unsubscribe(filter)
  }

  /**
   * @param {import('./codec').Packet} packet
   * @param {Connection} connection
   */
  message (packet, connection) {
    if (packet.topic === '$foxmq/snapshot') {
      const { filter, index, stale } = new Message(packet).json()
      if (stale) this.byFilter.get(filter)?.onStale(connection)
      else this.byFilter.get(filter)?.begin(index)
    } else if (packet.topic.startsWith('$to/')) {
      this.byFilter.get(DIRECT)?.deliver(new Message(packet))
    } else {
      for (const id of subscriptionIds(packet)) this.byId.get(id)?.receive(new Message(packet), id)
    }
  }

  /** Reports whether the node will tell when a refused filter is worth another request. */
  expectsNotices () {
    const { connection } = this.link
    return connection !== undefined && (connection.level >= RESYNC_LEVEL || connection === this.notifiedOn)
  }

  up () {
    for (const feed of this.byFilter.values()) feed.advance()
  }

  /** @param {FoxMQError} error */
  down (error) {
    this.byId.clear()
    for (const feed of this.byFilter.values()) {
      feed.ids = []
      feed.nextId = 0
      feed.retryDenied()
      feed.interrupt(error)
    }
  }

  dropped () {
    const error = this.link.errorAtServer('overflow', '128 MiB of messages arrived while the program was blocked')
    for (const feed of this.byFilter.values()) feed.interrupt(error)
  }

  /** @param {FoxMQError} error */
  closed (error) {
    for (const feed of this.byFilter.values()) {
      for (const listener of feed.listeners()) listener.fail(error)
    }
  }
}

class Feed {
  /**
   * @param {Feeds} feeds
   * @param {string} filter
   */
  constructor (feeds, filter) {
    this.feeds = feeds
    this.filter = filter

    /** @type {Set<Listener>} those that need the next request */
    this.waiting = new Set()
    /** @type {Set<Listener>} those whose request is under way */
    this.joining = new Set()
    /** @type {Set<Listener>} */
    this.active = new Set()
    this.takesTurns = false

    /** The node has sent a notice, and no request has followed it yet. */
    this.stale = false
    /** A request has asked for notices, which holds even if it was refused. */
    this.getsNotices = false
    /** @type {Set<Listener>} those that were refused, and wait for the next notice */
    this.denied = new Set()

    /** @type {number[]} the identifiers that the subscription's messages may have */
    this.ids = []
    /** That of the request that will replace it; 0 is none. */
    this.nextId = 0
    /** @type {Message[]} what that request has brought */
    this.collected = []

    /** The active listeners have everything up to this index. */
    this.index = 0
    /** @type {Map<string, Message>} the holders or presence that they know */
    this.notices = new Map()
  }

  listeners () {
    return [...this.waiting, ...this.joining, ...this.active, ...this.denied]
  }

  /** Sends the next request. There is one at a time, because a marker names only its filter. */
  advance () {
    const { connection } = this.feeds.link
    if (this.stale) this.interruptStale()
    if (this.nextId) return // a notice concerns its listeners too, once they have begun

    this.stale = false
    if (this.waiting.size > 0) {
      if (connection) this.request(connection)
    } else if (this.active.size + this.denied.size === 0) {
      this.feeds.byFilter.delete(this.filter)
      for (const id of this.ids) this.feeds.byId.delete(id)
      if (this.ids.length > 0 || this.getsNotices) this.feeds.unsubscribe(this.filter)
    }
  }

  /** @param {Connection} connection */
  onStale (connection) {
    this.feeds.notifiedOn = connection
    this.stale = true
    this.advance()
  }

  /** Makes the listeners that a notice concerns wait for the next request. */
  interruptStale () {
    const cause = this.feeds.link.errorAtServer('gap', 'the permissions have changed')
    for (const listener of [...this.active].filter(({ resyncs }) => resyncs)) {
      this.active.delete(listener)
      this.waiting.add(listener)
      listener.interrupt(cause)
    }
    this.retryDenied()
  }

  retryDenied () {
    for (const listener of this.denied) this.waiting.add(listener)
    this.denied.clear()
  }

  /**
   * Adds the request for notices to a SUBSCRIBE's properties, if a listener wants them.
   * @param {import('..').Properties} properties
   */
  withResync (properties) {
    if (!this.listeners().some(({ resyncs }) => resyncs)) return properties

    this.getsNotices = true
    return { ...properties, 'foxmq-resync': '1' }
  }

  /** @param {Connection} connection */
  request (connection) {
    this.retryDenied()
    this.joining = this.waiting
    this.waiting = new Set()
    this.collected = []

    if (this.filter === DIRECT) {
      this.begin(0)
      return
    }

    const snapshot = hasSnapshots(this.filter)
    this.nextId = connection.subscribe(this.filter, { properties: this.withResync(snapshot ? SNAPSHOT : LIVE) }, (error) => {
      if (error) this.refuse(error)
      else if (!snapshot) this.begin(0)
    })
    this.feeds.byId.set(this.nextId, this)
  }

  /** @param {FoxMQError} error */
  refuse (error) {
    for (const listener of this.joining) {
      if (error.reasonCode === NOT_AUTHORIZED && listener.resyncs && listener.begun && this.feeds.expectsNotices()) {
        this.denied.add(listener)
        this.feeds.warnings.warn(`a watch waits for its permission: ${error.message}`)
      } else {
        listener.fail(error)
      }
    }
    this.joining.clear()
    this.feeds.byId.delete(this.nextId)
    this.nextId = 0
    this.advance()
  }

  /**
   * @param {Message} message
   * @param {number} id
   */
  receive (message, id) {
    if (id === this.nextId) {
      this.collected.push(message)
      if (this.isKnown(message)) return
    } else {
      this.index = Math.max(this.index, message.index)
    }
    this.deliver(message)
  }

  /**
   * Reports whether a snapshot only repeats what the active listeners have.
   * @param {Message} message
   */
  isKnown (message) {
    if (isNotice(message.topic)) return isSame(message, this.notices.get(message.topic))
    return hasSnapshots(this.filter) && message.index > 0 && message.index <= this.index
  }

  /** @param {Message} message */
  deliver (message) {
    if (isNotice(message.topic)) apply(this.notices, message)

    if (this.takesTurns) this.takeTurn()?.receive(message)
    else for (const listener of this.active) listener.receive(message)
  }

  /** Returns the first active listener, which goes to the back. */
  takeTurn () {
    const [first] = this.active
    if (this.active.delete(first)) this.active.add(first)
    return first
  }

  /** @param {number} index */
  begin (index) {
    const messages = this.collected.sort((a, b) => a.index - b.index || a.number - b.number)
    for (const listener of this.joining) {
      this.active.add(listener)
      listener.begin(messages, index)
    }
    this.joining.clear()
    this.collected = []

    for (const id of this.ids.splice(this.feeds.earlierIds)) this.feeds.byId.delete(id)
    if (this.nextId) this.ids.unshift(this.nextId)
    this.nextId = 0
    this.index = index
    this.goLive()
    this.advance()
  }

  /** A snapshot gets no unordered messages, so an ordinary subscription takes its place if a listener wants them. */
  goLive () {
    const listeners = [...this.active].filter((listener) => listener.live)
    /** @param {FoxMQError} [error] */
    const tell = (error) => listeners.forEach((listener) => error ? listener.fail(error) : listener.live?.())

    if (listeners.length === 0 || this.filter.startsWith('$')) tell()
    else this.feeds.link.connection?.subscribe(this.filter, { properties: this.withResync(LIVE), id: this.ids[0] }, tell)
  }

  /** @param {FoxMQError} cause */
  interrupt (cause) {
    for (const listener of this.active) listener.interrupt(cause)
    this.waiting = new Set([...this.active, ...this.joining, ...this.waiting])
    this.active.clear()
    this.joining.clear()
    this.notices.clear()
    this.advance()
  }

  /** @param {Listener} listener */
  remove (listener) {
    const found = [this.waiting, this.joining, this.active, this.denied].some((group) => group.delete(listener))
    if (found) this.advance()
  }
}

/**
 * Refuses a filter that belongs to another call, or has no state to read.
 * @param {string} filter
 * @param {{ state: boolean }} needs
 */
function checkReadable (filter, { state }) {
  if (filter.startsWith('$queue/')) throw new TypeError(`use work to take jobs from "${filter}"`)
  if (filter.startsWith('$foxmq/claim/')) throw new TypeError(`use claim for "${filter}", or read $foxmq/holder/NAME`)
  if (filter.startsWith('$to/') && filter !== DIRECT) throw new TypeError(`subscribe to "${DIRECT}" for direct messages`)
  if (state && !hasSnapshots(filter)) throw new TypeError(`"${filter}" has no state to read; use subscribe`)
}

module.exports = { SNAPSHOT, Feed, Feeds, checkReadable }
