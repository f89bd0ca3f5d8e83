// One agent owns a task. If it dies, the next in line continues where it stopped.
const { setTimeout: sleep } = require('timers/promises')
const { client, get, publish } = require('./swarm')

async function work (token) {
  // With this condition, an owner that was frozen cannot overwrite its successor's progress.
  const fence = { 'foxmq-if': `claim ${token} task/7` }
  const done = await get('task/7/progress')
  for (let step = Number(done.payload) + 1; step <= 10; step++) {
    await sleep(200) // stands for the work
    if (!await publish('task/7/progress', `${step}`, fence, true)) throw new Error('another agent owns the task')
    console.log(`step ${step}`)
  }
  client.end()
}

client.subscribe('$foxmq/claim/task/7')
client.on('message', (topic, payload) => {
  if (topic !== '$foxmq/claim/task/7') return
  const notice = JSON.parse(payload)
  if (notice.state === 'held') work(notice.token)
  else console.log('waiting')
})
