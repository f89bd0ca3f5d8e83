// One connection to one node, as the program's thread sees it. It never reconnects or sends anything again.
const { userProperty } = require('./codec')
const { encode } = require('./encode')
const { FoxMQError, refusal } = require('./errors')
const { Fifo } = require('./fifo')
const { startTransport } = require('./network')
const { Vitals } = require('./vitals')
const { Deferred, after } = require('./waiting')

/**
 * @typedef {import('./codec').Packet} Packet
 * @typedef {import('./transport').Report} Report
 * @typedef {(error?: FoxMQError, answer?: Packet) => void} Answered is not called once the connection has ended
 *
 * @typedef {object} Observer
 * @property {(connection: Connection) => void} [up]
 * @property {(error: FoxMQError) => void} [down]
 * @property {(packet: Packet, connection: Connection) => void} [message]
 * @property {() => void} [stalled] a probe is overdue
 * @property {() => void} [dropped] messages were dropped, because the program has blocked
 */

const MAX_PACKET_ID = 65534 // the probe has the last one
const MAX_REQUESTS = 32768
const MAX_SUBSCRIPTION_ID = 268435455
const PACKET_TOO_LARGE = 0x95

class Connection {
  /**
   * @param {import('./servers').Target} server
   * @param {import('./settings').Settings & { password?: Uint8Array, patience: number }} settings
   * @param {Observer} observer
   */
  constructor (server, settings, observer) {
    this.server = server.name
    this.label = server.label
    this.observer = observer
    this.vitals = new Vitals()

    this.clientId = settings.clientId
    this.hasSession = Boolean(settings.sessionExpiry)
    this.level = 0
    this.receiveMaximum = 0
    this.maxPacketSize = Infinity
    this.ready = false
    this.stalled = false
    /** The handshake was given up, so the node may still order the CONNECT. */
    this.unanswered = false
    /** trust.toml lets only other nodes serve the user. */
    this.wrongNode = false
    /** @type {FoxMQError | undefined} */
    this.error = undefined
    /** @type {Deferred<FoxMQError>} */
    this.ended = new Deferred()
    /** @type {Deferred} */
    this.socketClosed = new Deferred()

    /** @type {Map<number, (answer?: Packet) => void>} */
    this.requests = new Map()
    /** @type {Fifo<() => void>} */
    this.postponed = new Fifo()
    /** @type {Set<Deferred>} */
    this.unsubscribing = new Set()
    this.packetId = 0
    this.subscriptionId = 0

    const { keepAlive, patience, jobs, shared = false } = settings
    const connect = encodeConnect(settings)
    const dial = { memory: this.vitals.memory, server, connect, keepAlive, patience, jobs: Boolean(jobs), shared }
    this.transport = startTransport(dial, {
      receive: ({ reports, bytes }) => this.onReports(reports, bytes),
      closed: (crash) => this.onSocketClosed(crash)
    })
  }

  /**
   * @param {Report[]} reports
   * @param {number} bytes
   */
  onReports (reports, bytes) {
    this.vitals.addUnread(-bytes)
    for (const report of reports) {
      // A session does not repeat what the transport has acknowledged.
      const acknowledged = this.hasSession && report.type === 'packet' && report.packet.qos > 0
      if (!this.error || acknowledged) this.onReport(report)
    }
  }

  /** @param {import('./transport').Ending} crash */
  onSocketClosed ({ code, text } = { code: 'disconnected', text: 'the network thread has failed' }) {
    this.end(new FoxMQError(code, text, { server: this.server }))
    this.socketClosed.resolve()
  }

  /** @param {Report} report */
  onReport (report) {
    switch (report.type) {
      case 'ready':
        this.ready = true
        this.clientId = report.packet.properties?.assignedClientIdentifier ?? this.clientId
        this.level = Number(userProperty(report.packet, 'foxmq-level'))
        this.receiveMaximum = report.packet.properties?.receiveMaximum ?? MAX_REQUESTS
        this.maxPacketSize = report.packet.properties?.maximumPacketSize ?? Infinity
        this.observer.up?.(this)
        break
      case 'packet':
        if (report.packet.cmd === 'publish') this.observer.message?.(report.packet, this)
        else this.finishRequest(report.packet.messageId, report.packet)
        break
      case 'written':
        this.finishRequest(report.id)
        break
      case 'stalled':
        this.stalled = true
        this.observer.stalled?.()
        break
      case 'recovered':
        this.stalled = false
        break
      case 'dropped':
        this.observer.dropped?.()
        break
      case 'end': {
        const { code, text, reasonCode, unanswered = false, wrongNode = false } = report.ending
        this.unanswered = unanswered
        this.wrongNode = wrongNode
        const located = this.label === this.server ? text : `${text} (server ${this.label})`
        this.end(new FoxMQError(code, located, { server: this.server, reasonCode }))
      }
    }
  }

