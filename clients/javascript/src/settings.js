// Turns the arguments of connect into settings.
const check = require('./check')
const { Logins } = require('./logins')
const { checkServer, checkTls } = require('./network')
const { Servers } = require('./servers')

/**
 * @typedef {{ name: string, host: string, port: number, tls?: import('..').TlsOptions, url?: string }} Server
 *   url is that of a WebSocket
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
    servers: new Servers(addresses.map((address) => readServer(check.text(address, 'a server').trim(), tls))),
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

  checkTls(tls)
  return structuredClone(tls)
}

/**
 * @param {string} text
 * @param {import('..').TlsOptions | undefined} tls
 */
function readServer (text, tls) {
  if (text.includes('@')) throw new TypeError('give the login as username and password, not in a server\'s URL')

  const server = /^wss?:\/\//.test(text) ? parseWebSocketUrl(text, tls) : parseAddress(text, tls)
  check.number(server.port, `the port of "${server.name}"`, 1, 65535)
  if (tls && !server.tls) {
    throw new TypeError(`the option tls is set, but "${server.name}" is unencrypted; use ${server.url ? 'wss' : 'mqtts'}://`)
  }
  checkServer(server)
  return server
}

/**
 * @param {string} name
 * @param {import('..').TlsOptions | undefined} tls
 * @returns {Server}
 */
function parseAddress (name, tls) {
  const parts = /^(?:(mqtts?|tcp|tls|ssl):\/\/)?(?:\[([^\]]+)\]|([^\s:/,]+))(?::(\d+))?\/?$/.exec(name)
  if (!parts) throw new TypeError(`the server "${name}" must be host:port, [IPv6]:port, or such a URL with mqtt, mqtts, ws or wss`)

  const [, scheme = tls ? 'mqtts' : 'mqtt', ipv6, host = ipv6, port] = parts
  const secure = scheme !== 'mqtt' && scheme !== 'tcp'
  const defaultPort = secure ? 8883 : 1883
  return { name, host, port: Number(port ?? defaultPort), tls: secure ? tls ?? {} : undefined }
}

/**
 * @param {string} text
 * @param {import('..').TlsOptions | undefined} tls
 * @returns {Server}
 */
function parseWebSocketUrl (text, tls) {
  const [name] = text.split('?') // errors name the server, and a query may hold a secret
  const url = parseUrl(text)
  if (!url || text.includes('#')) throw new TypeError(`the server "${name}" must be a URL such as ws://host:8080/path, without #`)

  const secure = url.protocol === 'wss:'
  const defaultPort = secure ? 443 : 80
  const host = url.hostname.replace(/^\[|\]$/g, '')
  return { name, host, port: Number(url.port || defaultPort), tls: secure ? tls ?? {} : undefined, url: url.href }
}

/** @param {string} text */
function parseUrl (text) {
  try {
    return new URL(text)
  } catch {
    return undefined
  }
}

/** @param {unknown} error */
function printError (error) {
  console.error('foxmq:', error instanceof Error && error.name === 'FoxMQError' ? error.message : error)
}

module.exports = { readSettings }
