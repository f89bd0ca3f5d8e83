// A transport owns one socket. It makes the handshake, pings, probes and acknowledges, without the program's help.
const { PROBE_FILTER, userProperty } = require('./codec')
const { Decoder } = require('./decode')
const { encode } = require('./encode')
const { SLOW_UPLOAD, reasonOf } = require('./errors')
const { Fifo } = require('./fifo')
const { now, startTimer } = require('./platform')
const { Vitals } = require('./vitals')

/**
 * @typedef {import('./codec').Packet} Packet
 * @typedef {{ code: import('..').ErrorCode, text: string, reasonCode?: number, unanswered?: boolean, wrongNode?: boolean }} Ending
 * @typedef {{ type: 'ready' | 'packet', packet: Packet } | { type: 'written', id: number } |
 *   { type: 'stalled' | 'recovered' | 'dropped' } | { type: 'end', ending: Ending }} Report
 * @typedef {{ type: 'write', bytes: Uint8Array, id?: number } | { type: 'disconnect', unstarted: boolean, endsSession: boolean } |
 *   { type: 'abandon' }} Command
 * @typedef {{ before: number, sentAt: number }} Ping
 *
 * @typedef {object} Dial
 * @property {ArrayBufferLike} memory that of the connection's vitals
 * @property {import('./servers').Target} server
 * @property {Uint8Array} connect the first packet
 * @property {number} keepAlive
 * @property {number} patience the time for each step of the handshake
 * @property {boolean} jobs the messages are jobs, which the program acknowledges
 * @property {boolean} shared the messages are those of a group, which the program acknowledges too
 *
 * @typedef {object} Controls what a connection has of its transport
 * @property {(command: Command) => void} obey
 * @property {() => void} close
 * @property {boolean} [mayLag] as its socket says
 *
 * @typedef {object} Owner what a transport has of its connection; it is never called from within a call of the controls
 * @property {(batch: { reports: Report[], bytes: number }) => void} receive
 * @property {(crash?: Ending) => void} closed the socket is closed
 *
 * @typedef {object} Socket
 * @property {(bytes: Uint8Array, written?: () => void) => void} write is called only after it has opened
 * @property {() => void} destroy
 * @property {boolean} [mayLag] a busy program delays the reads, so their data may be of any age
 *
 * @typedef {object} SocketEvents
 * @property {() => void} opened
 * @property {(data: Uint8Array) => void} received
 * @property {(text: string) => void} failed
 * @property {(text: string) => void} failedTls
 * @property {() => void} closed
 */

const MIN_LEVEL = 8
const TICK = 250
const GOODBYE_TIMEOUT = 1000

/** A longer time between ticks is a pause. A hidden page has only one tick a second, and a lease leaves 3 s for the age of data. */
const MAX_TICK_GAP = 2500

// A node that is cut off answers pings, but not this probe, which is ordered and needs no permission.
const PROBE_ID = 65535
const PROBE = encode({ cmd: 'unsubscribe', messageId: PROBE_ID, topic: PROBE_FILTER })
const STALLED_AFTER = 2000

// On a thin uplink, a ping waits behind all earlier bytes, also in buffers of the kernel and of proxies. So further pings
// go between the packets, at most this many bytes apart, and before each larger one. Their answers show the node's progress.
const PING_SPACING = 8 << 10
const PING = encode({ cmd: 'pingreq' })
const KEEP_ALIVE_TIMEOUT = 0x8D

const MAX_UNREAD_BYTES = 128 << 20
const PACKET_OVERHEAD = 256
const NEVER_DROPPED = /^\$foxmq\/(claim\/|snapshot$)/

// The codes of CONNACK for an older MQTT, and those that another attempt would get too.
const UNSUPPORTED_VERSION = [0x01, 0x84]
const LASTING_REFUSALS = [0x81, 0x82, 0x83, 0x85, 0x86, 0x87, 0x8A, 0x8C, 0x90, 0x95, 0x99]

