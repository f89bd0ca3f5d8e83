// One agent owns a task. If it dies, the next in line continues where it stopped.
const { setTimeout: sleep } = require('node:timers/promises')
const { run } = require('./agent')

run((client) => client.claim('task/7', async (claim) => {
  const done = await client.get('task/7/progress', { signal: claim.signal })
  for (let step = Number(done?.text ?? 0) + 1; step <= 10; step++) {
    await sleep(200, undefined, { signal: claim.signal }) // stands for the work

    // The message carries the token, so an owner that was frozen cannot overwrite its successor's progress.
    await claim.publish('task/7/progress', `${step}`, { retain: true })
    console.log(`step ${step}`)
  }
}, { onWaiting: () => console.log('waiting') }))
