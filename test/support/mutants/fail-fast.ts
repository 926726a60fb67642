// Runs the test file in its argument until the first failure. Unlike a kill, this lets the file's hooks clean up.

import { afterEach, beforeEach } from 'node:test'
import { pathToFileURL } from 'node:url'

let hasFailed = false

beforeEach(() => {
  if (hasFailed) throw new Error('an earlier test has failed')
})
afterEach(test => {
  hasFailed ||= 'passed' in test && !test.passed
})
await import(pathToFileURL(process.argv[2]!).href)
