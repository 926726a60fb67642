// The attack on a ring: a bounded number of packets in which nothing may go wrong; garbage leaves no trace; and nodes
// that are broken on purpose are found.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readU32 } from '../../../src/base/wire/cursor.js'
import type { WireGeneration } from '../../../src/base/wire/generation.js'
import { LEGACY_NAMES, type LegacyName } from '../../../src/base/wire/legacy-behaviour.js'
import { formatFuzzFailure, fuzz } from '../../../src/cli/sim/fuzz.js'
import { hashBytes } from '../../../src/runtime/recorder/payload-hash.js'
import { attackWires } from '../../../src/sim/fuzz/attack-wires.js'
import { Attacker } from '../../../src/sim/fuzz/attacker.js'
import { Captures, EVERYBODY } from '../../../src/sim/fuzz/captures.js'
import { Epoch } from '../../../src/sim/fuzz/epoch.js'
import { PayloadForge } from '../../../src/sim/fuzz/payload.js'
import { fuzzTimers } from '../../../src/sim/fuzz/plan.js'
import { Replicas } from '../../../src/sim/fuzz/replicas.js'
import { FuzzRing, type RingPlan } from '../../../src/sim/fuzz/ring.js'
import { FuzzSession, type Temper } from '../../../src/sim/fuzz/session.js'
import { LABELS, OUTCOMES } from '../../../src/sim/fuzz/summary.js'
import { Values } from '../../../src/sim/fuzz/values.js'
import { QUIET_NETWORK } from '../../../src/sim/network.js'
import { Prng } from '../../../src/sim/prng.js'
import { TraceHash } from '../../../src/sim/trace.js'
import { wireOfHost } from '../../../src/sim/wire.js'

const PACKETS = 25_000

describe(`fuzzing a simulated ring with up to ${PACKETS} forged packets`, () => {
  it('leaves the members in agreement and leaks no memory, for every packet type', () => {
    const options = { seed: 1, packets: PACKETS, nodes: 3, minutes: 10 }
    const { summary, failures } = fuzz(
      options,
      () => {},
      () => {},
    )
    assert.deepEqual(
      failures.map(failure => formatFuzzFailure(failure, PACKETS, options)),
      [],
    )
    assert.ok(summary.packets >= PACKETS)
    // Guard against runs that pass because the forged packets were all dropped or had no effect.
    for (const label of LABELS.filter(label => label !== 'fast path probe')) {
      const tally = summary.tallies.get(label)!
      for (const outcome of OUTCOMES) {
        if (outcome !== 'dropped' && outcome !== 'acted') assert.ok(tally[outcome] > 0, `${label} was never ${outcome}`)
      }
    }
    for (const label of ['orf_token', 'mcast', 'mcast (wrapper)', 'memb_merge_detect', 'memb_join', 'cpg'] as const) {
      assert.ok(summary.tallies.get(label)!.acted > 0, `nobody ever acted on ${label}`)
    }
    for (const [payload, count] of summary.ordered) assert.ok(count > 0, `no ${payload} was put in order`)
    for (const [layer, count] of Object.entries(summary.services)) assert.ok(count > 0, `${layer} refused nothing`)
  })

  it('leaves the members in agreement when the Totem fast path is on', () => {
    const { failure, summary } = new FuzzSession({ seed: 2, packets: 10_000, nodes: 3 }).run()
    assert.equal(failure, undefined)
    const { refused, unmoved, acted } = summary.tallies.get('fast path probe')!
    assert.ok(refused > 0 && unmoved > 0 && acted > 0, `${refused} refused, ${unmoved} unmoved, ${acted} acted`)
  })

  for (const generation of LEGACY_NAMES) {
    it(`leaves the members of a corosync ${generation} ring in agreement`, () => {
      const packets = 5000
      const { failure, summary } = new FuzzSession({ seed: 2, packets, generation }).run()
      assert.equal(failure, undefined)
      for (const label of ['orf_token', 'mcast', 'memb_merge_detect', 'memb_join'] as const) {
        assert.ok(summary.tallies.get(label)!.acted > 0, `nobody ever acted on ${label}`)
      }
    })
  }

  it('produces identical results for the same seed', () => {
    const run = () => new FuzzSession({ seed: 7, packets: 500 }).run().summary
    const first = run()
    assert.ok(first.events > 1000)
    assert.deepEqual(run(), first)
  })
})

