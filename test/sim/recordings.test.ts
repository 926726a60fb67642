// Recordings of simulated runs, checked without a common clock, give the same verdict as the live checkers: no
// violation for correct engines, even when some nodes have no recording, and the violated property for a broken node.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createGeneration3 } from '../../src/base/wire/generation3.js'
import { FAULT_NAMES } from '../../src/sim/faults.js'
import { report, verify, violationsOf } from '../../src/sim/recordings/check.js'
import { generateScenario, type ScenarioOptions } from '../../src/sim/scenario.js'
import type { SimNode, SimNodeFactory } from '../../src/sim/sim-node.js'
import { livesOf, type Recording, recordRun } from '../support/sim/recorded-run.js'

const SEEDS = 2
/** A recording does not show that a ring id file was lost, so the consequences would look like a violation. */
const RECORDABLE = FAULT_NAMES.filter(name => name !== 'disk')

function checkRun(traces: readonly Recording[]) {
  return verify(traces.flatMap(({ lines }, i) => livesOf(`life ${i}`, `${lines.join('\n')}\n`)))
}

function passes(seed: number, traces: readonly Recording[]): void {
  const verdicts = checkRun(traces)
  assert.equal(violationsOf(verdicts).length, 0, `seed ${seed}: ${report(verdicts).join('\n')}`)
}

describe('protocol event recordings of simulated runs', () => {
  it('pass the protocol checks even if one or two nodes, like C daemons, record nothing', () => {
    let delivered = 0
    for (let seed = 1; seed <= SEEDS; seed++) {
      const scenario = generateScenario(seed, { nodes: [3, 6], faults: RECORDABLE })
      const { result, traces } = recordRun(scenario)
      assert.deepEqual(result.violations, [])
      delivered += result.packetsDelivered
      for (const missing of [0, 1, 2]) {
        passes(
          seed,
          traces.filter(({ node }) => scenario.nodeIds.indexOf(node) >= missing),
        )
      }
    }
    // Guard against passing on empty recordings.
    assert.ok(delivered > 1000 * SEEDS, `${delivered} packets`)
  })

  it('pass the protocol checks when they are truncated at any point', () => {
    const { traces } = recordRun(generateScenario(2, { nodes: 4, faults: RECORDABLE }))
    for (const [index, trace] of traces.entries()) {
      for (const share of index % 2 === 0 ? [0.1, 0.5] : [0.3, 0.8]) {
        const length = Math.max(1, Math.round(trace.lines.length * share))
        const cut = { ...trace, lines: trace.lines.slice(0, length) }
        passes(
          2,
          traces.map(other => (other === trace ? cut : other)),
        )
      }
    }
  })
})

/** The properties that the checkers in the run found, and those that the recordings of that run show. */
function found(options: ScenarioOptions, breakage: (real: SimNodeFactory) => SimNodeFactory): [string[], string[]] {
  for (let seed = 1; seed <= 10; seed++) {
    const { result, traces } = recordRun(
      generateScenario(seed, { nodes: 3, mixedByteOrder: false, ...options }),
      breakage,
    )
    if (result.violations.length === 0) continue
    const shown = violationsOf(checkRun(traces)).map(({ property }) => property)
    return [result.violations.map(({ property }) => property), shown]
  }
  return [[], []]
}

/** The same node, with one call changed. */
function changed(node: SimNode, change: Partial<SimNode>): SimNode {
  return new Proxy(node, {
    get(target, name) {
      if (name in change) return change[name as keyof SimNode]
      const value = Reflect.get(target, name, target)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

describe('the checker of protocol event recordings detects a faulty node', () => {
  it('that corrupts message bytes (B5)', () => {
    const [inRun, shown] = found({ engine: 'ring', faults: [] }, real => (config, services) => {
      const node = real(config, services)
      let count = 0
      return changed(node, {
        receive: (now, buf, off, len, from) => {
          const bytes = buf.slice(off, off + len)
          if (bytes[3] === 1 && len > 45 && ++count % 50 === 0) bytes[len - 1]! ^= 1
          node.receive(now, bytes, 0, len, from)
        },
      })
    })
    assert.equal(inRun[0], 'B5')
    assert.ok(shown.includes('B5'), shown.join())
  })

  it('that forgets its ring sequence number (C3)', () => {
    const [inRun, shown] = found({ nodes: 1, faults: ['crash'] }, real => (config, services) => {
      const node = real(config, services)
      return changed(node, { start: now => node.start(now, 0) })
    })
    assert.deepEqual(inRun, ['C3'])
    assert.ok(shown.includes('C3'), shown.join())
  })

  it('that withholds messages from a peer that moves with it to the next ring (D6 or D2)', () => {
    const [inRun, shown] = found({ faults: ['loss', 'partition'] }, real => (config, services) => {
      const wire = createGeneration3()
      const { readToken } = wire
      wire.readToken = (buf, off, len, into) => {
        if (!readToken.call(wire, buf, off, len, into)) return false
        into.aru = into.seq
        into.retransmitCount = 0
        return true
      }
      return real({ ...config, wire }, services)
    })
    assert.ok(inRun.includes('D6'), inRun.join())
    assert.ok(shown.includes('D6') || shown.includes('D2'), shown.join())
  })
})
