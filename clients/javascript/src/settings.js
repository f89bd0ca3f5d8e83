// Turns the arguments of connect into settings.
const check = require('./check')
const { Logins } = require('./logins')
const { Servers } = require('./servers')

/**
 * @typedef {ReturnType<typeof parseServer>} Server
 * @typedef {ReturnType<typeof readSettings> & { jobs?: number, sessionExpiry?: number, shared?: boolean, yields?: boolean }} Settings
 *   jobs is a worker's concurrency; sessionExpiry is in seconds; shared means that it serves a shared subscription;
 *   yields sets foxmq-yield
 */

/**
 * @param {string | readonly string[]} servers
 * @param {import('..').ConnectOptions} options
 */
function readSettings (servers, options) {
  check.options(options, ['clientId', 'username', 'password', 'tls', 'will', 'keepAlive', 'onStatus', 'onError'])
  const { clientId, username, password, will, keepAlive = 5000, timeout = 30000, onStatus, onError = printError } = options
  check.callable(onError, 'onError')
  if (onStatus) check.callable(onStatus, 'onStatus')
  if (password && typeof password !== 'function') check.binary(password, 'password')

  const addresses = typeof servers === 'string' ? servers.split(',').filter((address) => address.trim()) : servers
  if (!Array.isArray(addresses) || addresses.length === 0) {
    throw new TypeError('servers must name at least one node, as in "10.0.0.1:1883,10.0.0.2:1883"')
  }

  const tls = readTls(options.tls)
  return {
    servers: new Servers(addresses.map((address) => parseServer(check.text(address, 'a server').trim(), tls))),
    clientId: check.text(clientId ?? '', 'clientId'),
    username: username ? check.text(username, 'username') : undefined,
    password,
    sideLogins: new Logins(), // shared by the links of workers and sessions
    timeout,
    keepAlive: 1000 * Math.ceil(check.number(keepAlive, 'keepAlive (in milliseconds)', 1000, 65535000) / 1000),
    will: will && {
      topic: check.topic(will.topic, "the will's topic"),
      payload: check.binary(will.payload, "the will's payload"),
      retain: Boolean(will.retain),
      qos: 1
    },
    onStatus,
    onError
  }
}

/**
 * @param {import('..').ConnectOptions['tls']} tls
 * @returns {import('..').TlsOptions | undefined}
 */
function readTls (tls) {
  if (!tls) return undefined
  if (tls === true) return {}

  for (const pem of [tls.ca, tls.cert, tls.key].flat()) {
    if (typeof pem === 'string' && !pem.includes('-----BEGIN')) {
      throw new TypeError('tls.ca, tls.cert and tls.key must be contents in PEM; read a file with fs.readFileSync')
    }
  }
  require('node:tls').createSecureContext(tls) // throws for a key that does not fit its certificate
  return structuredClone(tls)
}

/**
 * @param {string} name
 * @param {import('..').TlsOptions | undefined} tls
 */
function parseServer (name, tls) {
  if (name.includes('@')) throw new TypeError('give the login as username and password, not in a server\'s URL')

  const parts = /^(?:(mqtts?|tcp|tls|ssl):\/\/)?(?:\[([^\]]+)\]|([^\s:/,]+))(?::(\d+))?\/?$/.exec(name)
  if (!parts) throw new TypeError(`the server "${name}" must be host:port, [IPv6]:port, or such an mqtt:// or mqtts:// URL`)

  const [, scheme = tls ? 'mqtts' : 'mqtt', ipv6, host = ipv6, port] = parts
  const secure = scheme !== 'mqtt' && scheme !== 'tcp'
  if (tls && !secure) throw new TypeError(`the option tls is set, but "${name}" is unencrypted; use mqtts://`)

  const defaultPort = secure ? 8883 : 1883
  return {
    name,
    host,
    port: check.number(Number(port ?? defaultPort), `the port of "${name}"`, 1, 65535),
    tls: secure ? tls ?? {} : undefined
  }
}

/** @param {unknown} error */
function printError (error) {
  console.error('foxmq:', error instanceof Error && error.name === 'FoxMQError' ? error.message : error)
}

module.exports = { readSettings }
