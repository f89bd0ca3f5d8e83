// A transport's socket in Node.js: TCP or TLS, with or without a WebSocket on top.
const net = require('node:net')

/**
 * @typedef {import('./servers').Target} Target
 * @typedef {import('./transport').Socket} Socket
 * @typedef {import('node:net').SocketError} SocketError
 * @typedef {import('./transport').SocketEvents} SocketEvents
 */

const MAX_PACKET_BYTES = 256 << 20
const MAX_CONTROL_FRAME_BYTES = 127
const NOTHING = new Uint8Array()

// What a handshake meets on the port of another protocol: no TLS, a hang-up, or no HTTP.
const NO_TLS = /wrong version number|packet length too long/
const NO_HANDSHAKE = /^(ECONNRESET|EPIPE|HPE_)/

/**
 * @param {Target} server
 * @param {SocketEvents} events
 * @returns {Socket}
 */
function openSocket (server, events) {
  if (server.url) return openWebSocket(server.url, server, events)

  const stream = openStream(server)
  stream.on('connect', events.opened)
  stream.on('data', events.received)
  stream.on('error', (error) => {
    const text = stream.bytesRead > 0 ? textOf(error) : explainHandshake(error, server)
    reportError(error, text, stream, events)
  })
  stream.on('close', events.closed)
  return {
    write: (bytes, written) => stream.write(bytes, onSuccess(written)),
    destroy: () => stream.destroy()
  }
}

/**
 * @param {string} url
 * @param {Target} server
 * @param {SocketEvents} events
 * @returns {Socket}
 */
function openWebSocket (url, server, events) {
  const WebSocket = loadWs()
  const stream = openStream(server)

  // With this agent, the handshake uses the chosen address, and TLS is the same as without a WebSocket.
  const { Agent } = server.tls ? require('node:https') : require('node:http')
  const agent = Object.assign(new Agent(), { createConnection: () => stream })
  const socket = new WebSocket(url, 'mqtt', { agent, perMessageDeflate: false, maxPayload: MAX_PACKET_BYTES })

  let hasOpened = false
  socket.on('open', () => {
    hasOpened = true

    // A part of a large message is a sign of life too. A ping is none: a proxy may have sent it.
    stream.on('data', (data) => {
      if (data.length > MAX_CONTROL_FRAME_BYTES) events.received(NOTHING)
    })
    events.opened()
  })
  socket.on('message', events.received)
  socket.on('unexpected-response', (_, { statusCode }) => {
    events.failed(`the server answers the request for a WebSocket with status ${statusCode}; check the port and the path`)
  })
  socket.on('error', (error) => {
    const text = hasOpened ? textOf(error) : explainHandshake(error, server)
    reportError(error, text, stream, events)
  })
  socket.on('close', events.closed)
  return {
    write: (bytes, written) => socket.send(bytes, onSuccess(written)),
    destroy: () => socket.terminate()
  }
}

function loadWs () {
  try {
    return require('ws')
  } catch (cause) {
    const remedy = 'run "npm install ws", or use Debian\'s node-ws with NODE_PATH=/usr/share/nodejs'
    throw new Error(`ws:// and wss:// need the package ws: ${remedy}`, { cause })
  }
}

/**
 * Given a name, Node.js would choose among its addresses, and give all but the last only 250 ms.
 * @param {Target} server
 */
function openStream ({ host, address = host, port, tls }) {
  if (!tls) return net.connect({ host: address, port }).setNoDelay()

  const servername = tls.servername || (net.isIP(host) ? undefined : host) // the certificate must have it
  return require('node:tls').connect({ ...tls, servername, host: address, port }).setNoDelay()
}

/** @param {SocketError} error */
function textOf (error) {
  return error.reason || error.message.trim() || `${error.code}`
}

/**
 * Adds the remedy if the scheme may not fit the port.
 * @param {SocketError} error
 * @param {Target} server
 */
function explainHandshake (error, { url, tls }) {
  const lacksTls = NO_TLS.test(error.message)
  if (!lacksTls && !NO_HANDSHAKE.test(`${error.code}`)) return textOf(error)

  const cause = lacksTls ? 'the server does not speak TLS' : textOf(error)
  const [plain, secure] = url ? ['--websockets-addr', '--secure-websockets-addr'] : ['--mqtt-addr', '--mqtts-addr']
  const scheme = (url ? 'ws' : 'mqtt') + (tls ? 's' : '')
  return `${cause}; check the scheme and the port: ${scheme}:// needs that of the node's ${tls ? secure : plain}`
}

/**
 * @param {SocketError} error
 * @param {string} text
 * @param {import('node:net').Socket} stream
 * @param {SocketEvents} events
 */
function reportError (error, text, stream, events) {
  if (stream.authorizationError || error.code?.startsWith('ERR_SSL_')) events.failedTls(text)
  else events.failed(text)
}

/** @param {(() => void) | undefined} written */
function onSuccess (written) {
  return written && ((/** @type {unknown} */ error) => error || written())
}

module.exports = { openSocket }
