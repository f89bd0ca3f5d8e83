const { connect } = require('./client')
const { FoxMQError } = require('./errors')

module.exports = { connect, FoxMQError }
