// Which address a peer has when answers, packets and hints disagree, and when its name is looked up.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BACKOFF_MAX_MS, LiveNames, PROOF_MS, TRIGGER_MAX_MS } from '../../../../src/runtime/net/live-names.js'
import {
  SIDE_PER_SOURCE_MAX,
  SIDE_TOTAL_MAX,
  SIDE_WINDOW_MS,
  SideLimit,
} from '../../../../src/runtime/net/side-limit.js'

const [OWN, A, B, C] = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4']

/** Node 1 with the peers 2 and 3, named `two` and `three`. `dns` is what the name server answers. */
function site(dns: Record<string, string[]>, members: number[], isLive = true) {
  let now = 0
  const pending: string[] = []
  const asked: number[] = []
  const lines: string[] = []
  const names = new LiveNames({
    nodeId: 1,
    isLive,
    log: (_level, _subsystem, line) => lines.push(line),
    lookUp: name => {
      pending.push(name)
      if (name === 'two') asked.push(now)
    },
    changed() {},
  })
  const setList = (...texts: string[]) =>
    names.setList(
      now,
      texts.map((text, i) => ({ nodeId: i + 1, texts: [text], addresses: [i === 0 ? OWN : (dns[text]?.[0] ?? '')] })),
    )
  const pass = (ms: number) => {
    for (const until = now + ms; ; ) {
      for (const name of pending.splice(0)) names.answered(now, name, dns[name] ?? [])
      if (pending.length > 0) continue
      if (names.nextDeadline() > until) {
        now = until
        return
      }
      now = Math.max(now, names.nextDeadline())
      names.work(now)
    }
  }
  setList(OWN, 'two', 'three')
  names.ringChanged(now, members)
  return {
    names,
    asked,
    lines,
    pass,
    setList,
    addresses: () => [2, 3].map(nodeId => names.addressesOf(nodeId)[0]),
    ring: (...ids: number[]) => names.ringChanged(now, ids),
    hint: (nodeId: number, address: string) => names.hint(now, nodeId, address),
    greeting: (nodeId: number, from: string) => names.lookUpNow(now, nodeId, from),
    packet: (nodeId: number, from: string) => {
      names.unknownSender(now, from, nodeId)
      pass(0)
    },
  }
}

describe("a node's host name that does not resolve", () => {
  it('is logged once, and looked up with backoff until it resolves', () => {
    const dns = { two: [] as string[], three: [B] }
    const s = site(dns, [1, 3])
    s.pass(20_000)
    assert.deepEqual(s.asked, [0, 250, 750, 1750, 3750, 7750, 12_750, 17_750])
    assert.deepEqual(s.lines, [
      "The name 'two' of node 2 does not resolve. The node counts as down, and the lookup is repeated.",
    ])
    assert.deepEqual([...s.names.unresolved], [[2, 'two']])
    dns.two = [A]
    s.pass(BACKOFF_MAX_MS)
    assert.deepEqual(s.addresses(), [A, B])
    assert.equal(s.names.unresolved.size, 0)
  })

  it("leaves the node's last known address in place", () => {
    const dns = { two: [A], three: [B] }
    const s = site(dns, [1])
    dns.two = []
    s.pass(60_000)
    assert.deepEqual(s.addresses(), [A, B])
    assert.match(s.lines.join(), /keeps the address 10.0.0.2/)
  })

  it('is also reported as unresolved if DNS returns only addresses of the wrong IP family', () => {
    const dns = { two: [] as string[], three: [B] }
    const s = site(dns, [1, 3])
    dns.two = ['fd00::2']
    s.pass(0)
    assert.match(s.lines.join(), /has no IPv4 address/)
    dns.two = ['fd00::2', A]
    s.pass(BACKOFF_MAX_MS)
    assert.deepEqual(s.addresses(), [A, B])
  })
})

describe('a ring member that is configured by host name', () => {
  it('is not looked up in DNS until it leaves the ring', () => {
    const dns = { two: [A], three: [B] }
    const s = site(dns, [1, 2, 3])
    dns.two = [C]
    s.pass(60_000)
    assert.deepEqual(s.asked, [])
    s.ring(1, 3)
    s.pass(250)
    assert.deepEqual(s.addresses(), [C, B])
  })

  it('gets its new address at once when DNS and the source of its packets agree', () => {
    const dns = { two: [A], three: [B] }
    const s = site(dns, [1, 2, 3])
    dns.two = [C]
    s.packet(2, C)
    assert.deepEqual(s.addresses(), [C, B])
  })

  it('keeps its address if a new address appears only in DNS, or only as the source of a packet', () => {
    const dns = { two: [A], three: [B] }
    const s = site(dns, [1, 2, 3])
    s.packet(2, C)
    s.pass(PROOF_MS + 1)
    dns.two = [C]
    s.packet(2, '10.0.0.77')
    assert.equal(s.asked.length, 2)
    assert.deepEqual(s.addresses(), [A, B])
  })

  it('can swap addresses with another member', () => {
    const dns = { two: [A], three: [B] }
    const s = site(dns, [1, 2, 3])
    Object.assign(dns, { two: [B], three: [A] })
    s.packet(2, B)
    assert.deepEqual(s.addresses(), [B, A])
  })

  it('keeps its address when the name of an absent node resolves to it', () => {
    const dns = { two: [A], three: [B] }
    const s = site(dns, [1, 3])
    dns.two = [B]
    s.pass(60_000)
    assert.deepEqual(s.addresses(), [A, B])
  })
})

