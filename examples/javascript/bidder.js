// Bid for one task after another. Each has one winner, who knows it even if its connection broke during the bid.
const { close, name, publish, sleep } = require('./swarm')

/** @param {number} tasks */
async function bid (tasks) {
  for (let task = 1; task <= tasks; task++) {
    if (await publish(`$foxmq/first/task/${task}/winner`, name, {})) {
      console.log(`won task ${task}`)
      await sleep(500) // stands for the work
    } else {
      console.log(`lost task ${task}`)
    }
  }
}

const tasks = Number(process.argv[4] || 100)
if (!Number.isInteger(tasks)) throw new Error('the number of tasks must be an integer')
bid(tasks).then(close)
