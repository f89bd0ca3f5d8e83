// A second connection for subscriptions, whose session collects their messages while the client reconnects.
//
// On the client's own connection, a session would also store each read, and a backlog would delay the resumption of claims.
const { NOT_AUTHORIZED, wrap } = require('./errors')
const { SNAPSHOT, Feed, Feeds } = require('./feeds')
const { Link } = require('./link')
const { randomId } = require('./platform')
const { Subscription, momentOf } = require('./subscription')

/**
 * @typedef {import('./message').Message} Message
 * @typedef {import('./errors').FoxMQError} FoxMQError
 */

/** In seconds. The session of a program that has crashed collects messages for as long. */
const EXPIRY = 120

/** In milliseconds after a refusal. A login for each subscription could get the address banned. */
const RETRY_AFTER = 10000

/** From this level on, all nodes know foxmq-secondary. */
const SECONDARY_LEVEL = 9

/** Feeds whose subscriptions, and so their identifiers, outlast the connection. */
class Session extends Feeds {
  /**
   * @param {Link} client
   * @param {string} name ends its client ID; with a random one, no later process inherits the session
   * @param {{ shared?: boolean, yields?: boolean }} terms
   */
  constructor (client, name = randomId().slice(0, 8), terms = {}) {
    const clientId = client.sideId(`subscribe-${name}`)
    const { settings, servers } = client
    super(new Link({ ...settings, servers, clientId, will: undefined, onStatus: undefined, sessionExpiry: EXPIRY, ...terms }))

    /** @type {import('./connection').Connection | undefined} */
    this.latest = undefined
    /** @type {Map<string, unknown>} the filters that may still be in the session, each with its latest UNSUBSCRIBE */
    this.leaving = new Map()
    this.earlierIds = 1024 // a session from a backup has those of that time
    this.retryAt = Infinity
  }

  /** @param {FoxMQError} error */
  closed (error) {
    this.retryAt = performance.now() + RETRY_AFTER
    super.closed(error)
  }

  /**
   * @param {string} filter
   * @returns {Feed}
   */
  createFeed (filter) {
    return new SessionFeed(this, filter)
  }

  up () {
    const { connection } = this.link
    if (connection && this.latest) connection.subscriptionId = this.latest.subscriptionId
    this.latest = connection

    for (const filter of this.leaving.keys()) this.unsubscribe(filter)
    super.up()
  }

  /** @param {FoxMQError} error */
  down (error) {
    for (const feed of this.byFilter.values()) {
      if (feed.nextId) feed.ids.push(feed.nextId)
      feed.nextId = 0
      feed.interrupt(error)
    }
  }

  /** @param {string} filter */
  unsubscribe (filter) {
    const { connection } = this.link
    const request = connection?.unsubscribe(filter)
    this.leaving.set(filter, request)
    request?.then(() => {
      if (!connection?.error && this.leaving.get(filter) === request) this.leaving.delete(filter)
    })
  }
}

class SessionFeed extends Feed {
  /** @param {import('./connection').Connection} connection */
  request (connection) {
    // An older node would silently grant a part of the filter. It refuses every snapshot of a shared subscription,
    // but first checks that the whole filter is permitted.
    if (connection.level < SECONDARY_LEVEL && /[+#]/.test(this.filter)) {
      connection.subscribe(`$share/$foxmq-probe/${this.filter}`, { properties: SNAPSHOT }, (error) => {
        if (error?.reasonCode !== NOT_AUTHORIZED) return
        const text = `the session may not read all of "${this.filter}"; narrow the filter, or permit all of it with %u, not %c`
        for (const listener of this.joining) listener.fail(wrap('refused', text, error))
      })
    }
    super.request(connection)
  }

  /**
   * @param {Message} message
   * @param {number} id
   */
  receive (message, id) {
    if (id === this.nextId) this.collected.push(message)
    for (const listener of [...this.active, ...this.joining, ...this.waiting]) listener.receive(message)
  }
}

/** Gets all that arrives for its filter, also between an interruption and the next snapshot, and drops the repeats. */
class SessionSubscription extends Subscription {
  /** @param {ConstructorParameters<typeof Subscription>} args */
  constructor (...args) {
    super(...args)
    /** @type {string | undefined} until the next snapshot is complete */
    this.interruptedAt = undefined
    /** @type {Map<string, string>} the latest of that time: by topic if retained, and otherwise under '' */
    this.since = new Map()
  }

  /**
   * @param {Message[]} messages
   * @param {number} index
   */
  begin (messages, index) {
    if (index < this.index) this.begun = false // a restored cluster uses positions again
    const until = this.interruptedAt // later ones were delivered as they came
    const missing = this.begun ? [] : messages.filter((message) => until === undefined || momentOf(message, until) <= until)

    super.begin(missing, index)
    this.interruptedAt = undefined
    this.since.clear()
  }

  /** @param {Message} message */
  receive (message) {
    if (!this.begun || !this.admit(message)) return
    this.tellInterruption()
    super.receive(message)
  }

  /**
   * Reports whether the message is new, and notes it.
   * @param {Message} message
   */
  admit (message) {
    if (!message.version) return true
    if (this.interruptedAt === undefined) return this.isNew(message)

    // The snapshot adds the values that the session has not kept. They are in order only within their topic.
    const key = message.retain ? message.topic : ''
    const latest = this.since.get(key) ?? this.interruptedAt
    const moment = momentOf(message, latest)
    const isNew = moment > latest
    if (isNew) this.since.set(key, moment)
    return isNew
  }

  /**
   * This is still a gap: a session keeps nothing at QoS 0, and does not tell whether it was full.
   * @param {FoxMQError} cause
   */
  interrupt (cause) {
    super.interrupt(cause)
    this.interruptedAt = this.newest
  }
}

module.exports = { Session, SessionSubscription }
