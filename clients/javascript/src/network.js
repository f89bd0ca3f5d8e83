// How Node.js reaches a server. For a browser, package.json puts network.browser.js in its place.
const dns = require('node:dns')
const { isIP } = require('node:net')
const { MessageChannel, Worker } = require('node:worker_threads')

/** @type {{ worker: Worker, crash?: import('./transport').Ending } | undefined} */
let latestThread

function startThread () {
  /** @type {NonNullable<typeof latestThread>} */
  const thread = { worker: new Worker(`${__dirname}/thread.js`, { execArgv: [] }) }
  thread.worker.unref() // only open connections keep the process alive
  thread.worker.on('error', (error) => { thread.crash = explainCrash(error) })
  return thread
}

/**
 * Starts a transport in the thread that owns all sockets.
 * @param {import('./transport').Dial} dial
 * @param {import('./transport').Owner} owner
 * @returns {import('./transport').Controls}
 */
function startTransport (dial, owner) {
  if (!latestThread || latestThread.crash) latestThread = startThread()
  const thread = latestThread

  const { port1: port, port2 } = new MessageChannel()
  thread.worker.postMessage({ dial, port: port2 }, [port2])
  port.on('message', owner.receive)
  port.on('close', () => owner.closed(thread.crash))
  return { obey: (command) => port.postMessage(command), close: () => port.close() }
}

/**
 * @param {Error & { code?: string }} error
 * @returns {import('./transport').Ending}
 */
function explainCrash (error) {
  const lacksFile = error.code?.endsWith('MODULE_NOT_FOUND')
  if (!lacksFile) return { code: 'disconnected', text: `the network thread has failed: ${error}` }

  const [cause] = error.message.split('\n')
  const remedy = "exclude the package from a bundle for Node.js, as with esbuild's --external:foxmq"
  return { code: 'refused', text: `the network thread cannot start: ${cause}; ${remedy}` }
}

/**
 * Throws if this platform cannot use a server. Node.js can use all.
 * @type {(server: import('./settings').Server) => void}
 */
const checkServer = () => {}

/**
 * Throws if the settings for TLS cannot work.
 * @param {import('..').TlsOptions} tls
 */
function checkTls (tls) {
  for (const pem of [tls.ca, tls.cert, tls.key].flat()) {
    if (typeof pem === 'string' && !pem.includes('-----BEGIN')) {
      throw new TypeError('tls.ca, tls.cert and tls.key must be contents in PEM; read a file with fs.readFileSync')
    }
  }
  require('node:tls').createSecureContext(tls) // throws for a key that does not fit its certificate
}

/** @param {string} host */
async function addressesOf (host) {
  // As in net.connect, a machine without IPv6 gets no such addresses. On Windows, this hint would hide localhost.
  const hints = process.platform === 'win32' ? 0 : dns.ADDRCONFIG
  const found = await dns.promises.lookup(host, { all: true, hints })
  return found.map(({ address }) => address)
}

/**
 * Returns 4 or 6 for an IP address, and 0 for a name.
 * @param {string} host
 */
function familyOf (host) {
  return isIP(host)
}

module.exports = { startTransport, checkServer, checkTls, addressesOf, familyOf }
