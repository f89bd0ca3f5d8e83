// A worker has a connection of its own. Its Receive Maximum keeps it from taking more jobs than it runs, whatever the
// queue's prefetch, and unacknowledged jobs hold up none of the client's other messages.
const { AsyncLocalStorage } = require('node:async_hooks')
const { setTimeout: sleep } = require('node:timers/promises')
const check = require('./check')
const { PROBE_FILTER, subscriptionIds, userProperty } = require('./codec')
const { FAILURE, INVALID_FILTER, hasCode, wrap } = require('./errors')
const { Fifo } = require('./fifo')
const { Link } = require('./link')
const { Message } = require('./message')
const { Deferred, ignore, onAbort } = require('./waiting')

/**
 * @typedef {import('./errors').FoxMQError} FoxMQError
 * @typedef {import('./connection').Connection} Connection
 * @typedef {{ key: string, packet: import('mqtt-packet').Packet, connection: Connection, returned: AbortController }} Delivery
 */

const MAX_CONCURRENCY = 1024
const DEFAULT_PREFETCH = 32
const REMEMBERED_JOBS = 4 * MAX_CONCURRENCY

// From this level on, and for this long, the cluster keeps the jobs of a worker whose node has failed.
const KEPT_JOBS_LEVEL = 9
const KEPT_TIME = 30000

const REJOIN_TIME = 2000
const MISSING_QUEUE = 'the queue does not exist, and the client may only join it' // in a node's reason string

/** @type {AsyncLocalStorage<{ running: boolean }>} */
const currentHandler = new AsyncLocalStorage()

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
   */
  constructor (settings, queue, handler, { filter, concurrency = 1, settings: queueSettings }) {
    check.callable(handler, 'the handler')
    this.handler = handler
    this.concurrency = Math.floor(check.number(concurrency, 'concurrency', 1, MAX_CONCURRENCY))
    this.queue = queue
    this.filter = queueFilter(queue, filter)
    this.properties = subscribeProperties({ prefetch: Math.max(this.concurrency, DEFAULT_PREFETCH), ...queueSettings })

    /** @type {Fifo<Delivery>} */
    this.waiting = new Fifo()
    /** @type {Map<string, Delivery>} the latest delivery of each running job */
    this.running = new Map()
    /** @type {Fifo<string>} the latest jobs that have succeeded, whose acknowledgements may have been lost */
    this.finished = new Fifo()

    this.hasJoined = false
    this.subscribed = false
    /** @type {Promise<void> | undefined} resolves when the last UNSUBSCRIBE has been answered */
    this.left = undefined
    this.stopping = false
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

  up () {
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
      const kept = delivery.connection.level >= KEPT_JOBS_LEVEL && !this.stopping
      sleep(kept ? KEPT_TIME : 0, undefined, { ref: false }).then(() => this.signalReturned(delivery, error))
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
   * Kept jobs come before the answer to the next ordered request, so the others have returned.
   * @param {Connection} connection
   */
  async onJoined (connection) {
    this.hasJoined = true
    this.joined.resolve()
    if (this.running.size === 0) return

    await connection.unsubscribe(PROBE_FILTER)
    if (connection.error) return
    for (const delivery of this.running.values()) {
      if (delivery.connection.error) this.signalReturned(delivery, delivery.connection.error)
    }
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
    await sleep(REJOIN_TIME, undefined, { ref: false })
    if (connection.error) return

    this.subscribed = false
    this.advance()
  }

  /** @param {import('mqtt-packet').Packet} packet */
  message (packet) {
    const { connection } = this.link
    if (!connection) return

    // A job keeps its position when it comes again. The time tells it from another after a restore.
    const key = ['foxmq-index', 'foxmq-number', 'foxmq-time'].map((name) => userProperty(packet, name)).join()
    const returned = this.running.get(key)?.returned ?? new AbortController()
    const delivery = { key, packet, connection, returned }
    const isJob = subscriptionIds(packet).length > 0

    if (!isJob || this.finished.items.has(key)) connection.acknowledge(packet, 0)
    else if (this.running.has(key)) this.running.set(key, delivery)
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
    if (!connection) return

    if (this.subscribed && (this.stopping || this.waiting.size > MAX_CONCURRENCY)) {
      this.subscribed = false
      this.left = connection.unsubscribe(this.filter)
    } else if (!this.subscribed && !this.stopping && this.waiting.size === 0) {
      this.subscribed = true
      connection.subscribe(this.filter, { properties: this.properties }, (error) => {
        if (error) this.onRefused(connection, error)
        else this.onJoined(connection)
      })
    }
  }

  /** @param {Delivery} delivery */
  async run (delivery) {
    const { key } = delivery
    this.running.set(key, delivery)

    // Let the caller of work get its worker, and the connection its other packets, before a handler blocks.
    await new Promise((resolve) => setImmediate(resolve))

    // While another handler has blocked, the job may have returned to the queue.
    const latest = this.running.get(key) ?? delivery
    const succeeded = isOurs(latest) && await this.callHandler(latest)

    const { connection, packet } = this.running.get(key) ?? delivery
    connection.acknowledge(packet, succeeded ? 0 : FAILURE)
    this.running.delete(key)

    if (succeeded) this.finished.push(key)
    if (this.finished.size > REMEMBERED_JOBS) this.finished.shift()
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
    this.stopping = true
    this.advance()
  }

  /** Jobs at QoS 0 may be under way until the worker has left the queue. */
  async finishStopping () {
    await this.left
    if (this.running.size === 0) this.close()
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
  const properties = { 'foxmq-job': '1', 'foxmq-keep-jobs': '1', 'foxmq-order': '1', 'foxmq-sender': '1' }
  for (const [name, value] of Object.entries(settings)) {
    properties[check.text(`foxmq-queue-${name}`, 'a setting')] = `${check.number(value, name, 0, Number.MAX_SAFE_INTEGER)}`
  }
  return properties
}

module.exports = { Worker, insideHandler }
