// A worker has a connection of its own. Its Receive Maximum keeps it from taking more jobs than it runs, whatever the
// queue's prefetch, and unacknowledged jobs hold up none of the client's other messages.
const check = require('./check')
const { PROBE_FILTER, subscriptionIds, userProperty } = require('./codec')
const { FAILURE, INVALID_FILTER, hasCode, wrap } = require('./errors')
const { Fifo } = require('./fifo')
const { Link } = require('./link')
const { Message } = require('./message')
const { currentHandler, mustGiveWay, nextTurn, sleep } = require('./platform')
const { Deferred, ignore, onAbort } = require('./waiting')

/**
 * @typedef {import('./errors').FoxMQError} FoxMQError
 * @typedef {import('./connection').Connection} Connection
 * @typedef {{ key: string, packet: import('./codec').Packet, connection: Connection, returned: AbortController }} Delivery
 */

const MAX_CONCURRENCY = 1024
const DEFAULT_PREFETCH = 32
const REMEMBERED_JOBS = 4 * MAX_CONCURRENCY

// From this level on, and for this long, the cluster keeps the jobs of a worker whose node has failed.
const KEPT_JOBS_LEVEL = 9
const KEPT_TIME = 30000

/** From this level on, a worker can keep its jobs without getting new ones. */
const STOPPING_LEVEL = 10

const KEEP_JOBS = 'foxmq-keep-jobs'
const SETTING_PREFIX = 'foxmq-queue-'
const JOB_PROPERTIES = { 'foxmq-job': '1', 'foxmq-order': '1', 'foxmq-sender': '1' }

const REJOIN_TIME = 2000
const MISSING_QUEUE = 'the queue does not exist, and the client may only join it' // in a node's reason string

/** Reports whether the caller is a handler, which must not wait for its own end. */
function insideHandler () {
  return currentHandler.getStore()?.running ?? false
}

class Worker {
  /**
   * @param {import('./settings').Settings} settings
   * @param {string} queue
   * @param {(job: import('..').Job) => unknown} handler
   * @param {import('..').WorkOptions} options
   * @param {import('./warnings').Warnings} warnings
   */
  constructor (settings, queue, handler, { filter, concurrency = 1, settings: queueSettings }, warnings) {
    check.callable(handler, 'the handler')
    this.handler = handler
    this.concurrency = Math.floor(check.number(concurrency, 'concurrency', 1, MAX_CONCURRENCY))
    this.queue = queue
    this.filter = queueFilter(queue, filter)
    this.givenSettings = { ...queueSettings }
    this.properties = subscribeProperties({ prefetch: Math.max(this.concurrency, DEFAULT_PREFETCH), ...queueSettings })
    this.warnings = warnings

    /** @type {Fifo<Delivery>} */
    this.waiting = new Fifo()
    /** @type {Map<string, Delivery>} the latest delivery of each running job */
    this.running = new Map()
    /** @type {Fifo<string>} the latest jobs that have succeeded, whose acknowledgements may have been lost */
    this.finished = new Fifo()
    /** @type {Set<string>} the ended jobs that the cluster may still keep for this worker */
    this.unconfirmed = new Set()

    this.hasJoined = false
    this.subscribed = false
    /** The cluster keeps the worker's jobs if its node fails. */
    this.keepsJobs = false
    /** @type {Connection | undefined} the latest connection on which it gets only those */
    this.stoppingOn = undefined
    /** @type {Promise<void> | undefined} resolves when the last request to send no more jobs has been answered */
    this.left = undefined
    this.stopping = false
    /** It has had a connection since it was told to stop. */
    this.wasOnlineInStop = false
    this.controller = new AbortController()
    /** @type {Deferred} */
    this.joined = new Deferred()
    /** @type {Deferred} */
    this.ended = new Deferred()
    this.done = this.ended.promise

    this.link = new Link({ ...settings, jobs: this.concurrency, will: undefined, onStatus: undefined })
    this.link.observers.add(this)
  }

  /** @param {import('..').WaitOptions} options */
  async start (options) {
    try {
      await this.link.call(`join the queue "${this.queue}"`, options, (call) => {
        this.link.start()
        return call.wait(this.joined.promise)
      })
    } catch (error) {
      this.close()
      if (this.link.wasConnected || !hasCode(error, 'refused')) throw error

      const id = this.link.clientId || 'that the node assigns'
      throw wrap('refused', `a worker needs its own connection, with the client ID ${id}: allow that, or pass clientId to work`, error)
    }

    const stopListening = onAbort(options.signal, () => this.stop().catch(ignore))
    this.done.catch((error) => this.link.report(error)).finally(stopListening)
  }

