// One agent leads as long as it is connected, and all agents learn who that is.
const { client } = require('./swarm')

client.subscribe(['$foxmq/claim/leader', '$foxmq/holder/leader'])
client.on('message', (topic, payload) => {
  const notice = payload.length ? JSON.parse(payload) : {}
  if (topic === '$foxmq/holder/leader') console.log(`the leader is ${notice.holder || 'nobody'}`)
  else if (notice.state === 'held') console.log('I lead')
})
