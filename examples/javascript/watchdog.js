// Postpone an alarm again and again. If this agent hangs or dies, the cluster publishes it.
const { name, publish, sleep } = require('./swarm')

async function postpone (seconds) {
  for (;;) {
    await publish('alarm', `${name} is silent`, { 'foxmq-delay': `${seconds}s`, 'foxmq-timer': `watchdog/${name}` })
    console.log('alive')
    await sleep(1000)
  }
}

postpone(process.argv[4] || 20) // long enough to leave a node that is cut off