  /** @param {Connection} connection */
  up (connection) {
    // An older node might take the request for an ordinary one, and send new jobs.
    if (this.stopping) this.left = this.takeNoMore(connection, connection.level >= STOPPING_LEVEL)
    this.advance()
  }

  /**
   * The queue sends unacknowledged jobs again. It does not send those at QoS 0, so they are still run.
   * @param {FoxMQError} error
   */
  down (error) {
    this.subscribed = false
    this.waiting = new Fifo([...this.waiting.items].filter(({ packet }) => packet.qos === 0))
    for (const delivery of this.running.values()) {
      sleep(this.keepsJobs ? KEPT_TIME : 0).then(() => this.signalReturned(delivery, error))
    }
  }

  /**
   * Tells a handler that its job has returned to the queue, unless it has come again since this delivery.
   * @param {Delivery} delivery
   * @param {FoxMQError} error
   */
  signalReturned (delivery, error) {
    if (delivery.packet.qos > 0 && this.running.get(delivery.key) === delivery) delivery.returned.abort(error)
  }

  /**
   * @param {Connection} connection
   * @param {import('./codec').Packet} [suback]
   */
  onJoined (connection, suback) {
    if (suback) this.warnOfSettings(suback)
    this.hasJoined = true
    this.joined.resolve()
    this.confirm(connection)
  }

  /** @param {import('./codec').Packet} suback has the queue's values of those settings that differ */
  warnOfSettings (suback) {
    /** @param {string} name */
    const inForce = (name) => userProperty(suback, SETTING_PREFIX + name)

    const ignored = Object.entries(this.givenSettings).filter(([name]) => inForce(name))
    if (ignored.length > 0) {
      const values = ignored.map(([name, value]) => `${name} is ${inForce(name)}, not ${value}`).join('; ')
      this.warnings.warn(`the queue "${this.queue}" keeps its settings: ${values}; change them with \`foxmq queue set\``)
    }

    const prefetch = Number(inForce('prefetch') ?? this.properties[`${SETTING_PREFIX}prefetch`])
    if (prefetch < this.concurrency) {
      const cause = `the queue "${this.queue}" has a prefetch of ${prefetch}, below the concurrency of ${this.concurrency}`
      this.warnings.warn(`${cause}, so fewer jobs run at once; raise it with \`foxmq queue set\``)
    }
  }

  /**
   * Learns which jobs were kept. After SUBACK, they come before the answer to the next ordered request.
   * @param {Connection} connection
   */
  async confirm (connection) {
    const ended = [...this.unconfirmed]
    if (this.running.size + ended.length === 0) return

    await connection.unsubscribe(PROBE_FILTER)
    if (connection.error) return
    for (const delivery of this.running.values()) {
      if (delivery.connection.error) this.signalReturned(delivery, delivery.connection.error)
    }
    this.forgetUnconfirmed(ended)
  }

  /**
   * Keeps the worker from disconnecting until the cluster has a job's acknowledgement, or has returned the job.
   * @param {string} key
   */
  awaitConfirmation (key) {
    this.unconfirmed.add(key)
    sleep(KEPT_TIME).then(() => this.giveUp(key))
    if (this.stoppingOn) this.confirm(this.stoppingOn)
    this.giveUpIfUnreachable()
  }

  unreachable () {
    this.giveUpIfUnreachable()
  }

  /** A program that is stopped during an outage expects to end, so it does not wait for a node to come back. */
  giveUpIfUnreachable () {
    if (!this.stopping || this.wasOnlineInStop || !this.link.isUnreachable) return
    for (const key of [...this.unconfirmed]) this.giveUp(key)
  }

  /** @param {string} key */
  giveUp (key) {
    if (this.unconfirmed.has(key) && this.stopping && this.keepsJobs && !this.link.error) {
      const cause = 'no node has confirmed the end of its jobs'
      this.warnings.warn(`a worker of the queue "${this.queue}" stops, but ${cause}, so they may run again`)
    }
    this.forgetUnconfirmed([key])
  }