/** Everything that the nodes of a ring say to each other and above in five seconds, as a hash. */
function traceOf(
  attacked: boolean,
  generation: LegacyName | undefined,
): { readonly hash: string; readonly fired: number } {
  const nodeIds = [1, 2, 3, 4]
  const epoch = new Epoch()
  epoch.packetsOnly = true
  const plan: RingPlan = {
    seed: 11,
    nodeIds,
    bigEndian: [false, true, false, false],
    ...(generation === undefined ? {} : { wire: generation }),
    totem: fuzzTimers(),
    firstSeq: 0,
    conditions: { ...QUIET_NETWORK, loss: 0.01 },
  }
  const ring = new FuzzRing(
    plan,
    wireOfHost,
    () => epoch,
    text => assert.fail(text),
  )
  const trace = new TraceHash()
  const wires = attackWires(plan)
  const captures = new Captures(wires[0])
  ring.network.tap = (from, to, buf, off, len) => {
    captures.note(from, to, buf, off, len)
    trace.addTime(ring.now)
    trace.add((from << 8) ^ to)
    trace.add(hashBytes(buf, off, len))
  }
  for (const host of ring.hosts) host.start(0)
  ring.runUntil(2500, 200_000)
  assert.ok(ring.isWhole())
  const replicas = new Replicas(ring, new Prng(1, 'replicas'), 'twins', 100, [0, 1, 2, 3])
  ring.runUntil(2700, 200_000)
  replicas.begin()
  const prng = new Prng(2, 'attack')
  const values = new Values(prng, wires[0], captures, nodeIds)
  const payloads = new PayloadForge(values, [replicas.group], () => 100, wires[0])
  const attacker = new Attacker({ prng, wires, captures, values, payloads, hosts: 4, frameSize: 1500 })
  let fired = 0
  const volley = () => {
    for (let i = 0; i < 4; i++) {
      const shot = attacker.garbage(ring.now < 3690)
      if (!attacked) continue
      for (const { index } of ring.hosts) {
        if (shot.to !== EVERYBODY && shot.to !== index) continue
        ring.inject(index, shot.buf, shot.len)
        fired++
      }
    }
    // Never in the very moment of a deadline: a host is called a little later then.
    if (ring.now < 4200) ring.queue.pushAction(ring.now + 0.937, volley)
  }
  volley()
  // Re-form the ring midway.
  ring.queue.pushAction(3700, () => ring.carryOut({ kind: 'interface', host: 2 }))
  ring.runUntil(5000, 1_000_000)
  assert.ok(ring.isWhole())
  assert.deepEqual(epoch.violations, [])
  trace.add(ring.observed)
  trace.add(ring.network.sent)
  return { hash: trace.digest(), fired }
}

describe('malformed datagrams injected into a simulated ring', () => {
  for (const generation of [undefined, ...LEGACY_NAMES]) {
    it(`have no effect on the datagrams that the nodes send, with the corosync ${generation ?? 3} protocol`, () => {
      const calm = traceOf(false, generation)
      const attacked = traceOf(true, generation)
      assert.ok(attacked.fired > 7000, `${attacked.fired}`)
      assert.equal(attacked.hash, calm.hash)
    })
  }
})

/** A wire that does one thing wrong. */
function broken(
  breakage: (real: WireGeneration) => Partial<WireGeneration>,
): (plan: RingPlan, host: number) => WireGeneration {
  return (plan, host) => {
    const real = wireOfHost(plan, host)
    const wrong = breakage(real) as Record<string, unknown>
    return new Proxy(real, {
      get(target, key) {
        if (typeof key === 'string' && key in wrong) return wrong[key]
        const value = Reflect.get(target, key, target)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
  }
}

function firstFailure(wire: (plan: RingPlan, host: number) => WireGeneration, tempers: Temper[]): string {
  const { failure } = new FuzzSession({ seed: 3, packets: 20_000, tempers, wire }).run()
  return failure?.text ?? 'nothing'
}

describe('the fuzzer detects a node that', () => {
  it('throws on an oversized list length', () => {
    const wire = broken(real => ({
      readToken(buf, off, len, into) {
        const accepted = real.readToken(buf, off, len, into)
        if (len >= 57 && readU32(buf, off + 53, true) > 30) throw new RangeError('a list of that length')
        return accepted
      },
    }))
    assert.match(firstFailure(wire, ['garbage']), /^RangeError: a list of that length/)
  })

  it('reads past the end of a truncated commit token', () => {
    const wire = broken(real => ({
      readCommitToken: (buf, off, len, into) => real.readCommitToken(buf, off, len, into) || len >= 41,
    }))
    assert.match(firstFailure(wire, ['garbage']), /^T8 .* made of memb_commit_token/)
  })

  it('accepts messages without a sender', () => {
    const wire = broken(real => ({
      readMergeDetect(buf, off, len, into) {
        if (real.readMergeDetect(buf, off, len, into)) return true
        into.systemFrom = 77
        return len >= 29
      },
    }))
    assert.match(firstFailure(wire, ['garbage']), /^T8 .* garbage made of memb_merge_detect/)
  })

  it('byte-swaps a received datagram in place', () => {
    const wire = broken(real => ({
      open(buf, off, len) {
        const type = real.open(buf, off, len)
        if (real.header.foreign) buf.subarray(off, off + 2).reverse()
        return type
      },
    }))
    assert.match(firstFailure(wire, ['outsider']), /wrote into a datagram/)
  })

  it('never recovers after the forged packets have stopped', () => {
    let wounds = 0
    const wire = broken(real => ({
      readJoin(buf, off, len, into) {
        const accepted = real.readJoin(buf, off, len, into)
        if (accepted && into.procList.length > 300) wounds++
        return accepted && wounds < 3
      },
    }))
    assert.match(firstFailure(wire, ['outsider']), /^L1 not settled/)
  })

  it('leaks memory for the data that it receives', () => {
    const kept: Uint8Array[] = []
    let opened = 0
    const wire = broken(real => ({
      open(buf, off, len) {
        if (++opened % 1000 === 0) kept.push(new Uint8Array(2 << 20))
        return real.open(buf, off, len)
      },
    }))
    const lines: string[] = []
    const options = { seed: 3, packets: 65_000, nodes: undefined, minutes: 10, tempers: ['garbage'] as Temper[] }
    fuzz(
      { ...options, wire },
      line => lines.push(line),
      () => {},
    )
    assert.equal(lines.length, 1)
    assert.match(
      lines[0]!,
      /^fuzz --seed 3 --packets 65000 --rounds garbage: round \d+ \(garbage\): L4 the memory of the ring has grown/,
    )
  })
})
