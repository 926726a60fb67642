// Scenarios as files: what is written is read again, and what is no scenario is refused with the name of the field.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { LEGACY_NAMES } from '../../../src/base/wire/legacy-behaviour.js'
import { loadScenario } from '../../../src/cli/sim/scenario-file.js'
import { QUIET_NETWORK } from '../../../src/sim/network.js'
import { DataError } from '../../../src/sim/plain-data.js'
import { generateScenario, SHORT_TIMERS, TRANSPORTS } from '../../../src/sim/scenario.js'
import { readScenario } from '../../../src/sim/scenario-file.js'
import { fc } from '../../support/properties.js'

// biome-ignore lint/suspicious/noExplicitAny: what a test does to it is wrong on purpose
type Wrong = any

function stored(seed = 5): Wrong {
  return JSON.parse(JSON.stringify(generateScenario(seed, { nodes: 4 })))
}

/** The message for a scenario to which something was done. */
function complaint(spoil: (scenario: Wrong) => void): string {
  const scenario = stored()
  scenario.faults = [
    { atMs: 1, fault: { kind: 'crash', host: 1, forMs: 5 } },
    { atMs: 2, after: { state: 'gather', nth: 3 }, fault: { kind: 'partition', sides: [[0, 1], [2]], forMs: 5 } },
  ]
  readScenario(scenario)
  spoil(scenario)
  try {
    readScenario(scenario)
  } catch (error) {
    assert.ok(error instanceof DataError, String(error))
    return error.message
  }
  return 'none'
}

