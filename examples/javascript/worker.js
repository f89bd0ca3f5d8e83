// Take numbers from the queue of jobs/ID, and retain their squares on results/ID.
const { setTimeout: sleep } = require('node:timers/promises')
const { run } = require('./agent')

// The first worker creates the queue: one job at a time for each worker, and a rest after a failure.
const QUEUE = { filter: 'jobs/#', settings: { prefetch: 1, backoff: 1 } }

run(async (client) => {
  // A job is acknowledged when its handler returns. It may then be done twice, but is never lost.
  const worker = await client.work('jobs', async (job) => {
    if (!/^[+-]?\d+$/.test(job.text)) throw new Error(`${job.topic} is not an integer`)
    const square = BigInt(job.text) ** 2n
    await sleep(200) // stands for the work

    await client.publish(job.topic.replace('jobs', 'results'), `${square}`, { retain: true })
    console.log(`finished ${job.topic}`)
  }, QUEUE)
  await worker.done
})
