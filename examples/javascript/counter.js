// Add 1 to a shared counter 50 times. No addition is lost, however many agents do this at once.
const { run } = require('./agent')

run(async (client) => {
  for (let added = 0; added < 50; added++) {
    const written = await client.transact(['counter'], ({ counter }) => ({ counter: `${Number(counter?.text ?? 0) + 1}` }))
    console.log(`the counter is ${written.counter}`)
  }
})
