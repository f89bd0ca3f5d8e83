// A shared subscription, which acknowledges a message only when the program reads it.
//
// It has a connection of its own. A group takes messages back only when a connection ends, and on another connection the
// unacknowledged ones would hold up all that follows. A session keeps them if the group has no other member.
//
// The session yields: what waits in it goes to the next member, such as the program after a restart. And if the client's
// worker needs the connection's place in a quota, the subscription goes on without a session.
const { FoxMQError, hasCode } = require('./errors')
const { Feed } = require('./feeds')
const { Fifo } = require('./fifo')
const { Message } = require('./message')
const { emitWarning, shortHash } = require('./platform')
const { Session } = require('./session')
const { Subscription, momentOf } = require('./subscription')
const { Deferred } = require('./waiting')

/**
 * @typedef {import('./codec').Packet} Packet
 * @typedef {import('./connection').Connection} Connection
 */

const SUCCESS = 0

/** From this level on, nodes follow foxmq-yield. */
const YIELD_LEVEL = 11

const NO_ROOM = "the user's quota has no other connection for a worker; raise it"

/** Of the read messages. A node that fails cannot have lost more acknowledgements than it gets in a moment. */
const REMEMBERED = 8192

/**
 * Returns an unused name that is the same after a restart, so that a keyed group gives the program the same keys.
 * @param {string} filter
 * @param {Map<string, unknown>} used
 */
function memberName (filter, used) {
  for (let number = 0; ; number++) {
    const name = shortHash(`${number} ${filter}`)
    if (!used.has(name)) return name
  }
}

/** The latest messages that a member has acknowledged. They come again if the acknowledgement was lost. */
class Recent {
  constructor () {
    /** @type {Set<string>} */
    this.newer = new Set()
    /** @type {Set<string>} */
    this.older = new Set()
  }

  /** @param {Message} message */
  has (message) {
    const moment = momentOf(message)
    return this.newer.has(moment) || this.older.has(moment)
  }

  /** @param {Message} message */
  add (message) {
    if (this.newer.size === REMEMBERED) {
      this.older = this.newer
      this.newer = new Set()
    }
    if (message.version) this.newer.add(momentOf(message))
  }
}

/** The session of one shared subscription, with which it ends. */
class Member extends Session {
  /**
   * @param {import('./feeds').Feeds} clientFeeds
   * @param {string} name
   */
  constructor (clientFeeds, name) {
    super(clientFeeds.link, name, { shared: true, yields: true })
    this.clientFeeds = clientFeeds
    this.link.endsSession = !this.link.clientId // an earlier process may have left messages in it
    /** @type {MemberSubscription | undefined} */
    this.subscription = undefined
    /** @type {Deferred} it has connected, or has ended */
    this.tried = new Deferred()
  }

  /**
   * Logs in, unless an earlier member's login is refused. A refusal for each could get the address banned.
   * @param {Member | undefined} earlier
   */
  async startAfter (earlier) {
    await earlier?.tried.promise
    if (earlier?.refused && earlier.link.error) this.link.close(earlier.link.error)
    else this.link.start()
  }

  up () {
    this.tried.resolve()
    super.up()
  }

  /** @param {FoxMQError} error */
  closed (error) {
    this.tried.resolve()
    super.closed(error)
  }

  /** Whether its login was refused so recently that no other should be tried. */
  get refused () {
    return this.link.error?.code === 'refused' && !this.link.wasConnected && performance.now() < this.retryAt
  }

  /**
   * @param {string} filter
   * @returns {Feed}
   */
  createFeed (filter) {
    return new Feed(this, filter)
  }

  /**
   * @param {Packet} packet
   * @param {Connection} connection
   */
  message (packet, connection) {
    if (packet.topic.startsWith('$to/')) connection.acknowledge(packet, SUCCESS) // no program listens under this client ID
    else if (packet.qos === 0) this.subscription?.receive(new Message(packet))
    else this.subscription?.hold(packet, connection)
  }

  /** @param {FoxMQError} error */
  down (error) {
    this.subscription?.dropUnacknowledged()
    super.down(error)
  }

  unsubscribe () {} // the end of the session does that
}

/** A member on the client's own connection, which must acknowledge each message when it arrives. */
class SessionlessMemberSubscription extends Subscription {
  clear () {
    const unread = this.buffer.size
    super.clear()
    if (unread === 0 || this.feeds instanceof Member) return
    emitWarning(`the subscription to "${this.filter}" had no session, so its unread messages are lost (${unread})`)
  }
}