class Transport {
  /**
   * @param {Dial} dial
   * @param {Owner} owner
   * @param {(server: import('./servers').Target, events: SocketEvents) => Socket} openSocket
   */
  constructor (dial, owner, openSocket) {
    this.dial = dial
    this.owner = owner
    this.keepAlive = dial.keepAlive
    this.vitals = new Vitals(dial.memory)
    /** @type {'dialling' | 'greeting' | 'ready' | 'ended'} */
    this.state = 'dialling'
    /** @type {Packet | undefined} */
    this.connack = undefined

    /** When the latest tick or read began. */
    this.ranAt = now()
    /** The time of the latest sign of life. */
    this.livedAt = -Infinity
    this.pingedAt = -Infinity
    this.probedAt = -Infinity
    this.probing = false
    this.stalled = false

    // The bytes of the program's packets: all so far, and those before the latest ping, answered ping and probe.
    this.queued = 0
    this.pinged = 0
    this.taken = 0
    this.beforeProbe = 0
    /** @type {Fifo<Ping>} the unanswered ones */
    this.pings = new Fifo()
    /** @type {Ping | undefined} the first after a pause; what comes before its answer may be as old as the pause */
    this.pingAfterPause = undefined

    /** @type {Report[]} */
    this.reports = []
    this.reportedBytes = 0
    this.dropping = false

    this.decoder = new Decoder((packet) => this.onPacket(packet))
    this.vitals.liveUntil(now() + dial.patience)
    this.stopTicking = startTimer(TICK, () => this.tick())
    this.socket = this.open(openSocket)
  }

  /**
   * @param {ConstructorParameters<typeof Transport>[2]} openSocket
   * @returns {Socket | undefined}
   */
  open (openSocket) {
    try {
      return openSocket(this.dial.server, {
        opened: () => this.onOpened(),
        received: (data) => this.onData(data),
        failed: (text) => this.fail(text),
        failedTls: (text) => this.onTlsFailure(text),
        closed: () => this.onClosed()
      })
    } catch (error) {
      queueMicrotask(() => {
        this.end({ code: 'refused', text: messageOf(error) })
        this.onClosed()
      })
      return undefined
    }
  }

  get mayLag () {
    return this.socket?.mayLag
  }

  onOpened () {
    if (this.state !== 'dialling') return
    this.state = 'greeting'
    this.socket?.write(this.dial.connect)
  }

  onClosed () {
    this.fail(this.connack ? 'the connection was closed' : 'the server hung up without an answer; check the port and TLS')
    this.stopTicking()
    this.owner.closed()
  }

  close () {
    this.socket?.destroy()
  }

  /** @param {Command} command */
  obey (command) {
    if (this.state === 'ended') return

    if (command.type === 'write') {
      const { bytes, id } = command
      if (this.queued - this.pinged + bytes.length > PING_SPACING) this.ping()
      this.queued += bytes.length
      this.socket?.write(bytes, id ? () => this.report({ type: 'written', id }) : undefined)
      return
    }

    if (command.type === 'disconnect') this.sayGoodbye(command.unstarted, command.endsSession ? { sessionExpiryInterval: 0 } : {})
    this.state = 'ended'
    this.vitals.liveUntil(0)
  }

  tick () {
    this.stopTicking = startTimer(TICK, () => this.tick())
    this.checkSilence()
    this.checkPause()
    if (this.state !== 'ready') return

    const time = now()
    if (time - this.pingedAt >= this.keepAlive / 4) {
      this.pingedAt = time
      this.ping()
    }

    if (!this.probing && time - this.probedAt >= this.keepAlive) this.probe()
    if (this.probing && this.isBehindUpload(this.beforeProbe)) this.probedAt = time // it has not had its turn
    if (this.probing && !this.stalled && time - this.probedAt >= STALLED_AFTER) {
      this.stalled = true
      this.report({ type: 'stalled' })
    }
  }

  checkSilence () {
    if (this.vitals.alive) return

    const pause = now() - this.ranAt
    if (this.mayLag && pause > Math.min(MAX_TICK_GAP, this.keepAlive)) {
      this.fail(`the page was blocked or asleep for ${Math.round(pause)} ms; split long work, or raise keepAlive`)
    } else if (this.state === 'greeting' && this.connack) {
      this.fail('the node has no quorum')
    } else {
      this.fail(this.explainSilence('the node does not answer'))
    }
  }

