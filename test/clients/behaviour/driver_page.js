// Runs driver.js in a page.
'use strict'

const { createDriver } = require('./driver')

window.answer = createDriver(require('../../../clients/javascript'))
