// A page that is an agent: it shows who is here, stands for leader, and bids for each task that a page posts.
import { connect } from '../../clients/javascript' // once the package is installed: from 'foxmq'

/**
 * @typedef {import('../../clients/javascript').Client} Client
 * @typedef {import('../../clients/javascript').Claim} Claim
 * @typedef {import('../../clients/javascript').Message} Message
 */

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
 * Anybody may have published the lines, so they stay text.
 * @param {string} id
 * @param {string[]} lines
 */
function showList (id, lines) {
  element(id).replaceChildren(...lines.map((textContent) => Object.assign(document.createElement('li'), { textContent })))
}

/**
 * Calls a function with the values of a filter, oldest first, whenever they have changed.
 * @param {Client} client
 * @param {string} filter
 * @param {(messages: Message[]) => void} show
 */
async function follow (client, filter, show) {
  const watch = await client.watch(filter)
  let isFirstState = true
  for await (const { type } of watch) {
    if (type === 'synced') isFirstState = false
    if (!isFirstState) show([...watch.values.values()])
  }
}

/** @param {Message} message */
function describe ({ topic, text }) {
  return `${topic.split('/')[1]}: ${text}`
}

/** @param {Claim} claim */
async function lead (claim) {
  swarm.claim = claim
  element('leading').hidden = false
  await claim.lost // a leader's work checks claim.held, and writes with claim.publish
  element('leading').hidden = true
}

/**
 * The counter has the number of the latest task.
 * @param {Client} client
 */
function postTask (client) {
  return client.transact(['counter'], ({ counter }) => ({ counter: `${Number(counter?.text ?? 0) + 1}` }))
}

/**
 * After a reconnect, a watch has only the latest number, so this also bids for the tasks in between.
 * @param {Client} client
 */
async function bidForTasks (client) {
  const counter = await client.watch('counter')
  let task = Number(counter.values.get('counter')?.text ?? 1)
  element('live').hidden = false // a task that this page posts now has a bidder

  for await (const { message } of counter) {
    for (; task <= Number(message?.text); task++) await client.first(`task/${task}/winner`, client.clientId)
  }
}

/** @param {Client} client */
async function takePart (client) {
  swarm.client = client
  await client.own(`agents/${client.clientId}`, 'page')

  element('post').onclick = () => postTask(client).catch(showStatus)
  await Promise.all([
    follow(client, 'agents/+', (agents) => showList('agents', agents.map(describe))),
    follow(client, 'task/+/winner', (winners) => showList('winners', winners.map(describe).reverse())),
    follow(client, '$foxmq/holder/leader', ([leader]) => {
      element('leader').textContent = leader ? JSON.parse(leader.text).holder : 'nobody'
    }),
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
