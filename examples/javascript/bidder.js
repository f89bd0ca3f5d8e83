// Bid for one task after another. Each has one winner, who knows it even if its connection broke during the bid.
const { setTimeout: sleep } = require('node:timers/promises')
const { run } = require('./agent')

run(async (client, count = '100') => {
  const tasks = Number(count)
  if (!Number.isInteger(tasks)) throw new Error('the number of tasks must be an integer')

  for (let task = 1; task <= tasks; task++) {
    if (await client.first(`task/${task}/winner`, client.clientId)) {
      console.log(`won task ${task}`)
      await sleep(500) // stands for the work
    } else {
      console.log(`lost task ${task}`)
    }
  }
})
