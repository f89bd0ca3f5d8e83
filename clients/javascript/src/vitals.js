const { now, sharedMemory } = require('./platform')

const ALIVE_UNTIL = 0
const UNREAD_BYTES = 1
const HEARD_AT = 2

/** What a connection and its transport must know without waiting for a message, since they may run in two threads. */
class Vitals {
  constructor (memory = sharedMemory(24)) {
    this.memory = memory
    this.cells = new BigInt64Array(memory)
  }

  /** Whether the connection is open, and the node has been heard lately. */
  get alive () {
    return now() < Number(Atomics.load(this.cells, ALIVE_UNTIL))
  }

  /** @param {number} time */
  liveUntil (time) {
    Atomics.store(this.cells, ALIVE_UNTIL, BigInt(Math.floor(time)))
  }

  /** The milliseconds since the node was last heard. A message of unknown age does not count. */
  get silence () {
    return now() - this.heardAt
  }

  get heardAt () {
    return Number(Atomics.load(this.cells, HEARD_AT))
  }

  set heardAt (time) {
    Atomics.store(this.cells, HEARD_AT, BigInt(Math.floor(time)))
  }

  /** The size of the packets that the program's thread has not handled yet. */
  get unread () {
    return Number(Atomics.load(this.cells, UNREAD_BYTES))
  }

  /** @param {number} bytes */
  addUnread (bytes) {
    Atomics.add(this.cells, UNREAD_BYTES, BigInt(bytes))
  }
}

module.exports = { Vitals }
