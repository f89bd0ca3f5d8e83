// Makes the scenarios' calls in JavaScript, both in Node.js and in a page. behaviour_driver_test.go describes the protocol.
'use strict'

const PATIENCE = 60000
const handles = new Map()

const mapValues = (object, change) => Object.fromEntries(Object.entries(object).map(([name, value]) => [name, change(value)]))
const defined = (object) => Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined))
const result = (words, fields = {}) => ({ words, fields })

const textOf = (bytes) => new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes)
const bytesOf = (value) => typeof value === 'string' ? new TextEncoder().encode(value) : value
const toBase64 = (value) => btoa(latin1Of(bytesOf(value ?? '')))

/** The bytes become the lower halves of UTF-16, which is quick for megabytes. */
function latin1Of (bytes) {
  return new TextDecoder('utf-16le').decode(new Uint16Array(bytes))
}

function fromBase64 (text) {
  const latin1 = atob(text)
  return new Uint8Array(latin1.length).map((_, i) => latin1.charCodeAt(i))
}

/** One call. Each method returns a new handle, a result, or nothing. */
class Step {
  constructor (foxmq, request) {
    this.foxmq = foxmq
    this.words = request.words.map(fromBase64)
    this.fields = mapValues(request.fields, fromBase64)
    this.handle = handles.get(request.handle)
    this.topic = this.words[0] && textOf(this.words[0])
    this.timeout = this.time('timeout') ?? PATIENCE
  }

  text (name) {
    return this.fields[name] && textOf(this.fields[name])
  }

  time (name) {
    return 1000 * Number(this.text(name)) || undefined
  }

  options () {
    const properties = Object.create(null)
    for (const pair of this.text('properties')?.split(' ') ?? []) {
      const [name, value] = pair.split(':')
      properties[name] = name in properties ? [properties[name], value].flat() : value
    }

    return defined({
      retain: this.text('retain') && true,
      qos: /\d/.test(this.text('qos')) ? Number(this.text('qos')) : undefined,
      if: this.text('if'),
      once: this.text('once'),
      until: this.time('until'),
      delay: this.time('delay'),
      contentType: this.text('content-type'),
      responseTopic: this.text('response-topic'),
      correlationData: this.fields.correlation,
      properties,
      timeout: this.timeout
    })
  }

  connect () {
    return this.foxmq.connect(this.text('server'), {
      username: this.text('user'),
      password: this.text('password'),
      clientId: this.text('id'),
      will: this.text('will') && { topic: this.text('will'), payload: 'gone', retain: true },
      keepAlive: this.time('keep-alive'),
      timeout: this.timeout,
      onError () {}
    })
  }

  async close () {
    const end = this.handle.close ?? this.handle.release
    await end.call(this.handle)
  }

  async publish () {
    const { version } = await this.handle.publish(this.topic, this.words[1], this.options())
    return result([], { version })
  }

  async send () {
    await Promise.all(this.words.slice(1).map((payload) => this.handle.publish(this.topic, payload)))
  }

  async first () {
    return result([await this.handle.first(this.topic, this.words[1]) ? 'won' : 'lost'])
  }

  async swap () {
    const topics = this.words.map(textOf)
    const [a, b] = topics
    await this.handle.transact(topics, (old) => {
      const half = { [a]: old[b]?.payload ?? null }
      return this.fields.half ? half : { ...half, [b]: old[a]?.payload ?? null }
    })
  }

  async get () {
    const found = await this.handle.get(this.topic, { timeout: this.timeout })
    return found ? describe(found) : result(['nothing'])
  }

  async list () {
    const found = await this.handle.list(this.topic)
    return result([...found].flatMap(([topic, message]) => [topic, message.payload]))
  }

  async request () {
    const reply = await this.handle.request(this.topic, this.words[1], { timeout: this.timeout })
    return result([reply.payload])
  }

  async reply () {
    await this.handle.client.reply(this.handle.last, this.words[0])
  }

  async subscribe () {
    return new Inbox(this.handle, await this.handle.subscribe(this.topic))
  }

  async watch () {
    return new Changes(this.handle, await this.handle.watch(this.topic))
  }

  own () {
    return this.handle.own(this.topic, this.words[1])
  }

  async set () {
    await this.handle.set(this.words[0])
  }

