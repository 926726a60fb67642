// Proposed timers. The facts come from a loaded file, and each proposal is pasted into that file and loaded again.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type ProposalFacts, proposalLines, proposeTimers } from '../../../../src/runtime/observe/propose-timers.js'
import { configured } from '../../../support/engine/config-host.js'
import { fc } from '../../../support/properties.js'

type Numbers = Readonly<Record<string, number>>

interface Site extends Partial<Pick<ProposalFacts, 'rotationMs' | 'latencyMs' | 'standstillMs' | 'wire'>> {
  readonly nodes: number
  readonly totem?: Numbers
  readonly watchdogSeconds?: number | undefined
}

function effectiveOf({ nodes, totem = {}, wire }: Site, pasted: readonly string[] = []): Numbers {
  const kept = Object.entries(totem).filter(([key]) => !pasted.some(line => line.startsWith(`${key}:`)))
  const lines = [...kept.map(([key, value]) => `${key}: ${value}`), ...pasted]
  if (wire !== undefined) lines.push(`wire: ${wire}`, 'secauth: off')
  const list = Array.from(
    { length: nodes },
    (_, i) => `node {\nring0_addr: 127.0.${i >> 7}.${(i & 127) + 1}\nnodeid: ${i + 1}\n}\n`,
  )
  const { map } = configured(
    `totem {\nversion: 2\ntransport: udpu\n${lines.join('\n')}\n}\nnodelist {\n${list.join('')}}\n`,
  )
  const value = (name: string) => map.getNumber(`runtime.config.totem.${name}`, 'u32') ?? 0
  return { token: value('token'), consensus: value('consensus') }
}

function factsOf(site: Site): ProposalFacts {
  const { nodes, totem = {}, watchdogSeconds, rotationMs = 1, latencyMs = 0.2, standstillMs = 0, wire } = site
  return {
    ...{ effective: effectiveOf(site), given: totem, file: totem, nodes, ringNodes: nodes, wire },
    ...{ rotationMs, latencyMs, standstillMs },
    watchdog: watchdogSeconds === undefined ? undefined : { timeoutMs: watchdogSeconds * 1000, source: '--watchdog' },
  }
}

/** Also checks that the daemon accepts the proposed lines and derives the promised timeouts from them. */
function propose(site: Site) {
  const proposal = proposeTimers(factsOf(site))
  const { settings } = proposal
  if (settings !== undefined) {
    assert.deepEqual(effectiveOf(site, settings.lines), { token: settings.tokenMs, consensus: settings.consensusMs })
  }
  return { ...proposal, totem: settings?.totem, text: proposalLines(proposal).join('\n') }
}

