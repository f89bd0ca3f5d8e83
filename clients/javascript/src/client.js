// The client puts the parts together. Its calls are described in index.d.ts.
const { Bid } = require('./bid')
const check = require('./check')
const { Claims } = require('./claims')
const { QUOTA_EXCEEDED, hasCode, wrap } = require('./errors')
const { Feeds, checkReadable } = require('./feeds')
const { Link } = require('./link')
const { Member, MemberSubscription, SessionlessMemberSubscription, memberName } = require('./member')
const { Owned } = require('./owned')
const { sleep } = require('./platform')
const { Publisher } = require('./publisher')
const { Reader } = require('./reader')
const { Requester } = require('./replies')
const { Session, SessionSubscription } = require('./session')
const { readSettings } = require('./settings')
const { Subscription } = require('./subscription')
const { Turns } = require('./turns')
const { Deferred, ignore } = require('./waiting')
const { Warnings } = require('./warnings')
const { Watch } = require('./watch')
const { Worker, insideHandler } = require('./worker')
const { Writer } = require('./writer')

/**
 * @typedef {import('..').WaitOptions} WaitOptions
 * @typedef {import('./errors').FoxMQError} FoxMQError
 */

const CLOSE_TIMEOUT = 5000
const MAX_WAIT_FOR_ROOM = 5000
const LOOK_FOR_ROOM_EVERY = 100

/** @type {typeof import('..').connect} */
const connect = async (servers, options = {}) => {
  const link = new Link(readSettings(servers, options))
  try {
    await link.call('connect', options, (call) => {
      link.start()
      return call.wait(link.connected.promise)
    })
  } catch (error) {
    link.close(link.errorAtServer('closed', 'the client has not connected'))
    throw error
  }
  return new Client(link)
}

class Client extends Writer {
  /** @param {Link} link */
  constructor (link) {
    const feeds = new Feeds(link)
    super({ link, publisher: new Publisher(link), reader: new Reader(feeds), turns: new Turns() })
    this.link = link
    this.feeds = feeds
    this.claims = new Claims(this.parts)
    this.requester = new Requester(this)
    this.clientId = link.clientId

    /** @type {Map<string, Owned>} */
    this.owned = new Map()
    /** @type {Map<string, Promise<unknown>>} */
    this.endingBids = new Map()
    /** @type {Set<Worker>} */
    this.workers = new Set()
    this.workerCount = 0
    this.workerWarnings = new Warnings()
    /** @type {Session | undefined} */
    this.session = undefined
    /** @type {Map<string, Member>} by the end of their client IDs */
    this.members = new Map()

    /** @type {Deferred<FoxMQError | undefined>} */
    this.ended = new Deferred()
    this.closed = this.ended.promise

    // This observer comes first, so that the client's own watches find its values in their new snapshots.
    link.observers = new Set([
      { up: () => this.owned.forEach((value) => value.restore()), closed: (error) => this.onClosed(error) },
      ...link.observers
    ])
  }

  get server () {
    return this.link.connection?.server
  }

  /**
   * @param {string} topic
   * @param {WaitOptions} [options]
   */
  async get (topic, options) {
    const [message] = (await this.list(check.topic(topic), options)).values()
    return message
  }

  /**
   * @param {string} filter
   * @param {WaitOptions} options
   */
  async list (filter, options = {}) {
    check.filter(filter)
    check.options(options)
    return this.link.call(`read "${filter}"`, options, (call) => this.parts.reader.read(call, [filter]))
  }

  /**
   * @param {string} topic
   * @param {import('..').Payload} payload
   * @param {import('..').RequestOptions} options
   */
  async request (topic, payload, options = {}) {
    check.options(options, ['qos', 'expiry', 'contentType', 'properties', 'responseTopic'])
    return this.requester.request(topic, payload, options)
  }

  /**
   * @param {string} filter
   * @param {import('..').SubscribeOptions} options
   */
  async subscribe (filter, options = {}) {
    checkReadable(check.filter(filter), { state: false })
    check.options(options, ['onGap', 'session'])
    const { onGap = this.link.settings.onError, session = true } = options
    check.callable(onGap, 'onGap')

    let refusal
    const shared = filter.startsWith('$share/')
    if (session && (shared || !filter.startsWith('$')) && !this.link.error) {
      const kept = shared
        ? new MemberSubscription(this.newMember(filter), filter, onGap)
        : new SessionSubscription(this.currentSession(), filter, onGap)
      try {
        return await kept.open(kept, options)
      } catch (error) {
        if (!hasCode(error, 'refused')) throw error
        const loss = shared ? 'lose unread messages' : 'miss messages in a reconnect'
        refusal = wrap('refused', `the subscription to "${filter}" has no session, and will ${loss}`, error)
      }
    }

    // A login or permission may be for the client's own connection alone.
    const Kind = shared ? SessionlessMemberSubscription : Subscription
    const subscription = new Kind(this.feeds, filter, onGap)
    await subscription.open(subscription, options)

    // A quota may have been measured for a program whose shared subscriptions need no connection.
    if (shared && refusal?.reasonCode === QUOTA_EXCEEDED) this.feeds.warnings.warn(refusal.message)
    else if (refusal) this.link.report(refusal)
    return subscription
  }

  currentSession () {
    if (!this.session || performance.now() >= this.session.retryAt) {
      this.session = new Session(this.link)
      this.session.link.start()
    }
    return this.session
  }

