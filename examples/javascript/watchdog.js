// Postpone an alarm again and again. If this agent hangs or dies, the cluster publishes it.
const { setTimeout: sleep } = require('node:timers/promises')
const { run } = require('./agent')

// The default is long enough to leave a node that is cut off.
run(async (client, seconds = '20') => {
  const later = { delay: 1000 * Number(seconds), timer: `watchdog/${client.clientId}` }
  for (;;) {
    await client.publish('alarm', `${client.clientId} is silent`, later)
    console.log('alive')
    await sleep(1000)
  }
})
