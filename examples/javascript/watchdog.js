// Postpone an alarm again and again. If this agent hangs or dies, the cluster publishes it.
const { setTimeout: sleep } = require('timers/promises')
const { client, name, publish } = require('./swarm')

client.once('connect', async () => {
  for (;;) {
    await publish('alarm', `${name} is silent`, { 'foxmq-delay': '3s', 'foxmq-timer': `watchdog/${name}` })
    console.log('alive')
    await sleep(1000)
  }
})
