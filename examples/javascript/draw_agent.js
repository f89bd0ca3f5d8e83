// Take part in every draw. All agents learn the same winners, also one that comes late.
const { run } = require('./agent')
const { findWinner, lotsThatAre } = require('./draw')

/** @param {import('../../clients/javascript').Client} client */
async function bid (client) {
  const name = client.clientId
  for await (const lot of lotsThatAre(client, 'open')) {
    await client.first(`lot/${lot}/bid/${name}`, 'in')
    console.log(`${name} has bid for lot ${lot}`)
  }
}

/** @param {import('../../clients/javascript').Client} client */
async function nameWinners (client) {
  for await (const lot of lotsThatAre(client, 'shut')) {
    console.log(`the winner of lot ${lot} is ${await findWinner(client, lot) || 'none'}`)
  }
}

// Judging runs beside bidding, or many old lots would make the agent miss a deadline.
run(async client => {
  await Promise.all([bid(client), nameWinners(client)])
})
