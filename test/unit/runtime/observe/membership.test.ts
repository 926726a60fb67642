// The journal's records of ring events, and their text.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { TotemEvent } from '../../../../src/engine/totem/events.js'
import { departureOf } from '../../../../src/runtime/observe/departure.js'
import {
  formingSentence,
  membershipEvidence,
  membershipSentence,
} from '../../../../src/runtime/observe/explain-membership.js'
import { type LinkReading, MembershipJournal, RECORDS_MAX } from '../../../../src/runtime/observe/membership-journal.js'
import {
  type MembershipRecord,
  type Refusal,
  shortenedRecord,
} from '../../../../src/runtime/observe/membership-record.js'

const TOKEN_MS = 1000

/** Node 1 of three, with one link to each of the others. */
class Fixture {
  readonly records: MembershipRecord[] = []
  now = 5000
  members: readonly number[] = [1, 2, 3]
  links: LinkReading[] = [2, 3].map(nodeId => ({
    nodeId,
    link: 0,
    connected: true,
    pings: 10,
    pongs: 10,
    loss: 0,
    latency: 200,
    mtu: 1446,
  }))
  refusals: Refusal[] = []
  seq = 8
  readonly journal = new MembershipJournal({
    nodeId: 1,
    timeOfDay: () => 1_700_000_000_000 + this.now,
    ring: () => ({ members: this.members, tokenTimeoutMs: TOKEN_MS, lastTokenAt: this.now - 10 }),
    links: () => this.links,
    refusals: () => this.refusals,
    recorded: record => this.records.unshift(record),
  })

  constructor() {
    this.formed([2, 3], [])
  }

  after(ms: number, ...events: TotemEvent[]): void {
    this.now += ms
    for (const event of events) this.journal.take(this.now, event)
  }

  formed(joined: readonly number[], left: readonly number[], unannounced = left): MembershipRecord {
    this.members = this.members.filter(nodeId => !left.includes(nodeId))
    this.seq += 4
    this.after(0, { kind: 'membershipFormed', ring: { nodeId: 1, seq: this.seq }, joined, left, unannounced })
    return this.records[0]!
  }

  /** The token is lost, node 3 stays silent, the others go on. */
  lose(change: Partial<LinkReading>): MembershipRecord {
    this.after(TOKEN_MS, { kind: 'tokenLost', tokenTimeoutMs: TOKEN_MS, consensusMs: 1200 })
    this.links = this.links.map(link => (link.nodeId === 3 ? { ...link, ...change } : link))
    this.after(1200, { kind: 'silentProcessors', nodeIds: [3] })
    return this.formed([], [3])
  }
}

describe('the diagnostic record of a membership change', () => {
  it('formats the ring id as the log does', () => {
    const { after, ...record } = new Fixture().formed([], [3])
    const evidence = membershipEvidence({ ...record, after: { ...after, nodeId: 172359681, seq: 26 } })
    assert.match(evidence.join('\n'), /until ring a460001\.1a was formed/)
  })
})

