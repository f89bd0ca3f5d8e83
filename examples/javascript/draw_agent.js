// Take part in every draw. All agents learn the same winners, also one that comes late.
const { run } = require('./agent')
const { findWinner } = require('./draw')

run(async client => {
  const name = client.clientId
  for await (const { message: state } of await client.watch('lot/+/state')) {
    if (!state) continue

    const lot = state.topic.split('/')[1]
    if (state.text === 'open') {
      await client.first(`lot/${lot}/bid/${name}`, 'in')
      console.log(`${name} has bid for lot ${lot}`)
    } else if (state.text === 'shut') {
      console.log(`the winner of lot ${lot} is ${await findWinner(client, lot) || 'none'}`)
    }
  }
})
