// One agent owns a task. If it dies, the next in line continues where it stopped.
const { Reconnect, close, run } = require('./swarm')

async function work (connection, token) {
  // With this condition, an owner that was frozen cannot overwrite its successor's progress.
  const fence = { 'foxmq-if': `claim ${token} task/7` }
  const done = await connection.get('task/7/progress')
  for (let step = Number(done.payload) + 1; step <= 10; step++) {
    await connection.sleep(200) // stands for the work
    if (!await connection.publish('task/7/progress', `${step}`, fence, true)) throw new Reconnect('the claim has ended')
    console.log(`step ${step}`)
  }
}

async function own (connection) {
  connection.claim('task/7')
  for (;;) {
    const { payload } = await connection.receive()
    const notice = JSON.parse(payload)
    if (notice.state === 'held') return work(connection, notice.token)
    console.log('waiting')
  }
}

run(own).then(close)
