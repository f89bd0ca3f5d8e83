// A link keeps one client ID connected to some node with a quorum, and limits the calls that wait for it.
const check = require('./check')
const { Connection } = require('./connection')
const { NOT_AUTHORIZED, QUOTA_EXCEEDED, FoxMQError, hasCode, wrap } = require('./errors')
const { Logins } = require('./logins')
const { bytesOf, randomId } = require('./platform')
const { Call, Deferred, ignore, onAbort, startTimeout } = require('./waiting')

/**
 * @typedef {import('./servers').Target} Target
 * @typedef {import('./connection').Observer & { unreachable?: () => void, closed?: (error: FoxMQError) => void }} Observer
 */

const PASSWORD_TIMEOUT = 30000
const MIN_PATIENCE = 3000
const MAX_PATIENCE = 24000
const MIN_PAUSE = 100
const MAX_PAUSE = 2000
const GRACE = 1000

const TAKEN_OVER = 0x8E

/** From this level on, a CONNECT that a node orders late cannot end a newer connection. */
const LATE_CONNECTS_LEVEL = 9

class Link {
  /** @param {import('./settings').Settings} settings */
  constructor (settings) {
    this.settings = settings
    /** If the first node assigns it, later connections keep it. */
    this.clientId = settings.clientId
    /** Proves to the cluster that a later connection may resume this one's claims. */
    this.resumeKey = randomId()
    /** For how long the cluster keeps the names of a silent client. */
    this.lease = 2 * settings.keepAlive + 3000
    this.servers = settings.servers.copy()
    /** @type {Set<Observer>} */
    this.observers = new Set()
    /** @type {Set<Call>} */
    this.calls = new Set()

    /** @type {Connection | undefined} the one that is ready */
    this.connection = undefined
    /** @type {Set<Connection>} all whose sockets are open */
    this.open = new Set()
    /** @type {Map<string, FoxMQError>} by the target's label, since the last connection began */
    this.failures = new Map()
    /** @type {FoxMQError | undefined} the first, before there was a connection */
    this.refusal = undefined
    this.logins = new Logins()
    /** @type {Uint8Array | undefined} that of the latest attempt */
    this.sentPassword = undefined
    /** Since the latest connection. */
    this.failedAttempts = 0
    /** @type {{ first: number, latest: number } | undefined} likewise */
    this.quotaRefusals = undefined
    this.unansweredConnects = 0
    this.wasConnected = false
    this.scouting = false
    /** Whether close does that. */
    this.endsSession = true

    /** @type {Deferred} */
    this.connected = new Deferred()
    /** @type {FoxMQError | undefined} why the link has ended */
    this.error = undefined
  }

  /** Keeps the password and keys out of the log of a program that prints its client. */
  [Symbol.for('nodejs.util.inspect.custom')] () {
    return `[Link to ${this.servers.name}]`
  }

  /** Whether it serves a worker or a session, and is not the client's own. */
  get isSide () {
    return Boolean(this.settings.jobs || this.settings.sessionExpiry)
  }

  /** Whether each server has been tried in vain since the latest connection. */
  get isUnreachable () {
    return this.failedAttempts >= this.servers.count
  }

  /**
   * Reports whether a quota has kept refusing it for so long.
   * @param {number} time
   */
  hasLackedRoomFor (time) {
    const refusals = this.quotaRefusals
    return this.isUnreachable && refusals !== undefined && refusals.latest - refusals.first >= time
  }

  /** @param {FoxMQError} error */
  trackQuota (error) {
    /** @param {FoxMQError} failure */
    const isQuota = (failure) => failure.reasonCode === QUOTA_EXCEEDED

    const latest = performance.now()
    if (isQuota(error)) this.quotaRefusals = { first: this.quotaRefusals?.first ?? latest, latest }
    else if (![...this.failures.values()].some(isQuota)) this.quotaRefusals = undefined // an outage has come between
  }

  start () {
    this.call('connect', { timeout: Infinity }, (call) => this.stayConnected(call)).catch((error) => this.close(error))
  }

