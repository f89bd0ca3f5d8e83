// One MQTT 5 connection for the examples, with MQTT.js 4 or 5. Each example takes the arguments NAME [HOST:PORT].
const mqtt = require('mqtt')

const [name, address = '127.0.0.1:1883'] = process.argv.slice(2)
const client = mqtt.connect(`mqtt://${address}`, {
  protocolVersion: 5, clientId: name, keepalive: 5, reconnectPeriod: 0, resubscribe: false,
  reschedulePings: false // otherwise a client that keeps sending may never notice that its node is silent
})

// The program ends with its connection, and so with its claims.
client.on('close', () => {
  if (!client.disconnecting) throw new Error('the connection has ended')
})

// publish resolves to false if a condition did not hold. Wait for one call before you make the next.
const publish = (topic, payload, instructions, retain = false) => new Promise((resolve, reject) => {
  client.on('message', function answer (on, text) {
    if (on !== '$foxmq/result') return
    client.off('message', answer)
    const result = JSON.parse(text)
    if (result.ok || result.failed) resolve(result.ok)
    else reject(new Error(result.reason))
  })
  client.publish(topic, payload, { qos: 1, retain, properties: { userProperties: { ...instructions, 'foxmq-reply': '1' } } })
})

// get resolves to the payload that is retained on a topic now, and its version.
const get = (wanted) => new Promise((resolve) => {
  let found = { payload: '', version: 'absent' }
  client.on('message', function collect (topic, payload, packet) {
    if (topic === wanted && packet.retain) {
      const at = packet.properties.userProperties
      found = { payload: `${payload}`, version: payload.length ? `${at['foxmq-index']}.${at['foxmq-number'] || 0}` : 'absent' }
    } else if (topic === '$foxmq/snapshot') {
      client.off('message', collect)
      client.unsubscribe(wanted, () => resolve(found))
    }
  })
  client.subscribe(wanted, { qos: 0, rap: true, properties: { userProperties: { 'foxmq-snapshot': '1' } } })
})

module.exports = { name, client, publish, get }
