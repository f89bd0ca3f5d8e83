// A shared subscription, which acknowledges a message only when the program reads it.
//
// It has a connection of its own. A group takes messages back only when a connection ends, and on another connection the
// unacknowledged ones would hold up all that follows. A session keeps them if the group has no other member.
const { FoxMQError } = require('./errors')
const { Feed } = require('./feeds')
const { Fifo } = require('./fifo')
const { Message } = require('./message')
const { Session } = require('./session')
const { Subscription } = require('./subscription')
const { Deferred } = require('./waiting')

/**
 * @typedef {import('mqtt-packet').Packet} Packet
 * @typedef {import('./connection').Connection} Connection
 */

const SUCCESS = 0

/** The session of one shared subscription, with which it ends. */
class Member extends Session {
  /** @param {import('./link').Link} client */
  constructor (client) {
    super(client, { shared: true })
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

class MemberSubscription extends Subscription {
  /**
   * @param {Member} member
   * @param {string} filter
   * @param {(error: FoxMQError) => void} onGap
   */
  constructor (member, filter, onGap) {
    super(member, filter, onGap)
    member.subscription = this
    /** @type {Map<Message, Packet>} the unread messages that need an acknowledgement */
    this.unread = new Map()
    /** @type {Connection | undefined} it has brought them */
    this.source = undefined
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
    this.unread.set(message, packet)
    this.push(message, message.size)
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
      this.source?.acknowledge(packet, SUCCESS)
    }
    return message
  }

  end () {
    this.dropUnacknowledged()
    super.end()

    // A call of subscribe that still waits gets this error.
    const { error, link } = this
    link.close(error instanceof FoxMQError ? error : link.errorAtServer('closed', 'the subscription is closed'))
  }
}

/** A member on the client's own connection, which must acknowledge each message when it arrives. */
class SessionlessMemberSubscription extends Subscription {
  clear () {
    const unread = this.buffer.size
    super.clear()
    if (unread === 0) return
    process.emitWarning(`the subscription to "${this.filter}" had no session, so its unread messages are lost (${unread})`, 'FoxMQWarning')
  }
}

module.exports = { Member, MemberSubscription, SessionlessMemberSubscription }
