// Print who is here, and who comes and goes, on any node.
const { client } = require('./swarm')

client.subscribe('$foxmq/presence/#')
client.on('message', (topic, payload) => {
  console.log(topic.slice('$foxmq/presence/'.length), payload.length ? 'is here' : 'is gone')
})
