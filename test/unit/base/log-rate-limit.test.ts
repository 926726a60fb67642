import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SenderLog } from '../../../src/base/log-rate-limit.js'

const SECOND = 1000
const MINUTE = 60 * SECOND
const DAY = 24 * 60 * MINUTE

/** Feeds in packets from these senders at an interval, and returns the log lines with their times. */
function tell(senders: (packet: number) => string, intervalMs: number, untilMs: number) {
  const lines: { at: number; text: string }[] = []
  let now = 0
  const log = new SenderLog((_level, _subsystem, text) => lines.push({ at: now, text }), 'error', 'KNET')
  for (let packet = 0; now < untilMs; packet++, now += intervalMs) {
    const from = senders(packet)
    const line = log.of(now, from)
    if (line.ready(now)) line.write(now, `from=${from}`)
  }
  return lines
}

describe('the per-sender log rate limiter', () => {
  it('logs the first message about each sender immediately', () => {
    const lines = tell(packet => `peer ${packet % 3}`, 1, 500)
    assert.deepEqual(
      lines.map(({ text }) => text),
      ['from=peer 0', 'from=peer 1', 'from=peer 2'],
    )
  })

  it('backs off to one line a minute, and reports the number of suppressed lines', () => {
    const lines = tell(() => 'peer', SECOND, 10 * MINUTE)
    assert.deepEqual(
      lines.slice(0, 9).map(({ at }) => at / SECOND),
      [0, 1, 3, 7, 15, 31, 63, 123, 183],
    )
    assert.equal(lines.at(-1)!.text, 'from=peer suppressed=59')
  })

  it('resets its backoff after a long silence', () => {
    const lines: number[] = []
    const log = new SenderLog(() => {}, 'error', 'KNET')
    const arrive = (now: number) => {
      const line = log.of(now, 'peer')
      if (!line.ready(now)) return
      line.write(now, '')
      lines.push(now)
    }
    for (let now = 0; now < 5 * MINUTE; now += SECOND) arrive(now)
    const before = lines.length
    for (const now of [15 * MINUTE, 15 * MINUTE + SECOND]) arrive(now)
    assert.equal(lines.length - before, 2)
  })

  it('limits its output under a flood of spoofed senders, and still logs senders that it already knew', () => {
    const packets = (packet: number) => (packet % 100 === 0 ? 'peer' : `invented ${packet}`)
    const lines = tell(packets, 100, DAY / 24)
    assert.ok(lines.length < 400, `${lines.length} lines in an hour`)
    assert.ok(lines.filter(({ text }) => text.startsWith('from=peer')).length > 50)
  })
})