describe('a node that is outside the ring and is configured by host name', () => {
  it('loses its IP address to another node that now uses it, even if DNS still returns that address', () => {
    const dns = { two: [A], three: [B] }
    const s = site(dns, [1])
    dns.three = [A]
    s.pass(60_000)
    assert.deepEqual(s.addresses(), ['', A])
    assert.equal(s.lines.length, 2)
  })

  it('is assigned an address that it shares with another name in DNS if its packets come from there', () => {
    const s = site({ two: [A], three: [A] }, [1])
    assert.deepEqual(s.addresses(), ['', A])
    s.packet(2, A)
    s.pass(60_000)
    assert.deepEqual(s.addresses(), [A, ''])
  })

  it("is never assigned the local node's address, or an address that is configured for another node", () => {
    const dns = { two: [OWN] }
    const s = site(dns, [1])
    s.setList(OWN, 'two', B)
    s.packet(2, OWN)
    dns.two = [B]
    s.pass(60_000)
    assert.deepEqual(s.addresses(), ['', B])
  })

  it('is contacted at the address that it sends from, whatever the order of its DNS records', () => {
    const dns = { two: [A, C], three: [B] }
    const s = site(dns, [1])
    s.packet(2, C)
    dns.two = [C, A]
    s.pass(10_000)
    dns.two = [A, C]
    s.pass(10_000)
    assert.deepEqual(s.addresses(), [C, B])
  })

  it('is looked up in DNS at once when an unidentified packet arrives, but at most about once a second', () => {
    const s = site({ two: [A], three: [B] }, [1])
    s.pass(20_100)
    const before = s.asked.length
    s.packet(0, C)
    assert.equal(s.asked.length, before + 1)
    for (let i = 0; i < 10 * TRIGGER_MAX_MS; i++) {
      s.packet(2, `10.1.${i >> 8}.${i & 255}`)
      s.pass(1)
    }
    assert.equal(s.asked.length, before + 13)
  })

  it('is not looked up again if live name lookup is off', () => {
    const s = site({ two: [A], three: [B] }, [1], false)
    s.packet(2, C)
    s.pass(60_000)
    assert.deepEqual(s.asked, [])
  })
})

describe('a node address that overrides the DNS answer (an address hint)', () => {
  it('stays in effect until the DNS answer changes', () => {
    const dns = { two: [A], three: [B] }
    const s = site(dns, [1])
    s.hint(2, C)
    s.pass(60_000)
    s.setList(OWN, 'two', 'three')
    assert.deepEqual(s.addresses(), [C, B])
    dns.two = ['10.0.0.5']
    s.pass(BACKOFF_MAX_MS)
    assert.deepEqual(s.addresses(), ['10.0.0.5', B])
  })

  it('is not undone by a late packet from the stale address', () => {
    const s = site({ two: [A], three: [B] }, [1, 2, 3])
    s.hint(2, C)
    s.pass(60_000)
    s.packet(2, A)
    assert.deepEqual(s.addresses(), [C, B])
  })

  it('is dropped when the absent node sends from its DNS address again', () => {
    const s = site({ two: [A], three: [B] }, [1])
    s.hint(2, C)
    s.pass(PROOF_MS)
    s.packet(2, A)
    assert.deepEqual(s.addresses(), [A, B])
  })

  it('is dropped when the node greets from the address that its name had got before that hint', () => {
    const dns = { two: [A], three: [B] }
    const s = site(dns, [1])
    dns.two = [C]
    s.pass(BACKOFF_MAX_MS)
    s.hint(2, A)
    s.pass(60_000)
    s.greeting(2, '10.0.0.9')
    assert.deepEqual(s.addresses(), [A, B])
    s.greeting(2, C)
    assert.deepEqual(s.addresses(), [C, B])
  })

  it('is taken away from any other member that had the same address', () => {
    const s = site({ two: [A], three: [B] }, [1, 2, 3])
    s.hint(2, B)
    s.pass(60_000)
    assert.deepEqual(s.addresses(), [B, ''])
  })
})

describe('the rate limit for incoming datagrams that are not part of the ring protocol', () => {
  it('applies both to each source address and to all sources together', () => {
    const limit = new SideLimit()
    const admitted = (now: number, from: (i: number) => string) =>
      Array.from({ length: 1000 }, (_, i) => limit.admits(now, from(i))).filter(Boolean).length
    assert.equal(
      admitted(0, () => A),
      SIDE_PER_SOURCE_MAX,
    )
    assert.equal(admitted(0, String), SIDE_TOTAL_MAX - SIDE_PER_SOURCE_MAX)
    assert.equal(
      admitted(SIDE_WINDOW_MS, () => A),
      SIDE_PER_SOURCE_MAX,
    )
  })
})
