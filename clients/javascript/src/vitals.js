const ALIVE_UNTIL = 0
const UNREAD_BYTES = 1
const HEARD_AT = 2

/** What both threads must know about a connection without waiting for a message. */
class Vitals {
  constructor (memory = new SharedArrayBuffer(24)) {
    this.memory = memory
    this.cells = new BigInt64Array(memory)
  }

  /** Whether the connection is open, and the node has been heard lately. */
  get alive () {
    return process.hrtime.bigint() < Atomics.load(this.cells, ALIVE_UNTIL)
  }

  /** @param {number} milliseconds */
  liveFor (milliseconds) {
    Atomics.store(this.cells, ALIVE_UNTIL, process.hrtime.bigint() + BigInt(Math.round(milliseconds * 1e6)))
  }

  /** The milliseconds since the node was last heard. */
  get silence () {
    return Number(process.hrtime.bigint() - Atomics.load(this.cells, HEARD_AT)) / 1e6
  }

  noteHeard () {
    Atomics.store(this.cells, HEARD_AT, process.hrtime.bigint())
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
