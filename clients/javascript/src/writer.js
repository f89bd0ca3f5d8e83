// The calls that write, for a client and for the holder of a claim.
const check = require('./check')
const { hasCode } = require('./errors')
const { single, transaction } = require('./outgoing')
const { replyTopicOf } = require('./replies')

/**
 * @typedef {import('./waiting').Call} Call
 *
 * @typedef {object} Parts
 * @property {import('./link').Link} link
 * @property {import('./publisher').Publisher} publisher
 * @property {import('./reader').Reader} reader
 * @property {import('./turns').Turns} turns
 */

const MESSAGE_OPTIONS = ['if', 'once', 'expiry', 'until', 'contentType', 'responseTopic', 'correlationData', 'properties']
const MAX_CONDITIONS = 16
const MAX_BACKOFF = 500

class Writer {
  /** @param {Parts} parts */
  constructor (parts) {
    this.parts = parts
    /** @type {import('./publisher').Fence | undefined} */
    this.fence = undefined
  }

  /**
   * @param {string} topic
   * @param {import('..').Payload} payload
   * @param {import('..').PublishOptions} options
   */
  async publish (topic, payload, options = {}) {
    check.options(options, ['retain', 'qos', 'delay', 'timer', ...MESSAGE_OPTIONS])
    const message = single(topic, payload, options, Boolean(this.fence))
    return this.parts.link.call(`publish to "${topic}"`, options, (call) => this.send(call, message))
  }

  /**
   * @param {string} topic
   * @param {import('..').Payload} payload
   * @param {import('..').PublishOptions} options
   */
  async first (topic, payload, options = {}) {
    check.options(options, MESSAGE_OPTIONS)
    try {
      await this.publish(`$foxmq/first/${check.topic(topic)}`, payload, options)
      return true
    } catch (error) {
      if (hasCode(error, 'conflict') && error.condition === 'absent') return false
      throw error
    }
  }

  /**
   * @param {import('..').Message} request
   * @param {import('..').Payload} payload
   * @param {import('..').ReplyOptions} options
   */
  async reply (request, payload, options = {}) {
    check.options(options, ['qos', 'expiry', 'contentType', 'properties'])
    return this.publish(replyTopicOf(request), payload, { ...options, correlationData: request.correlationData })
  }

  /**
   * @param {readonly string[]} topics
   * @param {import('..').Transaction} change
   * @param {import('..').WaitOptions} options
   */
  async transact (topics, change, options = {}) {
    if (!Array.isArray(topics)) throw new TypeError('the topics of a transaction must be an array')
    const distinct = [...new Set(topics)].map((topic) => check.topic(topic))
    check.number(distinct.length, 'the count of topics', 0, this.fence ? MAX_CONDITIONS - 1 : MAX_CONDITIONS)
    check.callable(change, 'the transaction')
    check.options(options)

    return this.parts.link.call(`finish the transaction on ${JSON.stringify(distinct)}`, options, async (call) => {
      /** @param {import('./turns').Run} run */
      const attempt = (run = (change) => change()) => this.tryTransaction(call, distinct, change, run)

      let outcome = await attempt()
      for (let backoff = 4; !outcome.writes; backoff = Math.min(2 * backoff, MAX_BACKOFF)) {
        const { contested } = outcome
        await call.sleep(backoff * Math.random())
        outcome = await (contested ? this.parts.turns.take(call, contested, attempt) : attempt())
      }
      return outcome.writes
    })
  }

  /**
   * Resolves without writes if another call was faster. The topic that has changed is contested if this call writes it too.
   * @param {Call} call
   * @param {string[]} topics
   * @param {import('..').Transaction} change
   * @param {import('./turns').Run} run
   * @returns {Promise<{ writes?: import('..').Writes, contested?: string }>}
   */
  async tryTransaction (call, topics, change, run) {
    const found = await this.parts.reader.read(call, topics)
    const conditions = topics.map((topic) => `${found.get(topic)?.version ?? 'absent'} ${topic}`)
    const values = Object.fromEntries(topics.map((topic) => [topic, found.get(topic)]))

    const writes = await run(async () => await call.wait(change(values)) ?? {})
    if (typeof writes !== 'object' || Symbol.iterator in writes) {
      throw new TypeError('a transaction must return a plain object of topics and payloads, or nothing')
    }
    if (Object.keys(writes).length === 0) {
      const edited = Object.entries(values).some(([topic, value]) => value !== found.get(topic))
      if (edited) throw new TypeError('a transaction must return its writes, instead of changing its argument')
      return { writes }
    }

    try {
      await this.send(call, transaction(writes, conditions))
      return { writes }
    } catch (error) {
      if (!hasCode(error, 'conflict')) throw error
      const changed = topics[conditions.indexOf(error.condition ?? '')]
      return { contested: changed in writes ? changed : undefined }
    }
  }

  /**
   * @param {Call} call
   * @param {import('./outgoing').Outgoing} message
   */
  send (call, message) {
    return this.parts.publisher.send(call, message, this.fence)
  }
}

module.exports = { Writer }