describe('the diagnosis of a node that has dropped out of the ring', () => {
  const cases: readonly [string, Partial<LinkReading>, string][] = [
    ['reports the node as exited if its host refuses pings', { connected: false, down: 'unreachable' }, 'ended'],
    ['reports the node as silent if no packet arrives from it', { connected: false, down: 'no-answer' }, 'silent'],
    [
      'reports that the node cannot receive if it still sends pings but answers none',
      { connected: false, down: 'no-answer', pings: 14 },
      'deaf',
    ],
    ['reports the node as stuck if it answers pings but no join messages', { pings: 14, pongs: 14 }, 'stuck'],
  ]
  for (const [name, change, departure] of cases) {
    it(name, () => {
      const record = new Fixture().lose(change)
      assert.equal(departureOf(record, 3), departure)
      assert.match(membershipSentence(record), /^node 3 /)
    })
  }

  it('reports the node as frozen if its host still answers, provided that link measurements exist', () => {
    const fixture = new Fixture()
    const { number } = fixture.lose({ connected: false, down: 'no-answer' })
    assert.equal(departureOf(fixture.journal.hostsAnswered(number, [3])!, 3), 'frozen')
    fixture.links = []
    assert.equal(departureOf(fixture.journal.hostsAnswered(fixture.lose({}).number, [3])!, 3), 'gone')
    assert.equal(departureOf(fixture.lose({}), 3), 'silent')
  })

  it('attributes the departure to an administrator who has just killed or removed that node', () => {
    const fixture = new Fixture()
    fixture.journal.ordered(fixture.now, { kind: 'killed', nodeId: 3, by: 2 })
    const ended = { connected: false, down: 'unreachable' } as const
    assert.equal(membershipSentence(fixture.lose(ended)), 'node 3 was killed by an administrator on node 2')
    assert.equal(departureOf(fixture.lose(ended), 3), 'ended')
    fixture.journal.ordered(fixture.now, { kind: 'removed', nodeId: 3 })
    assert.equal(membershipSentence(fixture.lose(ended)), 'node 3 was removed from the node list')
    fixture.journal.ordered(fixture.now, { kind: 'removed', nodeId: 3 })
    fixture.after(61_000)
    assert.equal(departureOf(fixture.lose(ended), 3), 'ended')
    fixture.journal.ordered(fixture.now, { kind: 'removed', nodeId: 3 })
    fixture.formed([3], [])
    assert.equal(departureOf(fixture.lose(ended), 3), 'ended')
  })

  it('reports a duplicate node id, even without link measurements', () => {
    const fixture = new Fixture()
    fixture.links = []
    const last = 1_700_000_000_000 + fixture.now + TOKEN_MS + 1200
    fixture.refusals = [{ cause: 'address', from: '10.0.0.2', nodeId: 3, listedAs: 2, accepted: true, count: 9, last }]
    const record = fixture.journal.hostsAnswered(fixture.lose({}).number, [3])!
    assert.match(membershipSentence(record), /^node 3 was lost: node 2 \(10\.0\.0\.2\) uses the same nodeid/)
  })

  it('is not given if the same members form a new ring, in which case the real cause is reported', () => {
    const fixture = new Fixture()
    fixture.after(0, { kind: 'heldForFailed', nodeIds: [9], by: 3, because: 'names' })
    fixture.after(0, { kind: 'gatherEntered', reason: 'foreignMessageInOperational' })
    assert.match(membershipSentence(fixture.formed([], [])), /same members: a message of another ring arrived$/)
  })

  it('reports that the local configuration no longer lists the local node', () => {
    const fixture = new Fixture()
    fixture.journal.listed(fixture.now, false)
    const silent = { connected: false, down: 'no-answer' } as const
    const sentence = membershipSentence(fixture.lose(silent))
    assert.equal(sentence, 'this node lost node 3, because its own configuration file no longer lists this node')
    fixture.after(61_000)
    assert.equal(departureOf(fixture.lose(silent), 3), 'silent')
  })

  it('reports an encryption key mismatch, unless the node merely stopped during a key change', () => {
    const refused = (agoMs: number) => {
      const fixture = new Fixture()
      const last = 1_700_000_000_000 + fixture.now + TOKEN_MS + 1200 - agoMs
      fixture.refusals = [{ cause: 'key', from: '10.0.0.3', listedAs: 3, count: 9, last }]
      return fixture.lose({ connected: false, down: 'no-answer' })
    }
    assert.match(membershipSentence(refused(200)), /^node 3 uses another key/)
    assert.equal(departureOf(refused(2100), 3), 'silent')
  })

  it('gives a separate reason for each node whose packets are rejected', () => {
    const fixture = new Fixture()
    const last = 1_700_000_000_000 + fixture.now + TOKEN_MS + 1200
    fixture.refusals = [
      { cause: 'key', from: '10.0.0.2', listedAs: 2, count: 9, last },
      { cause: 'address', from: '10.0.0.9', nodeId: 3, count: 9, last },
    ]
    fixture.after(TOKEN_MS, { kind: 'tokenLost', tokenTimeoutMs: TOKEN_MS, consensusMs: 1200 })
    fixture.links = fixture.links.map(link => ({ ...link, connected: false, down: 'no-answer' }))
    fixture.after(1200, { kind: 'silentProcessors', nodeIds: [2, 3] })
    const said = membershipSentence(fixture.formed([], [2, 3]))
    assert.match(said, /^node 2 uses another key.*; node 3 sends from an address/)
  })

  it('distinguishes packet loss on the path to that node from loss at the local node', () => {
    const fixture = new Fixture()
    const heard = { pings: 14, pongs: 14, loss: 500 }
    assert.match(
      membershipSentence(fixture.lose(heard)),
      /^node 3 was lost: the network to node 3 loses 50 % of pings$/,
    )
    fixture.links = fixture.links.map(link => ({ ...link, loss: 500 }))
    fixture.members = [1, 2, 3]
    fixture.formed([3], [])
    assert.match(membershipSentence(fixture.lose({ pings: 19, pongs: 19 })), /the network of this node loses 50 %/)
  })

  it("reports that the token arrived but the node's messages did not", () => {
    const fixture = new Fixture()
    fixture.after(0, { kind: 'gatherEntered', reason: 'failedToReceive' })
    assert.match(
      membershipSentence(fixture.formed([], [2, 3])),
      /^this node left nodes 2, 3: it received the token, but not their messages/,
    )
  })

  it('reports which node declared which other node failed', () => {
    const fixture = new Fixture()
    const held = (by: number) => {
      fixture.after(0, { kind: 'heldForFailed', nodeIds: [3], by, because: 'names' })
      fixture.links = fixture.links.map(link => ({ ...link, pings: link.pings + 5, pongs: link.pongs + 5 }))
      return membershipSentence(fixture.formed([], [3]))
    }
    assert.equal(held(3), 'node 3 declared this node failed')
    assert.match(held(2), /^node 3 was declared failed by node 2, but can reach this node/)
    fixture.links = []
    assert.equal(held(2), 'node 3 is unreachable')
  })

  it('reports a clean leave if the node sent a leave message', () => {
    const fixture = new Fixture()
    fixture.after(0, { kind: 'heldForFailed', nodeIds: [3], by: 3, because: 'leaves' })
    assert.equal(membershipSentence(fixture.formed([], [3], [])), 'node 3 left cleanly')
  })

  it('blames the local node if it was paused at the time', () => {
    const fixture = new Fixture()
    fixture.after(4000, { kind: 'pauseDetected', gapMs: 4000, discarded: 3 })
    const record = fixture.lose({ connected: false, down: 'no-answer' })
    assert.equal(membershipSentence(record), 'this node was paused for 4 s and lost node 3')
  })

  it('does not blame a pause of the local node that ended long before', () => {
    const fixture = new Fixture()
    fixture.after(4000, { kind: 'pauseDetected', gapMs: 4000, discarded: 3 })
    fixture.formed([], [])
    fixture.after(5000)
    const record = fixture.lose({ connected: false, down: 'unreachable' })
    assert.equal(departureOf(record, 3), 'ended')
    assert.match(membershipEvidence(record).join('\n'), /had been paused for up to 4 s/)
  })
})

