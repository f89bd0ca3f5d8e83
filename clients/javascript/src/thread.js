// The thread that owns all sockets. It pings, probes and acknowledges, so a program that blocks stays connected.
const net = require('node:net')
const { parentPort } = require('node:worker_threads')
const { PROBE_FILTER, createParser, encode, userProperty } = require('./codec')
const { SLOW_UPLOAD, reasonOf } = require('./errors')
const { Fifo } = require('./fifo')
const { Vitals } = require('./vitals')

/**
 * @typedef {import('mqtt-packet').Packet} Packet
 * @typedef {{ code: import('..').ErrorCode, text: string, reasonCode?: number, unanswered?: boolean, wrongNode?: boolean }} Ending
 * @typedef {{ type: 'ready' | 'packet', packet: Packet } | { type: 'written', id: number } |
 *   { type: 'stalled' | 'recovered' | 'dropped' } | { type: 'end', ending: Ending }} Report
 * @typedef {{ type: 'write', bytes: Uint8Array, id?: number } | { type: 'disconnect', unstarted: boolean, endsSession: boolean } |
 *   { type: 'abandon' }} Command
 *
 * @typedef {object} Dial
 * @property {import('node:worker_threads').MessagePort} port closing it closes the socket
 * @property {SharedArrayBuffer} memory
 * @property {import('./servers').Target} server
 * @property {Uint8Array} connect the first packet
 * @property {number} keepAlive
 * @property {number} patience the time for each step of the handshake
 * @property {boolean} jobs the messages are jobs, which the program acknowledges
 * @property {boolean} shared the messages are those of a group, which the program acknowledges too
 */

const MIN_LEVEL = 8
const TICK = 250
const GOODBYE_TIMEOUT = 1000