  /** @param {string[]} keys */
  forgetUnconfirmed (keys) {
    for (const key of keys) this.unconfirmed.delete(key)
    this.advance()
  }

  /**
   * A worker that has joined before waits while its queue is missing or has another filter. Any other refusal ends it.
   * @param {Connection} connection
   * @param {FoxMQError} error
   */
  async onRefused (connection, error) {
    const lacksQueue = error.reasonCode === INVALID_FILTER || error.message.includes(MISSING_QUEUE)
    if (!this.hasJoined || !lacksQueue) {
      this.link.close(error)
      return
    }

    this.link.report(wrap('refused', 'a worker waits for its queue', error))
    await sleep(REJOIN_TIME)
    if (connection.error) return

    this.subscribed = false
    this.advance()
  }

  /** @param {import('./codec').Packet} packet */
  message (packet) {
    const { connection } = this.link
    if (!connection) return

    // A job keeps its position when it comes again. The time tells it from another after a restore.
    const key = ['foxmq-index', 'foxmq-number', 'foxmq-time'].map((name) => userProperty(packet, name)).join()
    const returned = this.running.get(key)?.returned ?? new AbortController()
    const delivery = { key, packet, connection, returned }
    const isJob = subscriptionIds(packet).length > 0
    const hasFailed = connection === this.stoppingOn && this.unconfirmed.has(key)

    if (!isJob || this.finished.items.has(key)) connection.acknowledge(packet, 0)
    else if (this.running.has(key)) this.running.set(key, delivery)
    else if (hasFailed) connection.acknowledge(packet, FAILURE) // its retry must not wait for this worker
    else this.waiting.push(delivery)
    this.advance()
  }

  advance () {
    if (this.link.error) return

    while (this.waiting.size > 0 && this.running.size < this.concurrency) {
      const delivery = this.waiting.shift()
      if (this.mayStart(delivery)) this.run(delivery)
    }
    this.updateSubscription()
    if (this.stopping && this.running.size === 0) this.finishStopping()
  }

  /** @param {Delivery} delivery */
  mayStart (delivery) {
    return delivery.packet.qos === 0 || (!this.stopping && isOurs(delivery))
  }

  /** The Receive Maximum does not limit jobs at QoS 0, so the worker leaves the queue while too many wait. */
  updateSubscription () {
    const { connection } = this.link
    if (!connection || this.stopping) return

    if (this.subscribed && this.waiting.size > MAX_CONCURRENCY) {
      this.left = this.leave(connection)
    } else if (!this.subscribed && this.waiting.size === 0) {
      this.subscribed = true
      this.keepsJobs = connection.level >= KEPT_JOBS_LEVEL
      connection.subscribe(this.filter, { properties: this.properties }, (error, suback) => {
        if (error) this.onRefused(connection, error)
        else this.onJoined(connection, suback)
      })
    }
  }

  /** @param {Connection} connection */
  leave (connection) {
    this.subscribed = false
    this.keepsJobs = false
    return connection.unsubscribe(this.filter)
  }

  /**
   * Stays a worker for the present jobs alone, so that they outlast a reconnect. Otherwise leaves the queue.
   * @param {Connection} connection
   * @param {boolean} mayStay
   */
  async takeNoMore (connection, mayStay) {
    this.wasOnlineInStop = true

    const hasJobs = this.running.size + this.unconfirmed.size > 0
    if (mayStay && hasJobs) await this.subscribeToKeptJobs(connection)
    if (connection.error) return

    if (this.stoppingOn === connection) {
      this.confirm(connection)
    } else {
      await this.leave(connection)
      this.advance()
    }
  }

  /**
   * Sets stoppingOn if the node agrees. With the name alone, this cannot create a queue that was removed.
   * @param {Connection} connection
   */
  subscribeToKeptJobs (connection) {
    /** @type {Deferred} */
    const answered = new Deferred()
    connection.subscribe(`$queue/${this.queue}`, { properties: { ...JOB_PROPERTIES, [KEEP_JOBS]: 'only' } }, (error, suback) => {
      if (!error && suback && userProperty(suback, KEEP_JOBS) === 'only') {
        this.keepsJobs = true
        this.stoppingOn = connection
      }
      answered.resolve()
    })
    return Promise.race([answered.promise, connection.ended.promise])
  }

