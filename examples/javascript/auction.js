// Bid for a lot, and judge it when it shuts. Every agent learns the same winner, also one that comes late.
const { run } = require('./agent')

const PRICE = /^\d{1,15}$/

/**
 * Waits until the lot is shut, and resolves to who made the highest bid before that.
 * @param {import('../../clients/javascript').Client} client
 */
async function judge (client) {
  for await (const { message } of await client.watch('lot/7/state')) {
    if (message?.text === 'shut') break
  }

  let winner = 'none'
  let best = 0
  for (const [topic, { text }] of await client.list('lot/7/#')) { // oldest first, so the earlier of two equal bids wins
    if (topic === 'lot/7/state') break
    if (topic.startsWith('lot/7/bid/') && PRICE.test(text) && Number(text) > best) {
      winner = topic.slice('lot/7/bid/'.length)
      best = Number(text)
    }
  }
  return winner
}

run(async (client, price = '10') => {
  if (!PRICE.test(price)) throw new Error('the bid must be a whole number of at most 15 digits')

  const state = await client.get('lot/7/state')
  if (!state) throw new Error('lot 7 has not been opened')

  const name = client.clientId
  if (state.text === 'open') {
    const first = await client.first(`lot/7/bid/${name}`, price)
    console.log(`${name} ${first ? 'has bid' : 'has bid before'}`)
  } else {
    console.log(`${name} is too late`)
  }

  // The permission "first" lets nobody change a bid, so all judges agree.
  console.log(`the winner is ${await judge(client)}`)
})