// A node that is cut off answers pings, but not this probe, which is ordered and needs no permission.
const PROBE_ID = 65535
const PROBE = encode({ cmd: 'unsubscribe', messageId: PROBE_ID, unsubscriptions: [PROBE_FILTER] })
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
  /** @param {Dial} dial */
  constructor (dial) {
    this.dial = dial
    this.keepAlive = dial.keepAlive
    this.vitals = new Vitals(dial.memory)
    /** @type {'dialling' | 'greeting' | 'ready' | 'ended'} */
    this.state = 'dialling'
    /** @type {Packet | undefined} */
    this.connack = undefined

    this.pingedAt = 0
    this.probedAt = 0
    this.probing = false
    this.stalled = false

    // The bytes of the program's packets: all so far, and those before the latest ping, answered ping and probe.
    this.queued = 0
    this.pinged = 0
    this.taken = 0
    this.beforeProbe = 0
    /** @type {Fifo<{ before: number }>} the unanswered ones */
    this.pings = new Fifo()

    /** @type {Report[]} */
    this.reports = []
    this.reportedBytes = 0
    this.dropping = false

    this.parser = createParser()
    this.socket = openSocket(dial.server)
  }

  start () {
    const { port, patience, connect } = this.dial
    this.vitals.liveFor(patience)
    const ticker = setInterval(() => this.tick(), TICK)

    port.on('message', (/** @type {Command} */ command) => this.obey(command))
    port.on('close', () => this.socket.destroy())
    this.parser.on('packet', (packet) => this.onPacket(packet))
    this.parser.on('error', (error) => this.fail(`the server does not speak MQTT 5: ${error.message}`))

    this.socket.on('connect', () => {
      if (this.state === 'dialling') this.state = 'greeting'
    })
    this.socket.on('data', (data) => this.onData(data))
    this.socket.on('error', (error) => this.onError(error))
    this.socket.on('close', () => {
      this.fail(this.connack ? 'the connection was closed' : 'the server hung up without an answer; check the port and TLS')
      clearInterval(ticker)
      port.close()
    })

    this.socket.setNoDelay()
    this.socket.write(connect)
  }

  /** @param {Command} command */
  obey (command) {
    if (this.state === 'ended') return

    if (command.type === 'write') {
      const { bytes, id } = command
      if (this.queued - this.pinged + bytes.length > PING_SPACING) this.ping()
      this.queued += bytes.length
      this.socket.write(bytes, (error) => {
        if (id && !error) this.report({ type: 'written', id })
      })
      return
    }

    if (command.type === 'disconnect') this.sayGoodbye(command.unstarted, command.endsSession ? { sessionExpiryInterval: 0 } : {})
    this.state = 'ended'
    this.vitals.liveFor(0)
  }

  tick () {
    this.checkSilence()
    if (this.state !== 'ready') return

    const now = performance.now()
    if (now - this.pingedAt >= this.keepAlive / 4) {
      this.pingedAt = now
      this.ping()
    }

    if (!this.probing && now - this.probedAt >= this.keepAlive) this.probe()
    if (this.probing && this.isBehindUpload(this.beforeProbe)) this.probedAt = now // it has not had its turn
    if (this.probing && !this.stalled && now - this.probedAt >= STALLED_AFTER) {
      this.stalled = true
      this.report({ type: 'stalled' })
    }
  }

  checkSilence () {
    if (this.vitals.alive) return
    this.fail(this.state === 'greeting' && this.connack ? 'the node has no quorum' : this.explainSilence('the node does not answer'))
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
    this.pinged = this.queued
    this.pings.push({ before: this.queued })
    this.socket.write(PING)
  }

  probe () {
    this.probing = true
    this.probedAt = performance.now()
    this.beforeProbe = this.queued
    this.socket.write(PROBE)
    if (this.isBehindUpload(this.queued)) this.ping() // shows when the probe has arrived
  }

  /** Notes that the cluster has ordered something. A probe, or its answer, may be waiting behind other messages. */
  noteProgress () {
    this.probedAt = performance.now()
    if (this.stalled) this.report({ type: 'recovered' })
    this.stalled = false
  }

  /** @param {Buffer} data */
  onData (data) {
    this.checkSilence() // what a frozen process finds in its socket is no sign of life
    if (this.state === 'ended') return
    if (this.state === 'ready') this.noteHeard()

    try {
      this.parser.parse(data)
    } catch (error) {
      this.fail(`the server does not speak MQTT 5: ${error}`)
    }
  }

  noteHeard () {
    this.vitals.noteHeard()
    this.vitals.liveFor(1.5 * this.keepAlive) // well within the lease of a claim
  }

  /** @param {Packet} packet */
  onPacket (packet) {
    if (this.state === 'ended') return
    if (packet.cmd === 'pingresp') {
      if (this.pings.size > 0) this.taken = this.pings.shift().before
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
      this.vitals.liveFor(this.dial.patience)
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
      this.noteHeard()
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
    this.socket.write(encode({ cmd, messageId, reasonCode: 0 }))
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
    this.vitals.addUnread(this.reportedBytes)
    this.dial.port.postMessage({ reports: this.reports, bytes: this.reportedBytes })
    this.reports = []
    this.reportedBytes = 0
  }

  /** @param {Error & { code?: string, reason?: string }} error */
  onError (error) {
    const text = error.reason || error.message || `${error.code}`
    const ofTls = this.socket.authorizationError || error.code?.startsWith('ERR_SSL_')
    if (ofTls && !this.connack) this.end({ code: 'refused', text: `TLS has failed: ${text}; check the option tls` })
    else this.fail(text)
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
    this.vitals.liveFor(0)
    this.report({ type: 'end', ending: { ...ending, unanswered } })
    this.flush()
  }

  /**
   * @param {boolean} unstarted the unacknowledged jobs have not failed
   * @param {object} others further properties
   */
  sayGoodbye (unstarted, others = {}) {
    const properties = unstarted ? { ...others, userProperties: { 'foxmq-unstarted': '1' } } : others
    this.socket.write(encode({ cmd: 'disconnect', reasonCode: 0, properties }))
    setTimeout(() => this.socket.destroy(), this.state === 'dialling' ? 0 : GOODBYE_TIMEOUT)
  }
}

/** @param {Packet} packet */
function isOrdered (packet) {
  return Number(userProperty(packet, 'foxmq-index')) > 0 && !userProperty(packet, 'foxmq-unordered')
}

/**
 * Given a name, Node.js would choose among its addresses, and give all but the last only 250 ms.
 * @param {import('./servers').Target} server
 */
function openSocket ({ host, address = host, port, tls }) {
  if (!tls) return net.connect({ host: address, port })

  const servername = tls.servername || (net.isIP(host) ? undefined : host) // the certificate must have it
  return require('node:tls').connect({ ...tls, servername, host: address, port })
}

parentPort.on('message', (/** @type {Dial} */ dial) => {
  try {
    new Transport(dial).start()
  } catch (error) {
    dial.port.postMessage({ reports: [{ type: 'end', ending: { code: 'refused', text: `${error}` } }], bytes: 0 })
    dial.port.close()
  }
})
