// A page that is an agent: it shows who is here, stands for leader, and bids for each task that a page posts.
import { connect } from '../../clients/javascript' // once the package is installed: from 'foxmq'

/**
 * @typedef {import('../../clients/javascript').Client} Client
 * @typedef {import('../../clients/javascript').Claim} Claim
 * @typedef {import('../../clients/javascript').Message} Message
 */

const MAX_LINES = 500
const MAX_LINE_LENGTH = 200
const MAX_MISSED_TASKS = 100

/** @type {{ client?: Client, claim?: Claim }} to try calls in the browser's console */
const swarm = {}
Object.assign(window, { swarm })

/** @param {string} id */
function element (id) {
  return /** @type {HTMLInputElement} */ (document.getElementById(id))
}

/** @param {unknown} status */
function showStatus (status) {
  element('status').textContent = status instanceof Error ? status.message : `${status}`
}

/**
 * Shows the latest values of a filter, newest first. A change touches only its own line.
 * Anybody may have published the values, so they stay text.
 * @param {Client} client
 * @param {string} filter
 * @param {HTMLElement} list
 */
async function showList (client, filter, list) {
  /** @type {Map<string, HTMLElement>} by topic, oldest first */
  const lines = new Map()

  /** @param {string} topic */
  function remove (topic) {
    lines.get(topic)?.remove()
    lines.delete(topic)
  }

  list.replaceChildren()
  for await (const { topic, message } of await client.watch(filter)) {
    if (topic) remove(topic)
    if (!message) continue

    const line = document.createElement('li')
    line.textContent = `${topic.split('/')[1]}: ${message.text}`.slice(0, MAX_LINE_LENGTH)
    list.prepend(line)
    lines.set(topic, line)
    if (lines.size > MAX_LINES) remove(lines.keys().next().value)
  }
}

/** @param {Client} client */
async function showLeader (client) {
  element('leader').textContent = 'nobody'
  for await (const { type, message } of await client.watch('$foxmq/holder/leader')) {
    if (type !== 'synced') element('leader').textContent = message ? JSON.parse(message.text).holder : 'nobody'
  }
}

/** @param {Claim} claim */
async function lead (claim) {
  swarm.claim = claim
  element('leading').hidden = false
  await claim.lost // a leader's work checks claim.held, and writes with claim.publish
  element('leading').hidden = true
}

/**
 * Returns the number of the latest task. Any agent may have written anything into the counter.
 * @param {Message | undefined} counter
 */
function latestTask (counter) {
  const task = Number(counter?.text)
  return Number.isSafeInteger(task) && task > 0 ? task : 0
}

/** @param {Client} client */
function postTask (client) {
  return client.transact(['counter'], ({ counter }) => ({ counter: `${latestTask(counter) + 1}` }))
}

/**
 * After a reconnect, a watch has only the latest number, so this also bids for some tasks before it.
 * @param {Client} client
 */
async function bidForTasks (client) {
  const counter = await client.watch('counter')
  let next = latestTask(counter.values.get('counter')) || 1
  element('live').hidden = false // a task that this page posts now has a bidder

  for await (const { type, message } of counter) {
    if (type === 'synced') continue

    const latest = latestTask(message)
    const first = Math.max(next, latest - MAX_MISSED_TASKS)
    for (let task = first; task <= latest; task++) await client.first(`task/${task}/winner`, client.clientId)
    next = latest + 1
  }
}

/** @param {Client} client */
async function takePart (client) {
  swarm.client = client
  await client.own(`agents/${client.clientId}`, 'page')

  element('post').onclick = () => postTask(client).catch(showStatus)
  await Promise.all([
    showList(client, 'agents/+', element('agents')),
    showList(client, 'task/+/winner', element('winners')),
    showLeader(client),
    client.claim('leader', lead),
    bidForTasks(client)
  ])
}

async function join () {
  const name = element('name').value
  const password = element('password').value
  const client = await connect(element('servers').value, {
    clientId: name,
    username: password && name,
    password,
    keepAlive: 2000, // the others soon notice a page that has fallen asleep
    timeout: Infinity, // outlast any outage
    onStatus: ({ server, error }) => showStatus(error ?? `${name} is connected to ${server}`)
  })
  await takePart(client).finally(() => client.close())
}

element('join').onsubmit = async (event) => {
  event.preventDefault()
  element('join').hidden = true
  await join().catch(showStatus)
  element('join').hidden = false
  element('live').hidden = true
}
