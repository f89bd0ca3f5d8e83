// The thread of Node.js that runs all transports, so that a program that blocks stays connected.
const { parentPort } = require('node:worker_threads')
const { openSocket } = require('./socket')
const { Transport } = require('./transport')

/** @typedef {{ dial: import('./transport').Dial, port: import('node:worker_threads').MessagePort }} Order */

parentPort.on('message', (/** @type {Order} */ { dial, port }) => {
  /** @type {import('./transport').Owner} */
  const owner = { receive: (batch) => port.postMessage(batch), closed: () => port.close() }
  const transport = new Transport(dial, owner, openSocket)

  port.on('message', (/** @type {import('./transport').Command} */ command) => transport.obey(command))
  port.on('close', () => transport.close())
})
