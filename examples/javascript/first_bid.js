// The first bid wins. Every bidder learns the same winner, also one that comes late.
// This example needs only MQTT.js, and none of MQTT 5. A repeated bid does no harm, so the library may reconnect by itself.
const { randomUUID } = require('node:crypto')
const mqtt = require('mqtt')

const [name = randomUUID(), addresses = '127.0.0.1:1883'] = process.argv.slice(2)
const password = process.env.FOXMQ_PASSWORD || undefined
const servers = addresses.split(',').map((address) => {
  const { hostname, port } = new URL(`mqtt://${address}`)
  return { host: hostname, port: Number(port || 1883) }
})

const client = mqtt.connect({ servers, clientId: name, username: password && name, password, keepalive: 5 })
client.on('error', (error) => console.error(`${name}: ${error.message}`))

client.publish('$foxmq/first/task/7/winner', name, { qos: 1 })
client.subscribe('task/7/winner')
client.once('message', (_topic, winner) => {
  console.log(`the winner is ${winner}`)
  client.end()
})
