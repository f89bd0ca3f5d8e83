// Each example takes the arguments NAME [HOST:PORT,HOST:PORT,...]. If FOXMQ_PASSWORD is set, it logs in as the user NAME.
const { connect } = require('../../clients/javascript') // once the package is installed: require('foxmq')

const [name, servers = '127.0.0.1:1883', argument] = process.argv.slice(2)
const password = process.env.FOXMQ_PASSWORD

/** @param {(client: import('../../clients/javascript').Client, argument?: string) => Promise<void>} main */
async function run (main) {
  const client = await connect(servers, {
    clientId: name,
    username: password && name,
    password,
    timeout: Infinity, // outlast any outage
    onStatus: ({ error }) => error && console.error(`${name}: ${error.message}`)
  })
  await main(client, argument).finally(() => client.close())
}

module.exports = { run }
