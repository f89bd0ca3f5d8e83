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
    /** @type {T | undefined} */
    this.head = undefined
  }

  get size () {
    return this.items.size
  }

  /** @param {T} item */
  push (item) {
    this.items.add(item)
  }

  /** Returns the oldest item. The queue must not be empty. */
  peek () {
    this.front = this.front ?? this.items.values()
    this.head = this.head ?? this.front.next().value
    return this.head
  }

  shift () {
    const item = this.peek()
    this.items.delete(item)
    this.head = undefined
    return item
  }

  /** @param {T} item */
  delete (item) {
    const found = this.items.delete(item)
    if (!found) return

    this.head = undefined
    this.front = undefined // an idle iterator keeps the set's old tables alive
  }
}

module.exports = { Fifo }
