// Add 1 to a shared counter 50 times. No addition is lost, however many agents do this at once.
const { close, get, publish } = require('./swarm')

async function count () {
  let value
  for (let added = 0; added < 50;) {
    const { payload, version } = await get('counter')
    value = Number(payload) + 1
    if (await publish('counter', `${value}`, { 'foxmq-if': version }, true)) added++ // otherwise another agent was faster
  }
  console.log(`the counter is ${value}`)
}

count().then(close)
