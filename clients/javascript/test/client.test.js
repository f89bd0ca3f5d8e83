// All tests share one process and one node.
const { after, before, describe } = require('node:test')
const { node } = require('./kit')

describe('the client', { timeout: 600000 }, () => {
  before(() => node.start())
  after(() => node.stop())

  require('./connecting')
  require('./finding')
  require('./websockets')
  require('./writing')
  require('./bidding')
  require('./reading')
  require('./sharing')
  require('./resuming')
  require('./claiming')
  require('./working')
  require('./requesting')
})
