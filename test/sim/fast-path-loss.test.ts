// The share of messages that a simulated ring with random packet loss sends on the fast path, at ten a second.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { factoryFor } from '../../src/sim/run.js'
import { Simulation } from '../../src/sim/simulation.js'
import { wireOfHost } from '../../src/sim/wire.js'
import { scenarioOf } from '../support/sim/watched-cluster.js'

const GAP_MS = 100

function runWith(loss: number, forMs: number, usesFastPath = true) {
  const totem = { usesFastPath, parksToken: true, repeatsEarly: true }
  const { scenario: planned, beginMs } = scenarioOf({ nodes: 5, loss, totem }, [], forMs)
  const scenario = { ...planned, engine: 'ring' } as const
  const logTimes: number[] = []
  let lostTokens = 0
  let fastSends = 0
  const simulation = new Simulation(scenario, {
    factory: factoryFor(scenario),
    wire: wireOfHost,
    observe: event => {
      if (event.nodeId !== 1) return
      if (event.kind === 'log' && event.message.includes('fast path is off')) logTimes.push(event.time)
      if (event.kind === 'totem' && event.event.kind === 'tokenRecovered') lostTokens++
    },
  })
  const host = simulation.hosts[1]!
  for (let ms = 0; ms < forMs; ms += GAP_MS) {
    simulation.queue.pushAction(beginMs + ms, now => {
      host.advance(now)
      if (host.node!.ring!.isFastPathOn) fastSends++
      host.node!.sendRaw!(new Uint8Array(100), 0, 100)
      host.touched()
    })
  }
  assert.deepEqual(simulation.run(true).violations, [])
  return { share: fastSends / (forMs / GAP_MS), lostTokens, logTimes }
}

describe('the fast path on a simulated ring of five nodes', () => {
  it('carries all messages without packet loss, and logs nothing', () => {
    assert.deepEqual(runWith(0, 10_000), { share: 1, lostTokens: 0, logTimes: [] })
  })

  it('carries nearly all messages at 0.1 % loss, and logs its pauses at most once a minute', () => {
    const { share, lostTokens, logTimes } = runWith(0.001, 600_000)
    assert.ok(share > 0.95 && lostTokens > 5, `${share}, ${lostTokens} lost tokens`)
    assert.ok(logTimes.length > 1, `${logTimes}`)
    for (let i = 1; i < logTimes.length; i++) assert.ok(logTimes[i]! - logTimes[i - 1]! >= 60_000, `${logTimes}`)
  })

  for (const loss of [0.02, 0.2])
    it(`stays off at ${100 * loss} % loss, so that the diagnosis sees as many lost tokens as without it`, () => {
      const { share, lostTokens } = runWith(loss, 10_000)
      assert.equal(share, 0)
      assert.ok(lostTokens > 0.8 * runWith(loss, 10_000, false).lostTokens, `${lostTokens}`)
    })
})
