import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { RrpEvent } from '../../../../src/engine/rrp/types.js'
import { ringLogLine, ringStatusText } from '../../../../src/engine/rrp/words.js'

const NAMES = { address: '10.78.1.1', threshold: 10 }
const NO_FAULTS = 'ring 1 active with no faults'

/** Status, and log line with its level. */
const TEXTS: readonly (readonly [RrpEvent, status: string, log: string | undefined])[] = [
  [
    { kind: 'problem', ring: 1, tokenSeq: 391, problems: 2 },
    'Incrementing problem counter for seqid 391 iface 10.78.1.1 to [2 of 10]',
    'warning: Incrementing problem counter for seqid 391 iface 10.78.1.1 to [2 of 10]',
  ],
  [
    { kind: 'forgiven', ring: 1, problems: 1 },
    'Decrementing problem counter for iface 10.78.1.1 to [1 of 10]',
    'warning: Decrementing problem counter for iface 10.78.1.1 to [1 of 10]',
  ],
  [{ kind: 'forgiven', ring: 1, problems: 0 }, NO_FAULTS, `notice: ${NO_FAULTS}`],
  [
    { kind: 'faulty', ring: 1, tokenSeq: 395 },
    'Marking seqid 395 ringid 1 interface 10.78.1.1 FAULTY',
    'error: Marking seqid 395 ringid 1 interface 10.78.1.1 FAULTY',
  ],
  [
    { kind: 'faulty', ring: 1 },
    'Marking ringid 1 interface 10.78.1.1 FAULTY',
    'error: Marking ringid 1 interface 10.78.1.1 FAULTY',
  ],
  [{ kind: 'recovered', ring: 1 }, NO_FAULTS, 'notice: Automatically recovered ring 1'],
  [{ kind: 'enabled', ring: 1 }, NO_FAULTS, undefined],
]

function inWords(event: RrpEvent): string {
  if (event.kind === 'problem') return 'the problem count rises'
  if (event.kind === 'forgiven') return `the problem count falls to ${event.problems}`
  if (event.kind === 'faulty') return `the ring is marked FAULTY in ${'tokenSeq' in event ? 'active' : 'passive'} mode`
  return event.kind === 'recovered' ? 'the ring recovers automatically' : 'an administrator re-enables the ring'
}

describe('the status text of a redundant ring', () => {
  for (const [event, status, log] of TEXTS) {
    it(`and its log line match those of the C daemon when ${inWords(event)}`, () => {
      assert.equal(ringStatusText(1, { faulty: event.kind === 'faulty', last: event }, NAMES), status)
      const line = ringLogLine(event, NAMES)
      assert.equal(line && `${line.level}: ${line.text}`, log)
    })
  }

  it('initially reads "active with no faults"', () => {
    assert.equal(ringStatusText(0, { faulty: false, last: undefined }, NAMES), 'ring 0 active with no faults')
  })
})