describe('the diagnosis of a membership change in which no node was lost', () => {
  it('names the nodes that have joined', () => {
    const fixture = new Fixture()
    fixture.after(0, { kind: 'gatherEntered', reason: 'mergeInOperational' })
    assert.equal(membershipSentence(fixture.formed([4, 5], [])), 'nodes 4, 5 have joined')
  })

  it('states why a new ring has formed with the same members', () => {
    const fixture = new Fixture()
    fixture.after(0, { kind: 'tokenLost', tokenTimeoutMs: TOKEN_MS, consensusMs: 1200 })
    assert.match(membershipSentence(fixture.formed([], [])), /same members: the token was lost/)
  })
})

describe('a ring that fails to form', () => {
  it('is reported with its duration and number of attempts while it is forming', () => {
    const fixture = new Fixture()
    assert.equal(fixture.journal.forming(fixture.now), undefined)
    fixture.after(0, { kind: 'gatherEntered', reason: 'joinInOperational' })
    fixture.after(900, { kind: 'gatherEntered', reason: 'tokenLostInRecovery' })
    assert.match(
      formingSentence(fixture.journal.forming(fixture.now + 100)!),
      /^a new ring has been forming for 1 s \(2 attempts\); the last one had nodes 1, 2, 3$/,
    )
    fixture.after(0, { kind: 'recoveryEntered', ring: { nodeId: 1, seq: 20 }, window: 0 })
    assert.match(formingSentence(fixture.journal.forming(fixture.now)!), /lack messages of the last ring/)
    fixture.formed([], [])
    assert.equal(fixture.journal.forming(fixture.now), undefined)
  })
})

describe('the diagnostic record of a membership change', () => {
  it('lists the protocol steps, the faulty links, and the senders that were rejected meanwhile', () => {
    const fixture = new Fixture()
    fixture.refusals = [
      { cause: 'key', from: '10.0.0.9', count: 7, last: 1_700_000_000_000 + fixture.now + TOKEN_MS },
      { cause: 'key', from: '10.0.0.8', count: 1, last: 1 },
    ]
    const lines = membershipEvidence(fixture.lose({ connected: false, down: 'no-answer', loss: 300 }))
    const text = lines.join('\n')
    assert.match(text, /\+10 ms the token did not come back \(1000 ms\)/)
    assert.match(text, /\+1210 ms no answer from node 3/)
    assert.match(text, /link 0 to node 3 was down \(no-answer\), sent no pings, answered no pings, lost 30 % of pings/)
    assert.match(text, /rejected 7 packets with another key, .* from 10\.0\.0\.9/)
    assert.doesNotMatch(text, /10\.0\.0\.8|link 0 to node 2/)
  })

  it('is shortened in a large cluster to the facts that explain the lost nodes', () => {
    const fixture = new Fixture()
    const last = 1_700_000_000_000 + fixture.now + TOKEN_MS + 1200
    const strangers = Array.from({ length: 300 }, (_, i) => ({ from: `10.0.1.${i}`, nodeId: 9 }))
    fixture.refusals = [{ from: '10.0.0.9', nodeId: 3 }, ...strangers].map(who => ({
      cause: 'address',
      ...who,
      count: 9,
      last,
    }))
    const record = fixture.lose({ connected: false, down: 'no-answer' })
    const shorter = shortenedRecord(record)
    assert.deepEqual(shorter.refusals, record.refusals.slice(0, 1))
    assert.equal(membershipSentence(shorter), membershipSentence(record))
  })

  it('is kept only for the most recent changes', () => {
    const fixture = new Fixture()
    for (let i = 0; i < 3 * RECORDS_MAX; i++) fixture.formed([], [])
    assert.equal(fixture.journal.records.length, RECORDS_MAX)
    assert.equal(fixture.journal.records[0]?.number, 3 * RECORDS_MAX + 1)
  })
})

