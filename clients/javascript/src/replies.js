// Request and reply, by MQTT 5's Response Topic and Correlation Data.
const { NOT_AUTHORIZED, FoxMQError, hasCode, wrap } = require('./errors')
const { single } = require('./outgoing')
const { randomId, textOf } = require('./platform')
const { Deferred, ignore } = require('./waiting')

/**
 * @typedef {import('./client').Client} Client
 * @typedef {import('./message').Message} Message
 */

// A reply to one of these topics would use the replier's rights to bid, write atomically, set a timer, report a bridge's state,
// or decide who gets a durable subscription of a Go client. With --emqx-topics, $delayed/ sets a timer for any other topic.
const INSTRUCTION = /^\$foxmq\/(?!client\/)|^\$SYS\/|^\$delayed\//
const ELECTION = /^\$election\/|^foxmq\/[^/]*\/durable\//

class Requester {
  /** @param {Client} client */
  constructor (client) {
    this.client = client

    // The rules that serve Go clients cover this topic too. A topic cannot have the wildcards of a user's name.
    const user = (client.link.settings.username ?? '').replace(/[+#]/g, '_')
    this.defaultTopic = `foxmq/${user}/client/js/${randomId()}/reply`
    /** @type {Map<string, Inbox>} by response topic */
    this.inboxes = new Map()
  }

  /**
   * @param {string} topic
   * @param {import('..').Payload} payload
   * @param {import('..').RequestOptions} options
   */
  async request (topic, payload, options) {
    const { responseTopic = this.defaultTopic } = options
    const key = randomId()
    const message = single(topic, payload, { ...options, responseTopic, correlationData: key }, false)
    const { link, publisher } = this.client.parts

    return link.call(`request "${topic}"`, options, async (call) => {
      const inbox = this.inboxFor(responseTopic)
      /** @type {Deferred<Message>} */
      const reply = new Deferred()
      inbox.waiting.set(key, reply)

      try {
        await call.wait(inbox.opened)
        await publisher.send(call, message).catch(ignoreUnknown)
        return await call.wait(reply.promise).catch((error) => {
          // A dropped request waits too, since another subscriber may reply.
          const fate = message.dropped ? `whose queue had no room for the request (${message.dropped})` : 'which may have got the request'
          throw wrap('unknown', `no reply from "${topic}", ${fate}`, error)
        })
      } finally {
        inbox.waiting.delete(key)
      }
    })
  }

  /** @param {string} topic */
  inboxFor (topic) {
    const known = this.inboxes.get(topic)
    if (known && !known.ended) return known

    // A program may choose a new response topic for each request.
    for (const [other, inbox] of this.inboxes) {
      if (inbox.waiting.size > 0) continue
      this.inboxes.delete(other)
      inbox.close()
    }

    const inbox = new Inbox(this.client, topic)
    this.inboxes.set(topic, inbox)
    return inbox
  }
}

/** The subscription to one response topic. Its session keeps the replies during a failover. */
class Inbox {
  /**
   * @param {Client} client
   * @param {string} topic
   */
  constructor (client, topic) {
    /** @type {Map<string, Deferred<Message>>} by correlation data */
    this.waiting = new Map()
    this.ended = false
    this.controller = new AbortController()

    // Each request has its own timeout, which also covers a reply that is lost in a gap.
    const options = { onGap: ignore, timeout: Infinity, signal: this.controller.signal }
    this.opened = client.subscribe(topic, options).catch(explainRefusal)
    this.receive().catch((error) => this.fail(error))
  }

  async receive () {
    for await (const message of await this.opened) {
      if (message.correlationData) this.waiting.get(textOf(message.correlationData))?.resolve(message)
    }
  }

  /** @param {unknown} error */
  fail (error) {
    this.ended = true
    for (const reply of this.waiting.values()) reply.reject(error)
  }

  close () {
    this.controller.abort()
  }
}

/**
 * A request whose acknowledgement was lost may still get its reply.
 * @param {unknown} error
 */
function ignoreUnknown (error) {
  if (!hasCode(error, 'unknown')) throw error
}

/**
 * @param {unknown} error
 * @returns {never}
 */
function explainRefusal (error) {
  if (!(error instanceof FoxMQError) || error.reasonCode !== NOT_AUTHORIZED) throw error
  throw wrap('refused', 'a request needs a rule that allows subscribing to foxmq/%u/client/#, or to its responseTopic', error)
}

/**
 * Returns the topic for the reply to a message.
 * @param {import('..').Message} request
 */
function replyTopicOf (request) {
  const topic = request?.responseTopic
  if (!topic) throw new TypeError('the message asks for no reply: it has no responseTopic')
  if (INSTRUCTION.test(topic) || ELECTION.test(topic)) throw new TypeError(`"${topic}" is not a topic for replies`)
  return topic
}

module.exports = { Requester, replyTopicOf }
