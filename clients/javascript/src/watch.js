// A watch mirrors the retained values of a filter, and yields their changes.
const { apply, isSame } = require('./message')
const { Stream } = require('./stream')
const { after } = require('./waiting')

/**
 * @typedef {import('./message').Message} Message
 * @typedef {Map<string, Message>} Values
 * @typedef {{ type: 'put', topic: string, message: Message } | { type: 'delete', topic: string } | { type: 'synced' }} Change
 */

/** @extends {Stream<Change>} */
class Watch extends Stream {
  /**
   * @param {import('./feeds').Feeds} feeds
   * @param {string} filter
   */
  constructor (feeds, filter) {
    super(feeds, filter)
    /** @type {Values} */
    this.values = new Map()
    this.complete = false
    this.begun = false
    this.resyncs = true

    /** @type {Values} the sum of the changes that the reader has taken */
    this.taken = new Map()
    /** The buffer has overflowed, so the reader gets the differences instead when it comes back. */
    this.behind = false
    /** @type {Map<string, () => void>} cancels the timer of each value that expires */
    this.expiries = new Map()
  }

  get synced () {
    const { connection } = this.link
    return this.complete && connection !== undefined && connection.vitals.alive && !connection.stalled
  }

  /** @param {Message[]} messages */
  begin (messages) {
    const present = messages.reduce(apply, new Map())
    for (const change of differences(this.values, present)) this.record(change)
    this.record({ type: 'synced' })

    this.complete = true
    this.begun = true
    this.opened.resolve()
  }

  /** @param {Message} message */
  receive (message) {
    const { topic, payload, retain } = message
    if (!retain) return

    if (payload.length > 0) this.record({ type: 'put', topic, message })
    else if (this.values.has(topic)) this.record({ type: 'delete', topic })
  }

  interrupt () {
    this.complete = false
  }

  /** @param {Change} change */
  record (change) {
    applyChange(this.values, change)
    if (change.type !== 'synced') this.scheduleExpiry(change.topic)

    if (this.full) {
      this.clear()
      this.behind = true
    }
    const bytes = change.type === 'put' ? change.message.size : 0
    if (!this.behind) this.push(change, this.begun ? bytes : undefined)
  }

  /**
   * The cluster deletes an expired message in silence.
   * @param {string} topic
   */
  scheduleExpiry (topic) {
    this.expiries.get(topic)?.()
    this.expiries.delete(topic)

    const expiry = this.values.get(topic)?.expiry
    if (expiry !== undefined) this.expiries.set(topic, after(expiry, () => this.record({ type: 'delete', topic })))
  }

  take () {
    if (this.behind && !this.ended) {
      this.behind = false
      for (const change of differences(this.taken, this.values)) this.push(change)
      if (this.complete) this.push({ type: 'synced' })
    }

    const change = super.take()
    if (change) applyChange(this.taken, change)
    return change
  }

  end () {
    this.complete = false
    for (const cancel of this.expiries.values()) cancel()
    super.end()
  }
}

/**
 * @param {Values} values
 * @param {Change} change
 */
function applyChange (values, change) {
  if (change.type === 'put') apply(values, change.message)
  if (change.type === 'delete') values.delete(change.topic)
}

/**
 * @param {Values} before
 * @param {Values} now
 */
function differences (before, now) {
  /** @type {Change[]} */
  const changes = []
  for (const topic of before.keys()) {
    if (!now.has(topic)) changes.push({ type: 'delete', topic })
  }
  for (const [topic, message] of now) {
    if (!isSame(message, before.get(topic))) changes.push({ type: 'put', topic, message })
  }
  return changes
}

module.exports = { Watch }
