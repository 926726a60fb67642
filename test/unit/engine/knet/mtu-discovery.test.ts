import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MtuDiscovery } from '../../../../src/engine/knet/mtu-discovery.js'
import { fc } from '../../../support/properties.js'

const exactly = (size: number) => size
/** Probes for packets of 54 bytes and more, which are known to work. */
const PING = 54
const first = (count: number) => Array.from({ length: count }, (_, i) => i + 1)

interface Path {
  /** The largest packet that the kernel accepts. It reports this limit if `tells` is true. */
  readonly kernel: number
  readonly tells: boolean
  /** The largest packet that the path delivers. */
  readonly carries: number
  /** Packets lost by chance, by number. */
  readonly lost?: readonly number[]
}

/** Runs a discovery to its end: the result, the sizes that left, and how long it took. */
function discover(path: Path, begin: (discovery: MtuDiscovery) => void, discovery = new MtuDiscovery()) {
  const sizes: number[] = []
  let now = 0
  begin(discovery)
  for (let steps = 0; discovery.state !== 'done'; steps++) {
    // Up to 26 probes and timeouts for each size, in a search of the kernel's limit and one of the path's.
    assert.ok(steps < 2 * 26 * 2 * 16, 'ends')
    if (discovery.state === 'probe') {
      const { size } = discovery
      if (size > path.kernel) {
        discovery.sent(now, path.tells ? path.kernel : 'too big', 1)
        continue
      }
      sizes.push(size)
      discovery.sent(now, 'sent', 1)
      if (size <= path.carries && !path.lost?.includes(sizes.length)) discovery.answered(size)
    } else {
      now = discovery.deadline
      discovery.expired(true)
    }
  }
  return { size: discovery.size, sizes, now }
}

describe('knet path MTU discovery', () => {
  it('needs one probe if the kernel knows the MTU', () => {
    const { size, sizes } = discover({ kernel: 1500, tells: true, carries: 1500 }, it => it.measure(PING, exactly))
    assert.deepEqual([size, sizes], [1500, [1500]])
  })

  it('finds the correct MTU despite lost probes', () => {
    const path = { kernel: 1500, tells: true, carries: 1500, lost: first(25) }
    assert.equal(discover(path, it => it.measure(PING, exactly)).size, 1500)
  })

  it('does not lower the MTU for unanswered probes while pings also go unanswered', () => {
    const discovery = new MtuDiscovery()
    discovery.confirm(1500, PING, exactly)
    let now = 0
    for (let i = 0; i < 20; i++) {
      discovery.sent(now, 'sent', 1)
      now = discovery.deadline
      discovery.expired(false)
    }
    assert.ok(now < 10_000, 'asks again and again')
    discovery.sent(now, 'sent', 1)
    discovery.answered(1500)
    assert.deepEqual([discovery.state, discovery.size], ['done', 1500])
  })

  it('finds the exact MTU of any path, whatever the kernel reports', () => {
    const edge = fc.integer({ min: 100, max: 65_535 })
    const block = fc.constantFrom(1, 16)
    fc.assert(
      fc.property(edge, edge, fc.boolean(), block, (kernel, carries, tells, step) => {
        const round = (size: number) => size - ((size - PING) % step)
        const { size } = discover({ kernel, tells, carries }, it => it.measure(PING, round))
        assert.equal(size, round(Math.min(kernel, carries)))
      }),
    )
  })

  it('takes seconds, not minutes, on a path that silently drops large packets', () => {
    const { size, now } = discover({ kernel: 1500, tells: true, carries: 1304 }, it => it.measure(PING, exactly))
    assert.equal(size, 1304)
    assert.ok(now < 6000, `${now} ms`)
  })
})

describe('revalidating a known path MTU', () => {
  it('needs one probe if the MTU is unchanged', () => {
    const path = { kernel: 1500, tells: true, carries: 1500 }
    assert.deepEqual(
      discover(path, it => it.confirm(1500, PING, exactly)),
      { size: 1500, sizes: [1500], now: 0 },
    )
  })

  it('finds the new MTU if it has shrunk', () => {
    const path = { kernel: 1500, tells: true, carries: 1300 }
    assert.equal(discover(path, it => it.confirm(1500, PING, exactly)).size, 1300)
  })
})

describe('a reply to an MTU probe', () => {
  it('is ignored if its size differs from that of the current probe', () => {
    const discovery = new MtuDiscovery()
    discovery.measure(PING, exactly)
    discovery.sent(0, 1500, 1)
    discovery.sent(0, 'sent', 1)
    discovery.answered(1400)
    assert.equal(discovery.state, 'waiting')
  })
})

describe('a path MTU black hole', () => {
  /** The discovery's result after each of these measurements of one path. */
  function blackHoles(...paths: Partial<Path>[]): number[] {
    const discovery = new MtuDiscovery()
    return paths.map(path => {
      discover({ kernel: 1500, tells: true, carries: 1500, ...path }, it => it.measure(PING, exactly), discovery)
      return discovery.blackHoleMtu
    })
  }

  it('is reported until it is repaired, or the interface MTU is lowered to match', () => {
    assert.deepEqual(blackHoles({ carries: 1420 }, {}), [1420, 0])
    assert.deepEqual(blackHoles({ carries: 1420 }, { carries: 1420, kernel: 1420 }), [1420, 0])
  })

  it('is reported only after a second measurement if just one probe size went unanswered', () => {
    assert.deepEqual(blackHoles({ carries: 1499 }, { carries: 1499 }), [0, 1499])
    assert.deepEqual(blackHoles({ lost: first(26) }, {}), [0, 0])
  })

  it('is not inferred from a measurement with random loss', () => {
    assert.deepEqual(blackHoles({ lost: first(54).filter(probe => probe !== 28) }), [0])
  })
})
