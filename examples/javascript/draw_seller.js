// Give out a task by a draw, in which every agent that bids in time has the same chance.
const { randomUUID } = require('node:crypto')
const { run } = require('./agent')
const { PREFIX, findWinner, lotsThatAre } = require('./draw')

run(async (client, seconds = '5') => {
  if (!/^\d+$/.test(seconds)) throw new Error('the time for bids must be a whole number of seconds')
  const lot = PREFIX + randomUUID() // the name decides the draw, so nobody may foresee it

  // The deadline comes second, so that a slow cluster cannot use up the time for bids.
  await client.first(`lot/${lot}/state`, 'open')
  await client.publish(`lot/${lot}/state`, 'shut', { retain: true, delay: 1000 * Number(seconds) })
  console.log(`opened lot ${lot}`)

  await lotsThatAre(client, 'shut', lot).next()
  const winner = await findWinner(client, lot)
  if (winner) await client.first(`lot/${lot}/winner`, winner) // for MQTT 3.1.1 clients that come late
  console.log(`the winner of lot ${lot} is ${winner || 'none'}`)
})
