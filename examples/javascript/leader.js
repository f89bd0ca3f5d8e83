// One agent leads as long as it is connected, and all agents learn who that is.
const { run } = require('./swarm')

run(async (connection) => {
  connection.claim('leader')
  connection.subscribe('$foxmq/holder/leader')

  let leading = false
  try {
    for (;;) {
      const { topic, payload } = await connection.receive()
      const notice = payload.length ? JSON.parse(payload) : {}
      if (topic === '$foxmq/holder/leader') {
        console.log(`the leader is ${notice.holder || 'nobody'}`)
      } else if (notice.state === 'held') {
        leading = true
        console.log('I lead')
      }
    }
  } finally {
    if (leading) console.log('I no longer lead') // stop the leader's work here
  }
})
