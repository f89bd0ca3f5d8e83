// A transport's socket in a browser.
const { Fifo } = require('./fifo')
const { startTimer } = require('./platform')

/** A write is done when no more than this waits before its end, as if the kernel's buffer had taken it. */
const SEND_BUFFER = 256 << 10

/** A WebSocket has no event for the progress of its buffer. */
const POLL_EVERY = 10

/**
 * A browser may close the sockets of a page that it freezes, or keeps for the back button. That passes claims on at once,
 * but the socket would say so only after the page has gone on.
 * @param {() => void} listener
 * @param {AbortSignal} signal
 */
function onFreeze (listener, signal) {
  self.addEventListener('freeze', listener, { capture: true, signal }) // it is sent to the document, and does not bubble
  self.addEventListener('pagehide', (event) => Reflect.get(event, 'persisted') && listener(), { signal })
}

class BrowserSocket {
  /**
   * @param {import('./servers').Target} server
   * @param {import('./transport').SocketEvents} events
   */
  constructor ({ url = '', tls }, events) {
    this.events = events
    this.mayLag = true
    this.sent = 0
    /** @type {Fifo<{ end: number, written: () => void }>} */
    this.writes = new Fifo()
    this.polling = false
    this.lifetime = new AbortController()

    this.socket = openWebSocket(url, Boolean(tls))
    this.socket.binaryType = 'arraybuffer'
    this.socket.onerror = () => events.failed(likelyCauses(Boolean(tls)))
    this.socket.onclose = () => this.destroy()
    this.socket.onopen = () => {
      this.socket.onerror = null // the causes are those of a handshake
      events.opened()
    }
    this.socket.onmessage = ({ data }) => {
      if (typeof data === 'string') events.failed('the server does not speak MQTT 5: it has sent text')
      else events.received(new Uint8Array(data))
      this.finishWrites() // a hidden page polls only once a second
    }
    onFreeze(() => events.failed('the browser has frozen the page'), this.lifetime.signal)
  }

  /**
   * @param {Uint8Array} bytes
   * @param {() => void} [written]
   */
  write (bytes, written) {
    if (this.socket.readyState !== WebSocket.OPEN) return

    this.socket.send(bytes)
    this.sent += bytes.length
    if (written) this.writes.push({ end: this.sent, written })
    this.finishWrites()
  }

  finishWrites () {
    const taken = this.sent - this.socket.bufferedAmount + SEND_BUFFER
    while (this.writes.size > 0 && this.writes.peek().end <= taken) this.writes.shift().written()
    if (this.writes.size === 0 || this.polling || this.lifetime.signal.aborted) return

    this.polling = true
    startTimer(POLL_EVERY, () => {
      this.polling = false
      this.finishWrites()
    })
  }

  /** It does not wait for the closing handshake, which a frozen node never answers. */
  destroy () {
    if (this.lifetime.signal.aborted) return
    this.lifetime.abort()

    this.socket.onerror = null
    this.socket.close()
    queueMicrotask(() => this.events.closed())
  }
}

/**
 * @param {string} url
 * @param {boolean} secure
 */
function openWebSocket (url, secure) {
  try {
    return new WebSocket(url, 'mqtt')
  } catch (cause) {
    if (!isMixedContent(secure)) throw cause
    const remedy = 'use wss://, and give the node --secure-websockets'
    throw new Error(`the browser allows no ws:// in a page from https://; ${remedy}`, { cause })
  }
}

/**
 * A browser may allow it, as for loopback, or refuse it at once, or let the handshake fail.
 * @param {boolean} secure
 */
function isMixedContent (secure) {
  return !secure && self.origin.startsWith('https:')
}

/** @param {boolean} secure */
function likelyCauses (secure) {
  const listener = secure ? '--secure-websockets on this port, with a certificate that the browser trusts' : '--websockets on this port'
  const scheme = isMixedContent(secure) ? 'use wss:// in a page from https://, or ' : ''
  return `the WebSocket has not opened, and only the browser's console says why; ${scheme}` +
    `check that the node runs ${listener}, that the path is right if there is a proxy, ` +
    `that --websockets-origins allows ${self.origin}, and that the page's Content-Security-Policy allows the URL`
}

module.exports = { BrowserSocket }
