// Take numbers from the queue of jobs/ID, and retain their squares on results/ID.
const { run } = require('./swarm')

// The first worker creates the queue: one job at a time for each worker, and a rest after a failure.
const SETTINGS = { 'foxmq-queue-prefetch': '1', 'foxmq-queue-backoff': '1' }
const REJECTED = 0x80

run(async (connection) => {
  connection.subscribe('$queue/jobs/jobs/#', SETTINGS, 1)
  for (;;) {
    const job = await connection.receive()
    if (!/^[+-]?\d+$/.test(job.payload)) {
      console.error(`${job.topic} is not an integer`)
      connection.acknowledge(job, REJECTED)
      continue
    }
    const square = BigInt(`${job.payload}`) ** 2n
    await connection.sleep(200) // stands for the work

    // Acknowledge last. A job may then be done twice, but is never lost.
    await connection.publish(job.topic.replace('jobs', 'results'), `${square}`, {}, true)
    connection.acknowledge(job)
    console.log(`finished ${job.topic}`)
  }
})