  /** Notices that the transport has not run for a while, as in a tab that was frozen or blocked. */
  checkPause () {
    const time = now()
    if (this.state === 'ready' && time - this.ranAt > MAX_TICK_GAP) this.pingAfterPause = this.ping()
    this.ranAt = time
  }

  /** @param {string} text */
  explainSilence (text) {
    return this.isBehindUpload(this.queued) ? text + SLOW_UPLOAD : text
  }

  /** @param {number} position */
  isBehindUpload (position) {
    return position - this.taken > PING_SPACING
  }

  ping () {
    const ping = { before: this.queued, sentAt: now() }
    this.pinged = this.queued
    this.pings.push(ping)
    this.socket?.write(PING)
    return ping
  }

  probe () {
    this.probing = true
    this.probedAt = now()
    this.beforeProbe = this.queued
    this.socket?.write(PROBE)
    if (this.isBehindUpload(this.queued)) this.ping() // shows when the probe has arrived
  }

  /** Notes that the cluster has ordered something. A probe, or its answer, may be waiting behind other messages. */
  noteProgress () {
    this.probedAt = now()
    if (this.stalled) this.report({ type: 'recovered' })
    this.stalled = false
  }

  /** @param {Uint8Array} data */
  onData (data) {
    this.checkSilence() // what a frozen process finds in its socket is no sign of life
    this.checkPause()
    if (this.state === 'ended') return
    if (this.state === 'ready' && !this.pingAfterPause) {
      // A backlog keeps the connection, so that it can be read to its end. It keeps no claim.
      if (this.mayLag) this.liveOn(this.ranAt)
      else this.noteHeard(this.ranAt)
    }

    try {
      this.decoder.push(data)
    } catch (error) {
      this.fail(`the server does not speak MQTT 5: ${messageOf(error)}`)
    }
  }

  /** @param {number} time */
  noteHeard (time) {
    this.vitals.heardAt = time
    this.liveOn(time)
  }

  /** @param {number} time that of a sign of life */
  liveOn (time) {
    this.livedAt = Math.max(this.livedAt, time)
    this.vitals.liveUntil(this.livedAt + 1.5 * this.keepAlive) // well within the lease of a claim
  }

  onPingAnswered () {
    if (this.pings.size === 0) return
    const ping = this.pings.shift()
    this.taken = ping.before

    // However long the answer has waited in the socket, it is younger than its ping.
    if (ping.sentAt > this.vitals.heardAt) this.noteHeard(ping.sentAt)
    if (ping === this.pingAfterPause) this.pingAfterPause = undefined
  }

  /** @param {Packet} packet */
  onPacket (packet) {
    if (this.state === 'ended') return
    if (packet.cmd === 'pingresp') {
      this.onPingAnswered()
      return
    }
    if (isOrdered(packet)) this.noteProgress()

    if (packet.cmd === 'connack') this.onConnack(packet)
    else if (packet.cmd === 'disconnect') this.onDisconnect(packet)
    else if (packet.cmd === 'publish') this.onMessage(packet)
    else if (packet.cmd === 'pubrel') this.acknowledge('pubcomp', packet)
    else if (packet.messageId === PROBE_ID) this.onProbed()
    else this.forward(packet)
  }

  /** @param {Packet} packet */
  onConnack (packet) {
    const { reasonCode, text } = reasonOf(packet)
    const level = Number(userProperty(packet, 'foxmq-level') ?? 0)

    if (reasonCode && !UNSUPPORTED_VERSION.includes(reasonCode)) {
      const wrongNode = userProperty(packet, 'foxmq-trust') === 'nodes'
      this.end({ code: LASTING_REFUSALS.includes(reasonCode) ? 'refused' : 'disconnected', text, reasonCode, wrongNode })
    } else if (level < MIN_LEVEL) {
      const found = level ? `the cluster is at level ${level}` : 'the server names no level'
      this.end({ code: 'unsupported', text: `this client needs FoxMQ 0.4 or later at machine level ${MIN_LEVEL}, but ${found}` })
    } else {
      this.connack = packet
      this.keepAlive = Math.min(this.keepAlive, 1000 * (packet.properties?.serverKeepAlive || Infinity))
      this.vitals.liveUntil(now() + this.dial.patience)
      this.probe() // nothing else is sent before the answer: a node that is cut off would order it much later
    }
  }