class MemberSubscription extends SessionlessMemberSubscription {
  /**
   * @param {Member} member
   * @param {string} filter
   * @param {(error: FoxMQError) => void} onGap
   */
  constructor (member, filter, onGap) {
    super(member, filter, onGap)
    member.subscription = this
    this.member = member
    /** @type {Map<Message, Packet>} the unread messages that need an acknowledgement */
    this.unread = new Map()
    /** @type {Connection | undefined} it has brought them */
    this.source = undefined
    this.recent = new Recent()
    this.takesTurns = true
    this.isOpen = false
  }

  /**
   * @param {import('./feeds').Listener} listener
   * @param {import('..').WaitOptions} options
   */
  async open (listener, options) {
    await super.open(listener, options)
    this.isOpen = true
    this.member.link.endsSession = true
    this.link = this.member.clientFeeds.link // a read must outlast the member's link
    return this
  }

  /**
   * Takes a message at QoS 1. The cluster limits how many are unacknowledged.
   * @param {Packet} packet
   * @param {Connection} connection
   */
  hold (packet, connection) {
    if (connection.error) return
    if (connection !== this.source) this.dropUnacknowledged() // a connection can bring messages, and never become ready
    this.source = connection

    const message = new Message(packet)
    if (this.recent.has(message)) {
      connection.acknowledge(packet, SUCCESS)
      return
    }

    this.unread.set(message, packet)
    this.push(message, message.size)
  }

  /** @param {Message} message */
  receive (message) {
    if (!this.recent.has(message)) super.receive(message)
  }

  get hasSession () {
    return this.feeds === this.member
  }

  get canMove () {
    return this.hasSession && this.isOpen && !this.ended
  }

  /** Subscribes on the client's own connection, which then gets what waits in the session. */
  async moveToClient () {
    const { clientFeeds, link } = this.member
    const loss = 'so it may miss messages at QoS 0 now, and its end loses unread messages'
    clientFeeds.warnings.warn(`the subscription to "${this.filter}" has given up its session, ${loss}: ${NO_ROOM}`)

    // The default for a gap is onError, which may end a program that only works at its quota.
    if (this.onGap !== link.settings.onError) this.interrupt(link.errorAtServer('disconnected', NO_ROOM))

    this.member.byFilter.clear() // the subscription outlasts the link
    this.feeds = clientFeeds

    // If it disconnects first, no new message overtakes those in the session. But an older cluster passes them on only
    // when the session ends, and only if the group has another member by then.
    const level = clientFeeds.link.connection?.level
    if (level === undefined || level >= YIELD_LEVEL) {
      const observer = { closed: this.fail.bind(this) }
      clientFeeds.link.observers.add(observer)
      link.endsSession = false
      await this.disconnect()
      clientFeeds.link.observers.delete(observer)
      if (this.ended) return
    }
    this.cleanups.push(clientFeeds.listen(this.filter, this))
  }

  /**
   * @param {Message[]} messages
   * @param {number} index
   */
  begin (messages, index) {
    super.begin(messages, index)
    if (!this.hasSession) this.disconnect()
  }

  disconnect () {
    const { link } = this.member
    this.dropUnacknowledged()
    return link.close(link.errorAtServer('closed', NO_ROOM))
  }

  /** The cluster sends these messages again, to this member or another. */
  dropUnacknowledged () {
    /** @type {{ item: Message, size: number }[]} */
    const kept = [...this.buffer.items].filter(({ item }) => !this.unread.has(item))
    this.unread.clear()
    this.buffer = new Fifo(kept)
    this.bytes = kept.reduce((sum, { size }) => sum + size, 0)
  }

  take () {
    const message = super.take()
    const packet = message && this.unread.get(message)
    if (packet) {
      this.unread.delete(message)
      this.recent.add(message)
      this.source?.acknowledge(packet, SUCCESS)
    }
    return message
  }

  end () {
    this.dropUnacknowledged()
    super.end()

    // A call of subscribe that still waits gets this error.
    const { error } = this
    const { link } = this.member
    if (hasCode(error, 'refused')) link.endsSession = true // another attempt would fail too
    link.close(error instanceof FoxMQError ? error : link.errorAtServer('closed', 'the subscription is closed'))
  }
}

module.exports = { Member, MemberSubscription, SessionlessMemberSubscription, memberName }
