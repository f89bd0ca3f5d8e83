// Runs driver.js in Node.js. The argument is the package's folder.
'use strict'

const readline = require('node:readline')
const { createDriver } = require('./driver')

async function main () {
  const answer = createDriver(require(process.argv[2]))
  for await (const line of readline.createInterface({ input: process.stdin })) console.log(await answer(line))
  process.exit()
}

main()
