// The first bid wins. Every bidder learns the same winner, also one that comes late.
const { close, get, name, publish } = require('./swarm')

async function bid () {
  await publish('$foxmq/first/task/7/winner', name, {})
  const winner = await get('task/7/winner')
  console.log(`the winner is ${winner.payload}`)
}

bid().then(close)