  /** @param {Call} call */
  async stayConnected (call) {
    for (let attempts = 0; ; attempts++) {
      const { servers } = this
      const backoff = 2 ** Math.floor(attempts / servers.count)
      const patience = Math.min(MIN_PATIENCE * backoff, MAX_PATIENCE)
      const server = await call.wait(servers.choose(patience))
      const wasStable = await this.attempt(call, server, patience)

      servers.advance() // no effect if a scout has replaced them
      if (wasStable) attempts = -1

      // The pause is random, so that a swarm does not return all at once.
      const pause = wasStable ? MIN_PAUSE : Math.min(MIN_PAUSE * backoff, MAX_PAUSE)
      await call.sleep(pause * (0.5 + Math.random() / 2))
    }
  }

  /**
   * Uses a server until it fails, and resolves to whether it gave a stable connection. Throws if the link must end.
   * @param {Call} call
   * @param {Target} server
   * @param {number} patience
   */
  async attempt (call, server, patience) {
    const began = performance.now()
    const outcome = await call.wait(this.use(server, patience))
    if (!outcome) return false

    const { error, ready, wrongNode = false } = outcome
    this.noteFailure(server, error)
    this.notify(this.settings.onStatus, { connected: false, server: server.name, error })
    if (!this.wasConnected) this.checkFirstLogin(error, wrongNode)
    else if (this.isFinal(error, wrongNode)) throw error

    if (!ready) this.failedAttempts++
    if (!ready) this.trackQuota(error)
    if (this.isUnreachable) this.observers.forEach((observer) => observer.unreachable?.())
    return ready && performance.now() - began > MAX_PAUSE
  }

  /**
   * Connects to a server, and resolves when that has failed or the connection has ended; to nothing if it skips the server.
   * @param {Target} server
   * @param {number} patience
   */
  async use (server, patience) {
    await this.logins.lookForNewPassword(server.label, () => this.askPassword())
    const report = await this.logins.enter(server.label)
    if (!report) return undefined

    const connection = await this.dial(server, { clientId: this.clientId, patience }, {
      up: (ready) => {
        report()
        this.onUp(ready)
      },
      down: (error) => this.onDown(error),
      message: (packet, source) => this.observers.forEach((observer) => observer.message?.(packet, source)),
      dropped: () => this.observers.forEach((observer) => observer.dropped?.()),
      stalled: () => this.onStalled()
    })
    if (connection instanceof FoxMQError) {
      report(connection)
      return { error: connection, ready: false }
    }

    const error = await connection.ended.promise
    report(connection.wrongNode ? {} : error, this.sentPassword) // trust.toml's refusal counts towards no ban
    if (connection.unanswered) this.unansweredConnects++

    // Closing the socket passes the claims on, so the next connection first gets time to resume them.
    connection.closeSocketAfter(this.lease)

    if (connection.wrongNode) return { error, ready: false, wrongNode: true }
    if (error.reasonCode === TAKEN_OVER && connection.ready && !connection.hasSession) { // the client's own link tells of a twin
      const mayBeOurOwn = connection.level < LATE_CONNECTS_LEVEL && this.unansweredConnects > 0
      if (!mayBeOurOwn) throw wrap('taken-over', `the client "${this.clientId}" has ended`, error)
      this.unansweredConnects = Math.min(this.unansweredConnects, this.servers.count) - 1
    }

    const { will, sessionExpiry } = this.settings
    if (sessionExpiry && error.reasonCode === QUOTA_EXCEEDED && !this.wasConnected) {
      throw wrap('refused', 'there is no room for a session', error) // the client itself may have used the quota up
    }
    if (will && error.reasonCode === NOT_AUTHORIZED && !connection.ready) {
      return { error: wrap(error.code, `the login, or its will on "${will.topic}", is refused`, error), ready: false }
    }
    return { error, ready: connection.ready }
  }

