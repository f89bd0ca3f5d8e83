// What network.js describes, for a browser. The transport runs in the program's own thread.
const { BrowserSocket } = require('./socket.browser')
const { Transport } = require('./transport')

/** @type {typeof import('./network')} */
const network = {
  startTransport: (dial, owner) => new Transport(dial, owner, (server, events) => new BrowserSocket(server, events)),

  checkServer ({ name, url }) {
    if (url) return
    throw new TypeError(`a browser cannot reach "${name}"; give the node --websockets, and use a URL such as ws://HOST:8080`)
  },

  checkTls (tls) {
    if (Object.values(tls).every((value) => value === undefined)) return
    throw new TypeError('a page cannot set the option tls; use wss://, and import the certificates into the browser')
  },

  // The browser chooses among the addresses of a name, and does not tell them.
  addressesOf: async (host) => [host],
  familyOf: () => 0
}

module.exports = network