  /**
   * After a refused login, it returns that member for a while. A subscription then gets the same error.
   * @param {string} filter
   */
  newMember (filter) {
    for (const [name, member] of this.members) {
      if (member.refused) return member
      if (member.link.error && member.link.open.size === 0) this.members.delete(name)
    }

    const name = memberName(filter, this.members)
    const member = new Member(this.feeds, name)
    member.startAfter([...this.members.values()].find(({ link }) => !link.error))
    this.members.set(name, member)
    return member
  }

  /**
   * @param {string} filter
   * @param {WaitOptions} options
   */
  async watch (filter, options = {}) {
    checkReadable(check.filter(filter), { state: true })
    check.options(options)

    const watch = new Watch(this.feeds, filter)
    return watch.open(watch, options)
  }

  /**
   * @param {string} topic
   * @param {import('..').Payload} payload
   * @param {WaitOptions} [options]
   */
  async own (topic, payload, options) {
    const known = this.owned.get(check.topic(topic))
    const owned = known ?? new Owned(this.parts.publisher, topic, this.owned)
    try {
      await owned.set(payload, options)
      return owned
    } catch (error) {
      if (!known) owned.release().catch(ignore) // the caller has no handle to do it
      throw error
    }
  }

  /**
   * @param {string} topic
   * @param {import('..').Payload} payload
   * @param {WaitOptions} options
   */
  async ownFirst (topic, payload, options = {}) {
    const value = check.payload(payload)
    if (value.length === 0) throw new TypeError('a bid must not be empty, because an empty value counts as absent')
    check.options(options)

    const bid = new Bid(this.parts, check.topic(topic), value, this.endingBids)
    return await bid.outcome(options) ? bid : undefined
  }

  /**
   * @template T
   * @param {string} name
   * @param {import('..').ClaimOptions | ((claim: import('..').Claim) => T | Promise<T>)} leadOrOptions
   * @param {import('..').ClaimOptions} options
   */
  async claim (name, leadOrOptions = {}, options = {}) {
    if (typeof leadOrOptions === 'function') return this.claims.run(name, leadOrOptions, options)
    return this.claims.acquire(name, leadOrOptions, { resumable: true })
  }

  /**
   * @param {string} queue
   * @param {(job: import('..').Job) => unknown} handler
   * @param {import('..').WorkOptions} options
   */
  async work (queue, handler, options = {}) {
    check.options(options, ['filter', 'settings', 'concurrency', 'clientId'])
    if (this.link.error) throw this.link.error

    this.workerCount++
    const clientId = check.text(options.clientId ?? this.link.sideId(`work-${this.workerCount}`), 'clientId')
    if (clientId === this.clientId) throw new TypeError("a worker's clientId must differ from the client's")

    const settings = { ...this.link.settings, servers: this.link.servers, clientId }
    const worker = new Worker(settings, queue, handler, options, this.workerWarnings)
    this.workers.add(worker)
    worker.done.catch(ignore).then(() => this.workers.delete(worker))
    this.makeRoomFor(worker.link, options.timeout ?? settings.timeout)
    await worker.start(options)
    return worker
  }

  /**
   * Until all links are connected, sees to it that a quota leaves none out. After an outage, the new worker may be first.
   * @param {Link} worker
   * @param {number} timeout
   */
  async makeRoomFor (worker, timeout) {
    // Making room costs a session, so a refusal gets time to pass. The rest of the timeout is for further attempts.
    const patience = Math.min(timeout / 10, MAX_WAIT_FOR_ROOM)
    for (;;) {
      await sleep(LOOK_FOR_ROOM_EVERY)
      const waiting = this.links().filter((link) => !link.connection && !link.error)
      if (waiting.length === 0 || worker.error) return
      if (waiting.some((link) => link.hasLackedRoomFor(patience)) && this.freeAPlace()) return
    }
  }

  links () {
    const sides = [this.session, ...this.workers, ...this.members.values()]
    return [this.link, ...sides.flatMap((side) => side?.link ?? [])]
  }

  /** Moves a shared subscription to the client's own connection, and reports whether it had a connection. */
  freeAPlace () {
    const movable = [...this.members.values()].filter(({ subscription }) => subscription?.canMove)
    const member = movable.find(({ link }) => !link.connection) ?? movable.pop()
    if (!member) return false

    for (const link of this.links()) link.quotaRefusals = undefined // they say nothing about the room after the move

    const hadConnection = member.link.connection !== undefined
    member.subscription?.moveToClient()
    return hadConnection
  }

  /** @param {WaitOptions} options */
  async close (options = {}) {
    check.options(options)
    const { timeout = CLOSE_TIMEOUT, signal } = options

    const drained = this.link.call('close', { timeout, signal }, async (call) => {
      for (const worker of this.workers) worker.beginStopping()
      await call.wait(Promise.allSettled([...this.workers].map((worker) => worker.done)))
      await call.wait(this.parts.publisher.flush())
    })

    // What has not finished by now gets an error of its own.
    drained.catch(ignore).then(() => this.link.close(this.link.errorAtServer('closed', 'the client is closed')))
    if (!insideHandler()) await this.closed
  }

  /** @param {FoxMQError} error */
  async onClosed (error) {
    const failure = error.code === 'closed' ? undefined : error
    if (failure) this.link.report(failure)

    const workersClosed = [...this.workers].map((worker) => worker.close(failure))
    const sessionsClosed = [this.session, ...this.members.values()].map((session) => session?.link.close(error))
    await Promise.all([this.link.socketsClosed(), ...sessionsClosed, ...workersClosed])
    this.ended.resolve(failure)
  }
}

module.exports = { Client, connect }
