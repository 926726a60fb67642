import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { aliveIntervalMs } from '../../../src/daemon/service-manager.js'

describe('the systemd watchdog', () => {
  it('is notified twice per watchdog interval', () => {
    assert.equal(aliveIntervalMs({ WATCHDOG_USEC: '60000000', WATCHDOG_PID: '7' }, 7), 30_000)
    assert.equal(aliveIntervalMs({ WATCHDOG_USEC: '60000000' }, 7), 30_000)
  })
  it('is ignored if WATCHDOG_PID names another process', () => {
    assert.equal(aliveIntervalMs({ WATCHDOG_USEC: '60000000', WATCHDOG_PID: '8' }, 7), undefined)
  })
  it('is ignored if WATCHDOG_USEC is missing, zero or invalid', () => {
    assert.equal(aliveIntervalMs({}, 7), undefined)
    assert.equal(aliveIntervalMs({ WATCHDOG_USEC: '0' }, 7), undefined)
    assert.equal(aliveIntervalMs({ WATCHDOG_USEC: 'soon' }, 7), undefined)
  })
})
