// Print who is here, and who comes and goes, on any node.
const { run } = require('./swarm')

const here = new Set()

function note (client, present) {
  if (present === here.has(client)) return
  if (present) here.add(client)
  else here.delete(client)
  console.log(`${client} ${present ? 'is here' : 'is gone'}`)
}

run(async (connection) => {
  // Clients that the snapshot does not name have left while we were offline.
  const missing = new Set(here)
  connection.subscribe('$foxmq/presence/#', { 'foxmq-snapshot': '1' })

  for (;;) {
    const { topic, payload } = await connection.receive()
    if (topic === '$foxmq/snapshot') {
      for (const client of missing) note(client, false)
    } else {
      const client = topic.slice('$foxmq/presence/'.length)
      missing.delete(client)
      note(client, payload.length > 0)
    }
  }
})