describe('a failed node that is removed from the ring before any timeout expires', () => {
  const lose = (evidence: 'refused' | 'silent') => {
    const fixture = new Fixture()
    fixture.links = []
    fixture.after(200, { kind: 'failedByEvidence', nodeIds: [3], evidence, by: 2 })
    return fixture.formed([], [3])
  }

  it('is reported as exited, even if it restarted before the ring changed', () => {
    const fixture = new Fixture()
    fixture.after(100, { kind: 'deathNoticeAccepted', nodeId: 3, isDeferred: true })
    fixture.after(900, { kind: 'failedByEvidence', nodeIds: [3], evidence: 'exited', by: 2 })
    const record = fixture.formed([3], [3])
    assert.equal(departureOf(record, 3), 'ended')
    assert.deepEqual(
      membershipEvidence(record).filter(line => /notice/.test(line)),
      ['+0 ms a death notice came from the host of node 3'],
    )
  })

  it('has the evidence for its removal listed in the record of the membership change', () => {
    assert.match(membershipSentence(lose('refused')), /^node 3 stopped without leaving the ring/)
    assert.ok(
      membershipEvidence(lose('refused')).includes(
        '+0 ms packets are refused by the host of node 3 (according to node 2)',
      ),
    )
    assert.equal(departureOf(lose('silent'), 3), 'silent')
    assert.match(membershipEvidence(lose('silent')).join('\n'), /no answer for a second from the host of node 3/)
  })
})

describe('a join from another process of a member', () => {
  const sentence = (joined: number[], left: number[]) => {
    const fixture = new Fixture()
    fixture.after(10, { kind: 'gatherEntered', reason: 'joinInOperational' }, { kind: 'memberRestarted', nodeId: 3 })
    return membershipSentence(fixture.formed(joined, left))
  }

  it('is reported as a restart if the member returns from another ring', () => {
    assert.equal(sentence([3], [3]), 'node 3 restarted without leaving the ring; node 3 is back in the ring')
  })

  it('is worded as a guess if the member is absent from the next ring', () => {
    assert.match(sentence([], [3]), /^node 3 restarted without leaving the ring, or packets .* arrived late$/)
  })

  it('is no restart if the member comes from the same ring as this node', () => {
    assert.equal(sentence([], []), 'the ring was formed again with the same members: a node requested a new ring')
  })
})

describe('the diagnosis of a node that was lost in a partial network partition', () => {
  const sentence = (...ways: (readonly [number, number])[]) => {
    const fixture = new Fixture()
    fixture.links = []
    fixture.after(2000, { kind: 'heldForFailed', nodeIds: [3], by: 3, because: 'holdsMe' })
    fixture.after(10, { kind: 'waysBroken', ways: ways.map(([from, to]) => ({ from, to })) })
    return membershipSentence(fixture.formed([], [3]))
  }

  it('names the pair of nodes that cannot communicate, or the direction that is broken', () => {
    const lost = 'node 3 was lost in a network partition; '
    const doubt = ', or one of them was paused, not running, or in another ring'
    assert.equal(sentence([3, 2], [2, 3]), `${lost}nodes 2 and 3 do not reach each other${doubt}`)
    assert.equal(sentence([2, 3]), `${lost}packets of node 2 do not reach node 3${doubt}`)
  })

  it('lists a few disconnected pairs, and counts the rest', () => {
    assert.match(
      sentence([2, 3], [4, 3], [5, 3], [6, 3], [7, 3]),
      /node 5 do not reach node 3; 2 more pairs of nodes are disconnected, or one/,
    )
  })
})