describe('a simulator scenario file', () => {
  it('loads identically from every text encoding that editors use', () => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-scenario-'))
    try {
      const file = join(folder, 'case.json')
      const read = (bytes: Uint8Array) => {
        writeFileSync(file, bytes)
        return loadScenario(file)
      }
      const text = JSON.stringify(stored(), null, 1)
      const clean = read(Buffer.from(text))
      assert.deepEqual(clean, readScenario(stored()))
      assert.deepEqual(read(Buffer.from(`\ufeff${text}`)), clean)
      assert.deepEqual(read(Buffer.from(`\ufeff${text}`, 'utf16le')), clean)
      assert.deepEqual(read(Buffer.from(text.replaceAll('\n', '\r\n'))), clean)
      assert.deepEqual(read(Buffer.from(text.replaceAll('\n ', '\n\u00a0'))), clean)
    } finally {
      rmSync(folder, { recursive: true })
    }
  })

  it('can store and reload every generated scenario unchanged', () => {
    for (let seed = 0; seed < 500; seed++) {
      for (const transport of TRANSPORTS) {
        const scenario = generateScenario(seed, { transport })
        assert.deepEqual(readScenario(JSON.parse(JSON.stringify(scenario))), scenario)
      }
    }
  })

  it('may name a legacy wire protocol, and has none by default', () => {
    for (const wire of LEGACY_NAMES) assert.equal(readScenario({ ...stored(), wire }).wire, wire)
    assert.equal('wire' in readScenario(stored()), false)
    assert.throws(
      () => readScenario({ ...stored(), wire: '2.3' }),
      /^DataError: wire: expected one of 1\.4, 2\.4, found "2\.3"$/,
    )
  })

  it('may omit settings, which default to those of a fault-free run', () => {
    const scenario = stored()
    scenario.conditions = { loss: 0.5 }
    scenario.totem = { tokenTimeoutMs: 1000 }
    const read = readScenario(scenario)
    assert.deepEqual(read.conditions, { ...QUIET_NETWORK, loss: 0.5 })
    assert.deepEqual(read.totem, { ...SHORT_TIMERS, tokenTimeoutMs: 1000 })
  })

  const cases: [name: string, spoil: (scenario: Wrong) => void, message: RegExp][] = [
    ['a missing field', s => delete s.settleMs, /^settleMs: is missing$/],
    ['no node ids', s => delete s.nodeIds, /^nodeIds: is missing$/],
    ['too many nodes', s => s.nodeIds.push(...Array(381).keys()), /^nodeIds: expected 1 to 384 entries, found 385$/],
    [
      'a duplicate node id',
      s => {
        s.nodeIds = [1, 2, 3, 2]
      },
      /^nodeIds: 2 occurs twice$/,
    ],
    ['fewer start times than nodes', s => s.startMs.pop(), /^startMs: expected 4 entries, found 3$/],
    [
      'an unknown kind of simulated node',
      s => {
        s.engine = 'steam'
      },
      /^engine: expected one of node, ring, found "steam"$/,
    ],
    [
      'faults that are not a list',
      s => {
        s.faults = { 0: s.faults[0] }
      },
      /^faults: expected a list, found \{/,
    ],
    [
      'an unknown fault',
      s => {
        s.faults[0].fault.kind = 'meteor'
      },
      /^faults\[0\]\.fault\.kind: expected one of partition, .*, found "meteor"$/,
    ],
    [
      'a fault on a host that does not exist',
      s => {
        s.faults[0].fault.host = 4
      },
      /^faults\[0\]\.fault\.host: expected a whole number from 0 to 3, found 4$/,
    ],
    ['a fault without a duration', s => delete s.faults[0].fault.forMs, /^faults\[0\]\.fault\.forMs: is missing$/],
    [
      'a field that belongs to another kind of fault',
      s => {
        s.faults[0].fault.sides = []
      },
      /^faults\[0\]\.fault\.sides: unknown field$/,
    ],
    [
      'a host on both sides of a partition',
      s => s.faults[1].fault.sides[1].push(0),
      /^faults\[1\]\.fault\.sides: 0 occurs twice$/,
    ],
    [
      'a fault that is triggered by an unknown Totem state',
      s => {
        s.faults[1].after.state = 'sleep'
      },
      /^faults\[1\]\.after\.state: expected one of operational, /,
    ],
    [
      'a negative time',
      s => {
        s.faults[1].atMs = -1
      },
      /^faults\[1\]\.atMs: expected a number from 0 to 86400000, found -1$/,
    ],
    [
      'null in place of a fault',
      s => {
        s.faults[1].fault = null
      },
      /^faults\[1\]\.fault: expected an object, found null$/,
    ],
    [
      'a probability above one',
      s => {
        s.conditions.loss = 1.5
      },
      /^conditions\.loss: expected a number from 0 to 1, found 1.5$/,
    ],
    [
      'text in place of a number',
      s => {
        s.workload.gapMs = '5'
      },
      /^workload\.gapMs: expected a number from .*, found "5"$/,
    ],
    [
      'a number in place of a boolean',
      s => {
        s.bigEndian[2] = 1
      },
      /^bigEndian\[2\]: expected true or false, found 1$/,
    ],
    [
      'a ring buffer size that is not a power of two',
      s => {
        s.workload.slow = { takeMs: 1, takeEvents: 1, ringBytes: 3000, maxQueuedBytes: 0 }
      },
      /^workload\.slow\.ringBytes: expected a power of two, found 3000$/,
    ],
    [
      'an unknown state machine',
      s => {
        s.workload.replicas = { machine: 'turing', majority: true, gapMs: 5, churn: 0, chunkBytes: 100 }
      },
      /^workload\.replicas\.machine: expected one of keyValue, queue, found "turing"$/,
    ],
    [
      'replicas that acknowledge on commit but require no majority',
      s => {
        s.workload.replicas = {
          machine: 'queue',
          majority: false,
          committed: true,
          gapMs: 5,
          churn: 0,
          chunkBytes: 100,
        }
      },
      /^workload\.replicas\.committed: needs the majority$/,
    ],
    [
      'durable replicas that acknowledge before commit',
      s => {
        s.workload.replicas = { machine: 'queue', majority: true, diskMs: 3, gapMs: 5, churn: 0, chunkBytes: 100 }
      },
      /^workload\.replicas\.diskMs: needs replicas that acknowledge on commit$/,
    ],
    [
      'a safe delivery workload, but simulates full nodes instead of only Totem',
      s => {
        s.engine = 'node'
        s.workload.safe = true
      },
      /^workload\.safe: needs the engine ring$/,
    ],
    [
      'disk damage with an unknown field',
      s => {
        s.faults[0].fault.disk = { kind: 'lost', bytes: 3 }
      },
      /^faults\[0\]\.fault\.disk\.bytes: unknown field$/,
    ],
    [
      'a clock rate of zero',
      s => {
        s.clockRates = [1, 0, 1, 1]
      },
      /^clockRates\[1\]: expected a number from 0\.5 to 2, found 0$/,
    ],
    [
      'null in place of a numeric setting of a misconfigured host',
      s => {
        s.misconfigured = [{ host: 1, totem: { windowSize: null } }]
      },
      /^misconfigured\[0\]\.totem\.windowSize: expected a whole number .*, found null$/,
    ],
    [
      'a fault of a link that does not exist',
      s => {
        s.knet = { priorities: [1, 1], mode: 'rr', mtu: 1500, namesMtu: true, key: 0, processTime: true }
        s.faults[0].fault = { kind: 'linkmtu', link: 2, hosts: [0, 1], bytes: 600, told: true, forMs: 1 }
      },
      /^faults\[0\]\.fault\.link: expected a whole number from 0 to 1, found 2$/,
    ],
    [
      'redundant rings with the 3.x wire protocol',
      s => {
        s.rings = { mode: 'active' }
      },
      /^rings: need a legacy wire generation$/,
    ],
    [
      'an unknown parameter',
      s => {
        s.totem.speed = 3
      },
      /^totem\.speed: unknown field$/,
    ],
    [
      'a parameter named like an Object.prototype property',
      s => {
        s.totem.toString = 3
      },
      /^totem\.toString: unknown field$/,
    ],
  ]
  for (const [name, spoil, message] of cases) {
    it(`is rejected if it has ${name}`, () => assert.match(complaint(spoil), message))
  }

  it('is rejected if its JSON is not a scenario at all', () => {
    for (const value of [null, undefined, 3, 'scenario', [], true, { seed: 1 }]) {
      assert.throws(() => readScenario(value), DataError, JSON.stringify(value))
    }
  })

  it('causes no error other than DataError, whatever value replaces a field', () => {
    const places = (value: Wrong): [Wrong, string][] =>
      typeof value !== 'object' || value === null
        ? []
        : Object.keys(value).flatMap(key => [[value, key] as [Wrong, string], ...places(value[key])])
    fc.assert(
      fc.property(fc.nat(), fc.nat(10_000), fc.jsonValue(), (seed, place, value) => {
        const scenario = stored(seed)
        const all = places(scenario)
        const [holder, key] = all[place % all.length]!
        holder[key] = value
        try {
          readScenario(scenario)
        } catch (error) {
          assert.ok(error instanceof DataError, String(error))
        }
      }),
    )
  })
})
