// Print who is here, and who comes and goes, on any node.
const { run } = require('./agent')

const PREFIX = '$foxmq/presence/'

run(async (client) => {
  for await (const { type, topic } of await client.watch(`${PREFIX}#`)) {
    if (type === 'put') console.log(`${topic.slice(PREFIX.length)} is here`)
    if (type === 'delete') console.log(`${topic.slice(PREFIX.length)} is gone`)
  }
})