  /** @param {Delivery} delivery */
  async run (delivery) {
    const { key } = delivery
    this.running.set(key, delivery)

    // Let the caller of work get its worker, and the connection its other packets, before a handler blocks.
    do await nextTurn()
    while (mustGiveWay())

    // While another handler has blocked, the job may have returned to the queue.
    const latest = this.running.get(key) ?? delivery
    const started = isOurs(latest)
    const succeeded = started && await this.callHandler(latest)

    const { connection, packet } = this.running.get(key) ?? delivery
    connection.acknowledge(packet, succeeded ? 0 : FAILURE)
    this.running.delete(key)

    if (succeeded) this.finished.push(key)
    if (this.finished.size > REMEMBERED_JOBS) this.finished.shift()

    // A job that has not been started has no result to report.
    if (started && packet.qos > 0 && (this.stopping || connection.error)) this.awaitConfirmation(key)
    this.advance()
  }

  /**
   * Resolves to whether the handler has succeeded.
   * @param {Delivery} delivery
   */
  async callHandler ({ packet, returned }) {
    const attempt = Number(userProperty(packet, 'foxmq-attempt') ?? 1)
    const job = Object.assign(new Message(packet), { attempt, signal: this.controller.signal, returned: returned.signal })
    const { handler } = this
    const context = { running: true }

    try {
      if (job.signal.aborted) return false
      await currentHandler.run(context, () => handler(job))
      return true
    } catch (cause) {
      const text = `attempt ${attempt} at the job "${job.topic}" has failed`
      if (!job.signal.aborted) this.link.report(new Error(text, { cause }))
      return false
    } finally {
      context.running = false
    }
  }

  /** @param {import('..').WaitOptions} options */
  async stop (options = {}) {
    check.options(options)
    const { timeout = Infinity, signal } = options
    this.beginStopping()
    if (insideHandler()) return

    try {
      await this.link.call(`finish the jobs of "${this.queue}"`, { timeout, signal }, (call) => call.wait(this.done))
    } catch (error) {
      if (!this.link.error) throw error
    } finally {
      await this.close()
    }
  }

  beginStopping () {
    const { connection } = this.link

    // The level may have risen since the node has named it.
    if (connection && !this.stopping) this.left = this.takeNoMore(connection, connection.level >= KEPT_JOBS_LEVEL)
    this.stopping = true
    this.giveUpIfUnreachable()
    this.advance()
  }

  /** Jobs at QoS 0 may be under way until the worker has left the queue. */
  async finishStopping () {
    await this.left

    // A kept job whose acknowledgement was lost would run again on another worker.
    const owesAcknowledgements = this.keepsJobs && this.unconfirmed.size > 0
    if (this.running.size === 0 && !owesAcknowledgements) this.close()
  }

  close (error = this.link.errorAtServer('closed', 'the worker has stopped')) {
    return this.link.close(error, this.running.size === 0)
  }

  /** @param {FoxMQError} error */
  async closed (error) {
    this.controller.abort(error)
    for (const delivery of this.running.values()) this.signalReturned(delivery, error)
    await this.link.socketsClosed()

    if (error.code === 'closed') this.ended.resolve()
    else this.ended.reject(wrap(error.code, `the worker of "${this.queue}" has ended`, error))
  }
}

/** @param {Delivery} delivery */
function isOurs ({ packet, connection }) {
  return packet.qos === 0 || connection.vitals.alive
}

/**
 * @param {string} queue
 * @param {string | undefined} filter
 */
function queueFilter (queue, filter) {
  if (!/^[^/+#]+$/.test(check.text(queue, "the queue's name"))) {
    throw new TypeError(`"${queue}" is no queue's name; give the topics that it collects in the option filter`)
  }
  return check.filter(filter === undefined ? `$queue/${queue}` : `$queue/${queue}/${check.filter(filter)}`)
}

/** @param {Record<string, number>} settings */
function subscribeProperties (settings) {
  /** @type {import('..').Properties} */
  const properties = { ...JOB_PROPERTIES, [KEEP_JOBS]: '1' }
  for (const [name, value] of Object.entries(settings)) {
    properties[check.text(SETTING_PREFIX + name, 'a setting')] = `${check.number(value, name, 0, Number.MAX_SAFE_INTEGER)}`
  }
  return properties
}

module.exports = { Worker, insideHandler }
