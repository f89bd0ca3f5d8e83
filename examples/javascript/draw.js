// The rule of a draw, which draw_seller.js and draw_agent.js share.
const { createHash } = require('node:crypto')

const PREFIX = 'draw-' // tells the lots of draws from those of auctions

/**
 * Yields the name of each draw that is open or shut, now or later.
 * @param {import('../../clients/javascript').Client} client
 * @param {'open' | 'shut'} wanted
 * @returns {AsyncGenerator<string>}
 */
async function * lotsThatAre (client, wanted, lot = '+') {
  for await (const { message: state } of await client.watch(`lot/${lot}/state`)) {
    const name = state?.topic.split('/')[1]
    if (name?.startsWith(PREFIX) && state?.text === wanted) yield name
  }
}

/**
 * Judges a lot that is shut. Of the bids before that, the one whose topic has the lowest SHA-256 wins.
 * @param {import('../../clients/javascript').Client} client
 * @param {string} lot
 * @returns {Promise<string | undefined>}
 */
async function findWinner (client, lot) {
  let winner
  let lowest
  for (const topic of (await client.list(`lot/${lot}/#`)).keys()) { // oldest first
    if (topic === `lot/${lot}/state`) return winner

    // Only the topic counts. A bidder could try many payloads, or many further levels.
    const user = topic.slice(topic.lastIndexOf('/') + 1)
    if (topic !== `lot/${lot}/bid/${user}`) continue

    const ticket = createHash('sha256').update(topic).digest('hex')
    if (lowest === undefined || ticket < lowest) {
      winner = user
      lowest = ticket
    }
  }
  return undefined // the lot is being deleted
}

module.exports = { PREFIX, findWinner, lotsThatAre }