  /**
   * Resolves to a connection that is being made, or to an error if there is no address or password for it.
   * @param {Target} server
   * @param {Partial<import('./settings').Settings> & { patience: number }} overrides
   * @param {Observer} observer
   */
  async dial (server, overrides, observer) {
    if (!server.address) {
      return new FoxMQError('disconnected', `cannot look up the name: ${server.trouble}`, { server: server.name })
    }

    let password
    try {
      password = await this.askPassword()
    } catch (cause) {
      return new FoxMQError('refused', `the function for the password has failed: ${cause}`, { server: server.name, cause })
    }
    if (this.error) return this.error

    this.sentPassword = password
    const connection = new Connection(server, { ...this.settings, ...overrides, password }, observer)
    this.open.add(connection)
    connection.socketClosed.promise.then(() => this.open.delete(connection))
    return connection
  }

  async askPassword () {
    const { password } = this.settings
    if (typeof password !== 'function') return password ? bytesOf(password) : undefined

    const answer = await this.call('get the password', { timeout: PASSWORD_TIMEOUT }, (call) => call.wait(password()))
    return check.binary(answer, 'password')
  }

  /**
   * @param {Target} server
   * @param {FoxMQError} error
   */
  noteFailure ({ label }, error) {
    this.failures.set(label, error)

    const present = new Set(this.servers.labels)
    this.failures = new Map([...this.failures].filter(([each]) => present.has(each)))
  }

  /**
   * Throws if a link that has never been let in must give up.
   * @param {FoxMQError} error
   * @param {boolean} wrongNode
   */
  checkFirstLogin (error, wrongNode) {
    if (error.code !== 'disconnected' && !wrongNode) this.refusal = this.refusal ?? error

    // One node may be set up wrongly. But a further connection begins with a node that has admitted the client.
    const allHaveFailed = this.servers.labels.every((label) => this.failures.has(label))
    if (this.refusal && (this.isSide || allHaveFailed)) throw this.refusal
    if (wrongNode && this.allFailLike(error)) throw error
  }

  /**
   * A client that was once let in gives up only if all nodes refuse it, and it cannot get another password.
   * @param {FoxMQError} error
   * @param {boolean} wrongNode
   */
  isFinal (error, wrongNode) {
    if (error.code === 'disconnected' || wrongNode) return false // also a load balancer may choose another node next time
    return this.allFailLike(error) && typeof this.settings.password !== 'function'
  }

  /** @param {FoxMQError} error */
  allFailLike ({ code }) {
    return this.servers.every((label) => this.failures.get(label)?.code === code)
  }

  /** @param {Connection} connection */
  onUp (connection) {
    this.connection = connection
    this.clientId = connection.clientId
    this.wasConnected = true
    this.failures.clear()
    this.failedAttempts = 0
    this.quotaRefusals = undefined

    // Only a login that has worked shares its pauses. A first one may be refused for its client ID alone.
    if (this.isSide) this.logins = this.settings.sideLogins

    for (const observer of this.observers) observer.up?.(connection)
    this.connected.resolve()
    this.notify(this.settings.onStatus, { connected: true, server: connection.server })
  }

  /** @param {FoxMQError} error */
  onDown (error) {
    this.connection = undefined
    for (const observer of this.observers) observer.down?.(error)
  }

  /** Moves only to a node that does better: moving costs claims and jobs, and does not help if no node has a quorum. */
  onStalled () {
    if (this.scouting) return
    this.scouting = true

    this.call('find another node', { timeout: Infinity }, async (call) => {
      const servers = this.servers.copy()
      while (this.connection?.stalled) {
        const stalled = this.connection
        servers.advance() // at last also to its own, which may be a load balancer
        const server = await call.wait(servers.choose(MIN_PATIENCE))
        const better = await call.wait(this.scout(server))
        await call.sleep(GRACE) // the whole cluster may just have recovered

        if (better && stalled.stalled && !stalled.error) {
          this.servers = servers.copy()
          stalled.abandon(new FoxMQError('disconnected', 'the node hangs or has no quorum', { server: stalled.server }))
        }
      }
      this.scouting = false
    }).catch(ignore) // fails only when the link ends
  }

