// One agent leads as long as it is connected, and all agents learn who that is.
const { run } = require('./agent')

/** @param {import('../../clients/javascript').Claim} claim */
async function lead (claim) {
  console.log('I lead')
  await claim.lost // give claim.signal to the leader's work
  console.log('I no longer lead')
}

/** @param {import('../../clients/javascript').Client} client */
async function follow (client) {
  for await (const { type, message } of await client.watch('$foxmq/holder/leader')) {
    if (type === 'put') console.log(`the leader is ${JSON.parse(message.text).holder}`)
    if (type === 'delete') console.log('the leader is nobody')
  }
}

run(async (client) => {
  await Promise.all([client.claim('leader', lead), follow(client)])
})