  /**
   * Sends a packet, and reports its acknowledgement. A message at QoS 0 is done when it has been written.
   * @param {string} action
   * @param {import('./encode').Request} packet
   * @param {Answered} answered
   */
  request (action, packet, answered) {
    if (this.requests.size >= MAX_REQUESTS) {
      this.postponed.push(() => this.request(action, packet, answered))
      return
    }

    do this.packetId = this.packetId % MAX_PACKET_ID + 1
    while (this.requests.has(this.packetId))

    const bytes = encode({ ...packet, messageId: this.packetId })
    if (bytes.length > this.maxPacketSize) {
      const text = `cannot ${action}: the packet has ${bytes.length} bytes, but --max-packet-size is ${this.maxPacketSize}`
      queueMicrotask(() => answered(new FoxMQError('refused', text, { server: this.server, reasonCode: PACKET_TOO_LARGE })))
      return
    }

    this.requests.set(this.packetId, (answer) => answered(answer && refusal(answer, action, this.server), answer))
    this.write(bytes, packet.qos === 0 ? this.packetId : undefined)
  }

  /**
   * @param {number} id
   * @param {Packet} [answer]
   */
  finishRequest (id, answer) {
    const finish = this.requests.get(id)
    this.requests.delete(id)
    while (this.postponed.size > 0 && this.requests.size < MAX_REQUESTS) this.postponed.shift()()
    finish?.(answer)
  }

  /**
   * Returns the identifier that the subscription's messages will have.
   * @param {string} filter
   * @param {{ properties: import('..').Properties, id?: number }} options with an id, it only changes that subscription
   * @param {Answered} answered
   */
  subscribe (filter, { properties, id }, answered) {
    this.subscriptionId = this.subscriptionId % MAX_SUBSCRIPTION_ID + 1
    const subscriptionIdentifier = id ?? this.subscriptionId
    const retainHandling = id ? 2 : 0

    this.request(`subscribe to "${filter}"`, {
      cmd: 'subscribe',
      topic: filter,
      qos: 1,
      retainHandling,
      properties: { subscriptionIdentifier, userProperties: properties }
    }, answered)
    return subscriptionIdentifier
  }

  /**
   * Resolves when the subscription is gone, also if the connection ends first.
   * @param {string} filter
   */
  async unsubscribe (filter) {
    if (this.error) return

    /** @type {Deferred} */
    const gone = new Deferred()
    this.unsubscribing.add(gone)
    this.request(`unsubscribe from "${filter}"`, { cmd: 'unsubscribe', topic: filter }, () => gone.resolve())
    await gone.promise
    this.unsubscribing.delete(gone)
  }

  /**
   * @param {Packet} packet
   * @param {number} reasonCode
   */
  acknowledge ({ qos, messageId }, reasonCode) {
    if (qos === 1) this.write(encode({ cmd: 'puback', messageId, reasonCode }))
  }

  /**
   * @param {Uint8Array} bytes
   * @param {number} [id] asks for a report when the bytes have been written
   */
  write (bytes, id) {
    this.transport.obey({ type: 'write', bytes, id })
  }

  /**
   * Ends the connection in good order. The observer hears of it first, because this passes claims on.
   * @param {FoxMQError} error
   */
  disconnect (error, unstarted = false, endsSession = true) {
    this.end(error)
    this.transport.obey({ type: 'disconnect', unstarted, endsSession })
  }

  /**
   * Stops using the connection, but leaves its socket open.
   * @param {FoxMQError} error
   */
  abandon (error) {
    this.end(error)
    this.transport.obey({ type: 'abandon' })
  }

  /** @param {number} delay */
  closeSocketAfter (delay) {
    const cancel = after(delay, () => this.transport.close())
    this.socketClosed.promise.then(cancel)
  }

  /** @param {FoxMQError} error */
  end (error) {
    if (this.error) return
    this.error = error
    this.requests.clear()
    for (const gone of this.unsubscribing) gone.resolve()
    if (this.ready) this.observer.down?.(error)
    this.ended.resolve(error)
  }
}

/** @param {import('./settings').Settings & { password?: Uint8Array }} settings */
function encodeConnect ({ clientId, username, password, keepAlive, will, jobs, sessionExpiry = 0, yields }) {
  /** @type {Record<string, string>} */
  const userProperties = { 'foxmq-sender': '1' }

  // The node then refuses a subscription that may lack topics of the main client ID, or that loses its permission.
  if (sessionExpiry || jobs) userProperties['foxmq-secondary'] = '1'
  if (yields) userProperties['foxmq-yield'] = '1'

  return encode({
    cmd: 'connect',
    clean: !(sessionExpiry && clientId),
    clientId,
    username: username ?? (password && ''),
    password,
    keepalive: keepAlive / 1000,
    will,
    properties: { receiveMaximum: jobs ?? 65535, sessionExpiryInterval: sessionExpiry, userProperties }
  })
}

module.exports = { Connection }
