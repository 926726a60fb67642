import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LINES_PER_SECOND, LogBudget } from '../../../../src/runtime/ipc/log-budget.js'

describe('the rate limit for log messages about IPC clients', () => {
  it('passes a fixed number of lines per second, and reports how many were suppressed', () => {
    const lines: string[] = []
    const budget = new LogBudget((level, message) => lines.push(`${level} ${message}`))
    for (let i = 0; i < LINES_PER_SECOND + 7; i++) budget.write(1000, 'error', `${i}`)
    assert.equal(lines.length, LINES_PER_SECOND)
    budget.write(1999, 'error', 'still too soon')
    assert.equal(lines.length, LINES_PER_SECOND)
    budget.write(2000, 'error', 'again')
    assert.deepEqual(lines.slice(-2), ['warning Messages about clients were suppressed. suppressed=8', 'error again'])
  })
})
