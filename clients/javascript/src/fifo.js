/**
 * A queue of distinct objects, from which any can be removed at constant cost.
 * @template T
 */
class Fifo {
  /** @param {Iterable<T>} items */
  constructor (items = []) {
    this.items = new Set(items)

    // A new iterator for each shift would step over all the slots that earlier shifts have emptied.
    /** @type {Iterator<T, T> | undefined} */
    this.front = undefined
  }

  get size () {
    return this.items.size
  }

  /** @param {T} item */
  push (item) {
    this.items.add(item)
  }

  /** Removes and returns the oldest item. The queue must not be empty. */
  shift () {
    this.front = this.front ?? this.items.values()
    const item = this.front.next().value
    this.items.delete(item)
    return item
  }

  /** @param {T} item */
  delete (item) {
    const found = this.items.delete(item)
    if (found) this.front = undefined // an idle iterator keeps the set's old tables alive
  }
}

module.exports = { Fifo }