  claim () {
    return this.handle.claim(this.topic, { timeout: this.timeout })
  }

  async work () {
    const jobs = new Jobs(this.handle, 'hold' in this.fields)
    jobs.worker = await this.handle.work(this.topic, (job) => jobs.run(job), {
      filter: this.text('filter'),
      concurrency: Number(this.text('concurrency') ?? 1),
      settings: { 'max-attempts': Number(this.text('attempts') ?? 2) },
      timeout: this.timeout
    })
    return jobs
  }

  finish () {
    for (const payload of this.words) this.handle.held.get(textOf(payload))()
  }

  holds () {
    return result([String(this.handle.stream.values.has(this.topic))])
  }

  async next () {
    const message = await this.handle.next(this.timeout)
    return message ? describe(message) : result(['closed'])
  }

  async take () {
    const payloads = []
    const last = latin1Of(this.words[0])
    do payloads.push((await this.handle.next(this.timeout)).payload)
    while (latin1Of(payloads.at(-1)) !== last)
    return result(payloads)
  }

  async collect () {
    const payloads = []
    while (payloads.length < Number(textOf(this.words[0]))) payloads.push((await this.handle.next(this.timeout)).payload)
    return result(payloads.sort((a, b) => latin1Of(a) < latin1Of(b) ? -1 : 1))
  }
}

/** A subscription, with the message to reply to. */
class Inbox {
  constructor (client, stream) {
    this.client = client
    this.stream = stream
  }

  async next (timeout) {
    this.last = (await this.stream.next({ timeout })).value
    return this.last
  }

  close () {
    this.stream.close()
  }
}

/** A watch whose changes look like messages. */
class Changes extends Inbox {
  async next (timeout) {
    const change = await super.next(timeout)
    if (change?.type === 'synced') return this.next(timeout)
    return change?.type === 'delete' ? { topic: change.topic, properties: {} } : change?.message
  }
}

/** A worker, with the jobs that its handler was called with. */
class Jobs {
  constructor (client, holds) {
    this.client = client
    this.holds = holds
    /** By payload, the functions that let running jobs end. */
    this.held = new Map()
    this.seen = []
    this.wake = () => {}
  }

  async run (job) {
    this.seen.push(job)
    this.wake()

    if (this.holds) return new Promise((resolve) => this.held.set(job.text, resolve))
    if (job.text === 'fail') throw new Error('the job fails')
    if (job.responseTopic) await this.client.reply(job, new Uint8Array([...bytesOf('re:'), ...job.payload]))
  }

  async next (timeout) {
    if (this.seen.length > 0) return this.seen.shift()

    await new Promise((resolve, reject) => {
      this.wake = resolve
      setTimeout(() => reject(Object.assign(new Error('no job has come'), { code: 'timeout' })), timeout)
    })
    return this.seen.shift()
  }

  close () {
    return this.worker.stop()
  }
}

function describe (message) {
  const own = Object.entries(message.properties).filter(([name]) => !name.startsWith('foxmq-'))
  return result([message.topic, message.payload], {
    version: message.version,
    retain: String(message.retain),
    'content-type': message.contentType,
    'response-topic': message.responseTopic,
    correlation: message.correlationData,
    properties: own.flatMap(([name, values]) => [values].flat().map((value) => `${name}:${value}`)).join(' '),
    sender: message.sender?.user,
    attempt: String(message.attempt)
  })
}

function kindOf (error) {
  if (error.message.endsWith(' is not a function')) return ['missing']
  if (error instanceof TypeError || error instanceof RangeError) return ['invalid']
  if (error.code === 'refused') return ['refused', `0x${error.reasonCode?.toString(16).toUpperCase()}`]
  return [error.code ?? error.name]
}

async function answer (foxmq, request) {
  try {
    const value = await new Step(foxmq, request)[request.call]()
    if (value?.words) return value
    if (request.keep) handles.set(request.keep, value)
    return result([])
  } catch (error) {
    return result(kindOf(error), { error: error.message })
  }
}

/** Returns a function that answers a request in JSON with its result in JSON. */
function createDriver (foxmq) {
  return async (line) => {
    const { words, fields } = await answer(foxmq, JSON.parse(line))
    return JSON.stringify(result(words.map(toBase64), mapValues(fields, toBase64)))
  }
}

module.exports = { createDriver }