  /**
   * Tries a server under another client ID, and resolves to whether it is worth a move.
   * @param {Target} server
   */
  async scout (server) {
    const overrides = { clientId: this.sideId('probe'), will: undefined, sessionExpiry: 0, patience: MIN_PATIENCE }
    const scout = await this.dial(server, overrides, {
      up: (connection) => connection.disconnect(new FoxMQError('closed', 'the probe was answered'))
    })
    if (scout instanceof FoxMQError) return false

    // A refusal may only mean that the login allows no second ID or connection.
    const { code, reasonCode } = await scout.ended.promise
    return scout.ready || (code === 'refused' && !scout.wrongNode) || reasonCode === QUOTA_EXCEEDED
  }

  /**
   * Returns the client ID for a further connection. trust.toml allows assigned IDs, and those below a user's name.
   * @param {string} purpose
   */
  sideId (purpose) {
    return this.settings.clientId && `${this.settings.clientId}/${purpose}`
  }

  /**
   * Runs a call, which the timeout, the signal or the end of the link cancels.
   * @template T
   * @param {string} action
   * @param {import('..').WaitOptions} options
   * @param {(call: Call) => Promise<T>} body
   */
  async call (action, { timeout = this.settings.timeout, signal }, body) {
    if (this.error) throw wrap(this.error.code, `cannot ${action}`, this.error)

    const call = new Call(action)
    const stopTimer = timeout === Infinity ? ignore : startTimeout(timeout, () => {
      call.cancel(this.errorAtServer('timeout', `cannot ${action} within ${timeout} ms${this.describeTrouble()}`))
    })
    const stopListening = onAbort(signal, () => {
      call.cancel(this.errorAtServer('aborted', `cannot ${action}: the call was aborted`, signal?.reason))
    })

    this.calls.add(call)
    try {
      call.throwIfCancelled()
      return await body(call)
    } finally {
      this.calls.delete(call)
      stopTimer()
      stopListening()
    }
  }

  /**
   * Waits for a release. It goes on after a timeout, and the end of the link completes it.
   * @param {string} name
   * @param {Promise<unknown>} released
   * @param {import('..').WaitOptions} options
   */
  async awaitRelease (name, released, options) {
    released.catch(ignore)
    try {
      await this.call('confirm it', options, (call) => call.wait(released))
    } catch (error) {
      if (hasCode(error, 'timeout') || hasCode(error, 'aborted')) throw wrap('unknown', `the release of "${name}" goes on`, error)
      if (!this.error) throw error
    }
  }

  /**
   * @param {import('..').ErrorCode} code
   * @param {string} text
   * @param {unknown} [cause]
   */
  errorAtServer (code, text, cause) {
    return new FoxMQError(code, text, { server: this.servers.name, cause })
  }

  describeTrouble () {
    if (this.connection) return this.connection.stalled ? ': the node hangs or has no quorum' : ''
    const causes = [...this.failures.values()].map(({ message }) => message)
    if (!this.failures.has(this.servers.labels[0])) causes.push('the node has not answered, or has no quorum')
    return `: ${causes.join('; ')}`
  }

  /**
   * Calls a function of the user after the present step, which it therefore cannot disturb.
   * @template T
   * @param {((value: T) => void) | undefined} listener
   * @param {T} value
   */
  notify (listener, value) {
    Promise.resolve(value).then(listener).catch(this.settings.onError)
  }

  /** @param {unknown} error */
  report (error) {
    this.notify(this.settings.onError, error)
  }

  /**
   * Ends the link for good, and resolves when its sockets are closed.
   * @param {FoxMQError} error
   */
  async close (error, unstarted = false) {
    if (!this.error) {
      this.error = error
      for (const call of this.calls) call.cancel(wrap(error.code, `cannot ${call.action}`, error))
      for (const observer of this.observers) observer.closed?.(error)

      for (const connection of this.open) {
        connection.closeSocketAfter(connection.error ? 0 : 2 * GRACE)
        connection.disconnect(error, unstarted, this.endsSession)
      }
    }
    await this.socketsClosed()
  }

  async socketsClosed () {
    await Promise.all([...this.open].map((connection) => connection.socketClosed.promise))
  }
}

module.exports = { Link }
