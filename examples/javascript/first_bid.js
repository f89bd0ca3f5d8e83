// The first bid wins. Every bidder learns the same winner, also one that comes late.
const { client, name } = require('./swarm')

client.subscribe('task/7/winner', { qos: 1 })
client.publish('$foxmq/first/task/7/winner', name)
client.once('message', (_topic, winner) => {
  console.log(`the winner is ${winner}`)
  client.end()
})