describe('the Totem timeouts that the tuning advice proposes', () => {
  it('let 32 nodes with default settings recover within a watchdog timeout of 60 s', () => {
    assert.deepEqual(propose({ nodes: 32, rotationMs: 6, watchdogSeconds: 60 }).text.split('\n'), [
      "warning: after a host fails, the others have no ring for 49500 ms (token + consensus); only 10500 ms of the watchdog's 60 s remain, so healthy hosts may be rebooted",
      'warning: a partitioned node reports its old quorum for as long, so its watchdog may fire only 109500 ms after the cut',
      'bounds of the token timeout:',
      '  at least   1600 ms  the minimum for 32 nodes, regardless of the measured load',
      '  at least    120 ms  20 rotations of 6.00 ms',
      '  at least    128 ms  20 rotations through 32 nodes, with a round trip of 0.20 ms for each',
      "  at most   20454 ms  token + consensus may take 75% of the watchdog's 60 s (--watchdog)",
      'proposal: set these keys in the totem section on every node, then run corosync-cfgtool -R',
      '  token: 3000',
      '  token_coefficient: 125',
      'result: token 6750 ms + consensus 8100 ms = 14850 ms',
      'note: pauses below 18000 ms are not recorded at present; run this command again after the change',
      'note: these settings fit the watchdog with up to 141 nodes',
    ])
  })

  it('do not fall below a minimum, even if the measured latency is very low', () => {
    const { totem, isChangeNeeded, text } = propose({ nodes: 3, rotationMs: 0.01, latencyMs: 0.01 })
    assert.deepEqual(totem, { token: 3000, token_coefficient: 125 })
    assert.equal(isChangeNeeded, false)
    assert.match(text, /^proposal \(optional/m)
  })

  it('come with a hint about the --watchdog option', () => {
    assert.match(propose({ nodes: 40 }).text, /--watchdog SECONDS/)
  })

  it('grow with slow links and with a slow token rotation', () => {
    assert.deepEqual(propose({ nodes: 5, latencyMs: 100 }).totem, { token: 4000, token_coefficient: 2000 })
    assert.deepEqual(propose({ nodes: 4, rotationMs: 400 }).totem, { token: 4000, token_coefficient: 2000 })
    assert.equal(propose({ nodes: 4, rotationMs: 400 }).isChangeNeeded, true)
  })

  it('cover a measured process pause, but not the suspension of a host', () => {
    assert.deepEqual(propose({ nodes: 2, standstillMs: 15_000 }).totem, { token: 30_000, token_coefficient: 125 })
    const { totem, text } = propose({ nodes: 2, standstillMs: 15_001 })
    assert.equal(totem?.token, 3000)
    assert.match(text, /does not cover the pause of 15001 ms/)
  })

  it('shrink to fit a short watchdog timeout or a large cluster', () => {
    assert.deepEqual(propose({ nodes: 3, watchdogSeconds: 6 }).totem, { token: 1920, token_coefficient: 80 })
    assert.deepEqual(propose({ nodes: 384, watchdogSeconds: 60 }).totem, { token: 1300, token_coefficient: 50 })
  })

  it('include the consensus timeout only if the configuration file sets it', () => {
    assert.equal(propose({ nodes: 2, totem: { consensus: 50_000 } }).totem?.consensus, 3600)
    assert.equal(propose({ nodes: 2 }).totem?.consensus, undefined)
  })

  it('stay large enough for the configured join and token_retransmit values', () => {
    assert.equal(propose({ nodes: 2, totem: { token: 20_000, join: 9000 } }).totem?.token, 9000)
    assert.equal(propose({ nodes: 2, totem: { token: 20_000, token_retransmit: 4000 } }).totem?.token, 8000)
  })

  it('omit token_coefficient on corosync 1.4 rings, and set it to 0 without a nodelist', () => {
    assert.deepEqual(propose({ nodes: 10, wire: '1.4' }).totem, { token: 4000 })
    const { settings } = proposeTimers({ ...factsOf({ nodes: 1 }), nodes: 0, ringNodes: 10 })
    assert.deepEqual(settings?.totem, { token: 4000, token_coefficient: 0 })
  })

  it('come with their assumptions if the daemon reports no measurements', () => {
    const facts = { ...factsOf({ nodes: 3, rotationMs: 0, latencyMs: 0 }), file: undefined }
    const { bounds, settings, notes } = proposeTimers(facts)
    assert.equal(bounds.length, 1)
    assert.equal(settings?.tokenMs, 3125)
    assert.match(notes.join('\n'), /assumes a local network/)
  })

  it('are either valid and within all limits, or come with the watchdog timeout that would be needed', () => {
    const time = (max: number) =>
      fc.oneof(
        fc.constant(0),
        fc.integer({ min: 1, max: max * 100 }).map(n => n / 100),
      )
    const sites = fc.record({
      nodes: fc.oneof({ arbitrary: fc.integer({ min: 1, max: 40 }), weight: 7 }, fc.constantFrom(100, 384)),
      rotationMs: time(500),
      latencyMs: time(20),
      standstillMs: time(20_000),
      watchdogSeconds: fc.option(fc.integer({ min: 1, max: 120 }), { nil: undefined }),
      wire: fc.constantFrom(undefined, '2.4', '1.4'),
      totem: fc.constantFrom<Numbers>(
        {},
        { token: 10_000, token_coefficient: 10, consensus: 20_000 },
        { token: 30_000, join: 7000 },
        { token: 30_000, token_retransmits_before_loss_const: 200 },
      ),
    })
    const check = (site: Site): void => {
      const { settings, bounds, conflict } = propose(site)
      if (settings === undefined) {
        const seconds = Number(/give the watchdog (\d+) s/.exec(conflict ?? '')?.[1])
        assert.ok(propose({ ...site, watchdogSeconds: seconds }).settings)
        assert.equal(propose({ ...site, watchdogSeconds: seconds - 1 }).settings, undefined)
        return
      }
      assert.ok(settings.totem.token >= 1000)
      for (const { kind, tokenMs, reason } of bounds) {
        assert.ok(kind === 'at least' ? settings.tokenMs >= tokenMs : settings.tokenMs <= tokenMs, reason)
      }
      assert.deepEqual(propose({ ...site, totem: { ...site.totem, ...settings.totem } }).warnings, [])
    }
    fc.assert(fc.property(sites, check), { numRuns: 80 })
  })
})

describe('the check of Totem timeouts against a watchdog', () => {
  const warnings = (consensus: number) =>
    propose({ nodes: 2, totem: { token: 20_000, consensus }, watchdogSeconds: 60 }).warnings

  it('warns if the token and consensus timeouts add up to more than three quarters of the watchdog timeout', () => {
    assert.deepEqual(warnings(25_000), [])
    assert.match(warnings(25_001)[0] ?? '', /only 14999 ms of the watchdog's 60 s remain/)
    assert.match(warnings(40_000)[0] ?? '', /uses up the watchdog's 60 s/)
  })

  it('proposes no timeouts if the measured delays need more time than the watchdog allows', () => {
    const { settings, text } = propose({ nodes: 3, standstillMs: 12_000, watchdogSeconds: 60 })
    assert.equal(settings, undefined)
    assert.match(
      text,
      /^no proposal: .* at least 24000 ms and at most 20454 ms; give the watchdog 71 s or more, or remove/m,
    )
  })

  it('proposes no timeouts if the watchdog timeout is too short for the minimum token timeout', () => {
    assert.match(propose({ nodes: 2, watchdogSeconds: 2 }).conflict ?? '', /give the watchdog 3 s or more$/)
  })
})
