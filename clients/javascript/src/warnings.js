// Emits warnings at a limited rate. They do not go to onError, which may end the program.
const { emitWarning } = require('./platform')

const PERIOD = 10000

/** In each period, emits one warning about each subject, for a limited number of subjects. */
class Warnings {
  constructor (maxSubjects = 256) {
    this.maxSubjects = maxSubjects
    /** @type {Set<string>} */
    this.subjects = new Set()
    this.periodEnd = -Infinity
  }

  /**
   * @param {string} text
   * @param {string} subject
   */
  warn (text, subject = text) {
    if (performance.now() >= this.periodEnd) {
      this.periodEnd = performance.now() + PERIOD
      this.subjects.clear()
    }
    if (this.subjects.has(subject) || this.subjects.size >= this.maxSubjects) return

    this.subjects.add(subject)
    emitWarning(text)
  }
}

module.exports = { Warnings }