  /** @param {Packet} packet */
  onDisconnect (packet) {
    const { reasonCode, text } = reasonOf(packet)
    this.end({ code: 'disconnected', reasonCode, text: reasonCode === KEEP_ALIVE_TIMEOUT ? this.explainSilence(text) : text })
  }

  onProbed () {
    this.probing = false
    this.noteProgress()

    if (this.state === 'greeting' && this.connack) {
      this.state = 'ready'
      this.noteHeard(this.ranAt)
      this.report({ type: 'ready', packet: this.connack })
    }
  }

  /** @param {Packet} packet */
  onMessage (packet) {
    const programAcknowledges = packet.qos === 1 && (this.dial.jobs || this.dial.shared)
    if (packet.qos === 1 && !programAcknowledges) this.acknowledge('puback', packet)
    if (packet.qos === 2) this.acknowledge('pubrec', packet) // a direct message keeps its QoS

    if (programAcknowledges || this.vitals.unread < MAX_UNREAD_BYTES || NEVER_DROPPED.test(packet.topic)) {
      this.forward(packet)
    } else if (this.dial.jobs) {
      this.forward(packet)
      if (packet.qos === 0) this.fail('jobs at QoS 0 come faster than the worker takes them; publish them at QoS 1')
    } else if (!this.dropping) {
      this.dropping = true
      this.report({ type: 'dropped' })
    }
  }

  /**
   * @param {string} cmd
   * @param {Packet} packet
   */
  acknowledge (cmd, { messageId }) {
    this.socket?.write(encode({ cmd, messageId, reasonCode: 0 }))
  }

  /** @param {Packet} packet */
  forward (packet) {
    this.dropping = false
    this.reportedBytes += packet.length + PACKET_OVERHEAD
    this.report({ type: 'packet', packet })
  }

  /**
   * The reports of one read travel together, so their common buffer is copied once.
   * @param {Report} report
   */
  report (report) {
    if (this.reports.length === 0) queueMicrotask(() => this.flush())
    this.reports.push(report)
  }

  flush () {
    const batch = { reports: this.reports, bytes: this.reportedBytes }
    this.reports = []
    this.reportedBytes = 0

    this.vitals.addUnread(batch.bytes)
    this.owner.receive(batch)
  }

  /** @param {string} text */
  onTlsFailure (text) {
    if (this.connack) this.fail(text)
    else this.end({ code: 'refused', text: `TLS has failed: ${text}; check the option tls` })
  }

  /** @param {string} text */
  fail (text) {
    this.end({ code: 'disconnected', text })
  }

  /**
   * Leaves the socket of a connection that was ready open, because closing it would pass its claims on.
   * @param {Ending} ending
   */
  end (ending) {
    if (this.state === 'ended') return
    const unanswered = this.state === 'greeting' && ending.code === 'disconnected'

    if (this.state !== 'ready') this.sayGoodbye(false) // withdraws the will
    this.state = 'ended'
    this.vitals.liveUntil(0)
    this.report({ type: 'end', ending: { ...ending, unanswered } })
    this.flush()
  }

  /**
   * @param {boolean} unstarted the unacknowledged jobs have not failed
   * @param {object} others further properties
   */
  sayGoodbye (unstarted, others = {}) {
    const properties = unstarted ? { ...others, userProperties: { 'foxmq-unstarted': '1' } } : others
    const isOpen = this.state !== 'dialling'
    if (isOpen) this.socket?.write(encode({ cmd: 'disconnect', reasonCode: 0, properties }))
    startTimer(isOpen ? GOODBYE_TIMEOUT : 0, () => this.close())
  }
}

/** @param {unknown} error */
function messageOf (error) {
  return error instanceof Error ? error.message : `${error}`
}

/** @param {Packet} packet */
function isOrdered (packet) {
  return Number(userProperty(packet, 'foxmq-index')) > 0 && !userProperty(packet, 'foxmq-unordered')
}

module.exports = { Transport }
