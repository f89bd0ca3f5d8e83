// Draws the IDs that make a second attempt harmless. The cluster has room for about 17,000 a second.
const { randomId } = require('./platform')

// Messages without a condition take at most a third of that room, which leaves some for bids and transactions.
const PER_SECOND = 5000
const BURST = 100000
const PAUSE_SECONDS = 10
// IDs that have run out come back this many at once, because each change to messages without one costs a round trip.
const REFILL = PER_SECOND
// The cluster refuses IDs with this prefix while it still has room for others.
const OPTIONAL = 'foxmq?'

class OnceIds {
  constructor () {
    this.spare = BURST
    this.hasRunOut = false
    this.countedAt = performance.now()
  }

  /** @param {import('./outgoing').Outgoing} message */
  draw ({ qos, idempotent, conditional, userProperties }) {
    if (qos === 0 || idempotent || userProperties['foxmq-once']) return undefined
    if (conditional) return randomId()

    const now = performance.now()
    this.spare = Math.min(BURST, this.spare + PER_SECOND * (now - this.countedAt) / 1000)
    this.countedAt = now
    this.hasRunOut = this.spare < (this.hasRunOut ? REFILL : 1)
    if (this.hasRunOut) return undefined

    this.spare--
    return OPTIONAL + randomId()
  }

  /** The cluster is out of room, so messages without a condition do without an ID for a while. */
  pause () {
    this.spare = -PER_SECOND * PAUSE_SECONDS
    this.countedAt = performance.now()
  }
}

module.exports = { OnceIds }
