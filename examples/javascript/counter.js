// Add 1 to a shared counter 50 times. No addition is lost, however many agents do this at once.
const { client, get, publish } = require('./swarm')

client.once('connect', async () => {
  let value
  for (let added = 0; added < 50;) {
    const { payload, version } = await get('counter')
    value = Number(payload) + 1
    if (await publish('counter', `${value}`, { 'foxmq-if': version }, true)) added++ // otherwise another agent was faster
  }
  console.log(`the counter is ${value}`)
  client.end()
})
