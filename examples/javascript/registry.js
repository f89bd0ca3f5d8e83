// Register a role for as long as this agent is connected, and print the roles of all agents.
const { run } = require('./agent')

const PREFIX = 'agents/'

run(async (client, role = 'scout') => {
  await client.own(PREFIX + client.clientId, role)

  for await (const { type, topic, message } of await client.watch(`${PREFIX}#`)) {
    if (type === 'put') console.log(`${topic.slice(PREFIX.length)}: ${message.text}`)
    if (type === 'delete') console.log(`${topic.slice(PREFIX.length)} is gone`)
  }
})
