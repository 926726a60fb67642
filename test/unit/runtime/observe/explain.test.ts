import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { explainAbsence, type JoiningFacts } from '../../../../src/runtime/observe/explain-joining.js'
import { explainLinks, type MemberLinks } from '../../../../src/runtime/observe/explain-links.js'
import {
  explainQuorum,
  type QuorumFacts,
  quorumData,
  type VoteFacts,
} from '../../../../src/runtime/observe/explain-quorum.js'
import { explainTimers, type TimerFacts, timerData } from '../../../../src/runtime/observe/explain-timers.js'

const node = (nodeId: number, present: boolean, votes = 1) => ({ nodeId, name: `n${nodeId}`, present, votes })

const NO_FEATURES = {
  twoNode: false,
  waitForAll: false,
  lastManStanding: false,
  autoTieBreaker: false,
  allowDownscale: false,
}

const DEVICE = { name: '', usable: true, registered: false, alive: false, castsVote: false, votes: 1 }

function quorum(total: number, more: Partial<VoteFacts> = {}): QuorumFacts {
  const votes = { expected: 5, total, needed: 3, features: NO_FEATURES, waiting: false, deciding: [], ...more }
  return {
    provider: 'corosync_votequorum',
    quorate: total >= 3,
    votes,
    nodes: [1, 2, 3, 4, 5].map(nodeId => node(nodeId, nodeId <= total)),
  }
}

describe('the diagnostic report on quorum', () => {
  it('states the vote counts, and how many votes may be lost', () => {
    const { summary, details } = explainQuorum(quorum(4))
    assert.equal(summary, 'This partition is quorate: 4 of 5 expected votes are here, 3 are needed.')
    assert.ok(details.includes('1 more vote may be lost without losing quorum'))
  })

  it('names the nodes to start when quorum is missing', () => {
    const { summary, details } = explainQuorum(quorum(2))
    assert.match(summary, /^This partition is not quorate/)
    assert.ok(details.includes('start or reconnect node 3 (n3), node 4 (n4), node 5 (n5)'))
  })

  it('does not blame other nodes when this node is excluded from the ring', () => {
    const { details } = explainQuorum({ ...quorum(1), keptOutAdvice: 'this node is kept out' })
    assert.deepEqual(
      details.filter(line => /kept out|reconnect/.test(line)),
      ['this node is kept out'],
    )
  })

  it('advises against lowering expected votes while absent nodes may be alive', () => {
    const facts = quorum(2)
    const advice = (alive: boolean) =>
      explainQuorum({ ...facts, nodes: facts.nodes.map(each => ({ ...each, alive: alive && each.nodeId === 4 })) })
        .details.filter(line => /expected votes/.test(line))
        .join()
    assert.match(advice(true), /^do not lower the expected votes: node 4 \(n4\) or its host answers/)
    assert.match(advice(false), /^only if the absent nodes are off.* corosync-quorumtool -e 2/)
  })

  it('states when wait_for_all blocks quorum', () => {
    const facts = quorum(4, { features: { ...NO_FEATURES, waitForAll: true }, waiting: true })
    const { summary, details } = explainQuorum({ ...facts, quorate: false })
    assert.match(summary, /4 of 5 expected votes are here, and wait_for_all needs all of them\.$/)
    assert.deepEqual(details.slice(0, 3), [
      '1 more vote is needed',
      'wait_for_all: fewer are enough if one of the nodes is already quorate',
      'start or reconnect node 5 (n5)',
    ])
  })

  it('names a quorum device that does not vote, whether its vote is needed or not', () => {
    const device = { ...DEVICE, name: 'arbiter', registered: true }
    for (const total of [2, 4]) {
      const { details } = explainQuorum(quorum(total, { device }))
      assert.ok(details.includes('the quorum device arbiter (1 votes) does not answer'))
    }
  })

  it('states that the quorum device is disconnected, and that corosync-qdevice can supply its votes', () => {
    const lines = (votes: number) => explainQuorum(quorum(2, { device: { ...DEVICE, votes } })).details.join('\n')
    assert.match(
      lines(1),
      /1 expected vote belongs to the quorum device, .* not connected to this node: .*corosync-qdevice can/,
    )
    assert.match(lines(2), /2 expected votes belong to the quorum device, .* can supply them/)
    const off = explainQuorum(quorum(2, { device: { ...DEVICE, usable: false } })).details.join('\n')
    assert.match(off, /the quorum device is disabled/)
    assert.doesNotMatch(off, /corosync-qdevice/)
  })

  it('is also available as structured data', () => {
    const { provider, quorate, expected, total, needed, features, nodes, device } = quorumData(
      quorum(4, { device: DEVICE }),
    ) as QuorumFacts & VoteFacts
    assert.deepEqual([provider, quorate, expected, total, needed], ['corosync_votequorum', true, 5, 4, 3])
    assert.deepEqual([features, device], [NO_FEATURES, DEVICE])
    assert.deepEqual(nodes[4], { nodeId: 5, name: 'n5', present: false, votes: 1 })
  })

  it('states when no quorum provider is configured', () => {
    assert.match(explainQuorum({ provider: '', quorate: true, nodes: [] }).summary, /no quorum provider/)
  })
})

describe('the diagnostic report on quorum with auto_tie_breaker', () => {
  const part = (
    here: readonly number[],
    { quorate, expected = 4, ...more }: Partial<VoteFacts> & { readonly quorate: boolean },
  ) => {
    const features = { ...NO_FEATURES, autoTieBreaker: true }
    const needed = Math.floor(expected / 2) + 1
    const votes = { expected, total: here.length, needed, features, waiting: false, deciding: [1], ...more }
    const nodes = Array.from({ length: expected }, (_, i) => node(i + 1, here.includes(i + 1)))
    const { summary, details } = explainQuorum({ provider: 'corosync_votequorum', quorate, votes, nodes })
    return [summary, ...details].join('\n')
  }

  it('states that half of the votes suffice together with the tie-breaker node', () => {
    const whole = part([1, 2, 3, 4], { quorate: true })
    assert.match(whole, /^1 more vote may be lost in any case$/m)
    assert.match(
      whole,
      /half of the expected votes \(2\) is enough with node 1 \(n1\), unless 3 or more nodes leave at once/,
    )
    const pair = part([1, 2], { quorate: true, expected: 2 })
    assert.match(pair, /^no vote may be lost, unless this partition keeps the tie-breaker$/m)
  })

  it('attributes quorum to the tie-breaker node when exactly half of the votes are present', () => {
    const half = part([1, 2], { quorate: true })
    assert.match(
      half,
      /^This partition is quorate: 2 of 4 .* here, and this partition has the tie-breaker: node 1 \(n1\)\.$/m,
    )
    assert.match(half, /^no vote may be lost: losing one more ends quorum$/m)
    assert.doesNotMatch(half, /are needed/)
  })

  it('names the tie-breaker node as missing in the half of a split cluster that lacks it', () => {
    const half = part([3, 4], { quorate: false })
    assert.match(half, /half of the expected votes \(2\) is here, but enough only with node 1 \(n1\)$/m)
    const listed = part([3, 4], { quorate: false, deciding: [2, 3] })
    assert.match(listed, /is here, but enough only with node 2 \(n2\)$/m)
  })

  it('states in a minority partition that half of the votes would suffice with the tie-breaker node', () => {
    assert.match(part([4], { quorate: false }), /half of the expected votes \(2\) is enough with node 1 \(n1\)$/m)
    assert.match(part([4], { quorate: false, deciding: [] }), /has no effect until this node has been in a majority/)
  })

  it('states that quorum was lost because too many nodes left at once', () => {
    const alone = part([1], { quorate: false, expected: 3 })
    assert.match(alone, /\(1\) is here with node 1 \(n1\), but too many nodes left at once/)
  })

  it('omits the tie-breaker while wait_for_all requires all votes', () => {
    assert.doesNotMatch(part([3, 4], { quorate: false, waiting: true }), /auto_tie_breaker/)
  })

  it('omits the tie-breaker when only one vote is expected', () => {
    assert.doesNotMatch(part([1], { quorate: true, expected: 1 }), /tie.breaker/)
  })
})

describe('the diagnostic report on Totem timers', () => {
  const facts: TimerFacts = {
    effective: { token: 3650, consensus: 4380, join: 50 },
    given: { join: 50 },
    file: { join: 50 },
    nodes: 3,
    rotationMs: 1,
    latencyMs: 0.2,
    standstillMs: 0,
  }

  it('lists the failures that are detected without waiting for a timeout', () => {
    const refusing = explainTimers({
      ...facts,
      removesEarly: { deadDaemons: true, silentHosts: false, refusingHosts: true },
    })
    assert.match(refusing.details.join('\n'), /firewall rejects packets is removed .* may keep its quorum for 8030 ms/)
    const lines = (deadDaemons: boolean, silentHosts: boolean) =>
      explainTimers({ ...facts, removesEarly: { deadDaemons, silentHosts } }).details.join('\n')
    assert.match(lines(true, false), /a dead daemon does not wait/)
    assert.match(lines(false, true), /may still report quorum for 8030 ms/)
    assert.doesNotMatch(lines(false, false), /totem\.remove_/)
  })

  it('states where each timer value comes from, and how soon a dead node is detected', () => {
    const { summary, details } = explainTimers(facts)
    assert.equal(summary, 'A dead node is detected after 3650 ms, and the others continue after 8030 ms.')
    assert.match(details.join('\n'), /join +50 ms +set in the file/)
    assert.ok(details.includes('advice: none, the timers fit the measurements'))
  })

  it('distinguishes values set at run time from values in the configuration file', () => {
    const origin = (given: number | undefined, file: TimerFacts['file'], token = (given ?? 3000) + 650) =>
      explainTimers({
        ...facts,
        effective: { token },
        given: given === undefined ? {} : { token: given },
        file,
      }).details[0]?.replace(/^token +\d+ ms +/, '')
    assert.equal(origin(1000, { token: 1000 }), '1000 set in the file, plus token_coefficient for 3 nodes')
    const lost = 'lost at the next reload or restart'
    assert.equal(
      origin(2000, { token: 1000 }),
      `2000 set at run time, plus token_coefficient for 3 nodes; ${lost} (the file had 1000)`,
    )
    assert.equal(origin(2000, {}), `2000 set at run time, plus token_coefficient for 3 nodes; ${lost}`)
    assert.match(origin(undefined, { token: 1000 }) ?? '', /^totem\.token \(3000\).*; lost .* \(the file had 1000\)$/)
    assert.equal(origin(2000, undefined), '2000 set, plus token_coefficient for 3 nodes')
    assert.match(origin(5, { token: 1000 }, 1650) ?? '', /^5 set at run time, but not in use: see the log; lost/)
  })

  it('uses the default timers of the configured wire protocol version', () => {
    const token = (wire: string | undefined) => explainTimers({ ...facts, given: {}, file: {}, wire }).details[0]
    assert.match(token(undefined) ?? '', /totem\.token \(3000\) \+ totem\.token_coefficient/)
    assert.match(token('2.4') ?? '', /totem\.token \(1000\) \+ totem\.token_coefficient/)
    assert.match(token('1.4') ?? '', / ms +default$/)
    const given = { token: 1000 }
    const old = explainTimers({ ...facts, effective: given, given, file: given, wire: '1.4' })
    assert.match(old.details[0] ?? '', / ms +set in the file$/)
  })

  it('is also available as structured data', () => {
    const { values, rotationMs } = JSON.parse(JSON.stringify(timerData({ ...facts, given: { join: 50, token: 3000 } })))
    assert.equal(rotationMs, 1)
    assert.deepEqual(values, [
      { name: 'token', effectiveMs: 3650, source: 'run time', configuredMs: 3000 },
      { name: 'consensus', effectiveMs: 4380, source: 'derived' },
      { name: 'join', effectiveMs: 50, source: 'file', configuredMs: 50, fileMs: 50 },
    ])
  })

  it('advises a longer token timeout if measured token rotations or process pauses require it', () => {
    assert.match(explainTimers({ ...facts, rotationMs: 400 }).details.join('\n'), /token: 8000/)
    assert.match(explainTimers({ ...facts, standstillMs: 3000 }).details.join('\n'), /paused for 3000 ms.* token: 6000/)
  })

  it('does not advise raising the token timeout to cover a host that was suspended for an hour', () => {
    const advice = explainTimers({ ...facts, standstillMs: 3_600_000 }).details.at(-1)
    assert.equal(advice, 'advice: this host was paused for 3600000 ms; find out why')
  })
})

describe('the diagnosis of a node that fails to join the ring', () => {
  const link = { link: 0, connected: false, mtu: 1446, pingsSent: 4, pongs: 0, pingsHeard: 0 }
  const facts: JoiningFacts = {
    nodeId: 3,
    name: '',
    addresses: ['10.0.0.3'],
    links: [link],
    refusals: [],
    transport: 'knet',
    hostAnswers: true,
  }
  const refused = (cause: JoiningFacts['refusals'][number]['cause']) => ({
    ...facts,
    refusals: [{ cause, from: '10.0.0.3', listedAs: 3, count: 9, last: 0 }],
  })
  const cases: readonly [string, JoiningFacts, RegExp][] = [
    ['reports an encryption key mismatch', refused('key'), /another key/],
    ['reports that the node has the same id as the local node', refused('own id'), /nodeid as this node/],
    ['reports a wire protocol mismatch', refused('version'), /another protocol.*totem\.wire/],
    [
      'reports a source address that is not in the nodelist',
      { ...facts, refusals: [{ cause: 'address', from: '10.0.0.9', nodeId: 3, count: 9, last: 0 }] },
      /an address that is not in the node list/,
    ],
    [
      'reports that the node uses the id of another node',
      { ...facts, refusals: [{ cause: 'address', from: '10.0.0.3', listedAs: 3, nodeId: 2, count: 9, last: 0 }] },
      /claims to be node 2/,
    ],
    [
      'reports missing encryption, even if some of its packets look encrypted',
      {
        ...facts,
        refusals: (['key', 'unsealed'] as const).map(cause => ({
          cause,
          from: '10.0.0.3',
          listedAs: 3,
          count: 9,
          last: 0,
        })),
      },
      /does not encrypt its packets/,
    ],
    [
      'reports that the node is missing from the local nodelist',
      refused('unknown node'),
      /is missing from the node list of this node/,
    ],
    [
      'reports an encryption key mismatch for a node that is listed by host name',
      { ...refused('key'), addresses: ['n3'] },
      /another key/,
    ],
    [
      'does not blame that node when another node uses its id',
      { ...facts, refusals: [{ cause: 'address', from: '10.0.0.2', listedAs: 2, nodeId: 3, count: 9, last: 0 }] },
      /its daemon is not running/,
    ],
    [
      'reports that the node has just started',
      { ...facts, links: [{ ...link, pingsHeard: 3, pongs: 1 }] },
      /has just started or stopped/,
    ],
    [
      'reports that the node has just stopped without leaving the ring',
      { ...facts, departure: 'ended', links: [{ ...link, connected: true, pingsSent: 2 }] },
      /stopped without leaving/,
    ],
    [
      'reports that the node receives no packets from the local node',
      { ...facts, links: [{ ...link, pingsHeard: 3 }] },
      /receives none from this node/,
    ],
    [
      'reports that the node answers pings but takes no part in forming the ring',
      { ...facts, links: [{ ...link, connected: true }] },
      /does not take part in forming the ring/,
    ],
    [
      'reports that another node has declared that node failed',
      { ...facts, links: [{ ...link, connected: true }], departure: 'refused', refusedBy: 2 },
      /declared failed by node 2/,
    ],
    [
      'reports that the node has left cleanly',
      { ...facts, departure: 'left' },
      /left cleanly, and has sent nothing since\.$/,
    ],
    [
      "reports that the node's host answers but its daemon is not running",
      facts,
      /its host answers: its daemon is not running/,
    ],
    ["reports that the node's host does not answer", { ...facts, hostAnswers: false }, /its host does not answer/],
  ]
  for (const [name, given, expected] of cases) {
    it(name, () => assert.match(explainAbsence(given).summary, expected))
  }
})

describe('the diagnostic report on links to ring members', () => {
  const nodes = (...states: readonly (readonly [connected: boolean, loss: number])[][]): MemberLinks[] =>
    states.map((links, i) => ({
      nodeId: i + 2,
      name: '',
      links: links.map(([connected, loss], link) => ({ link, connected, loss })),
    }))
  const [up, down] = [[true, 0] as const, [false, 1000] as const]

  it('is omitted while all links work', () => {
    assert.equal(explainLinks(nodes([up, up], [up, up])), undefined)
    assert.equal(explainLinks(nodes([], [])), undefined)
  })

  it('names links that are down, and blames the local interface if a link is down to all nodes', () => {
    const one = explainLinks(nodes([up, up], [up, down]))
    assert.deepEqual(one?.details, ['link 1 to node 3 is down'])
    const all = explainLinks(nodes([up, down], [up, down]))
    assert.match(all?.details.join() ?? '', /^link 1 is down to every node: check this host's interface/)
  })

  it('names links that lose packets', () => {
    const lossy = explainLinks(nodes([up, [true, 120]], [up, up]))
    assert.deepEqual(lossy, {
      summary: 'The network loses packets.',
      details: ['link 1 to node 2 loses 12 % of pings'],
    })
  })
})

describe('the count of sent pings in the diagnosis of an absent node', () => {
  it('includes a ping from before the measurement if its reply arrives during the measurement', () => {
    const links = [{ link: 0, connected: true, mtu: 0, pingsSent: 1, pongs: 2, pingsHeard: 1 }]
    const facts = { nodeId: 3, name: '', addresses: ['n3'], links, refusals: [], transport: 'knet', hostAnswers: true }
    assert.match(explainAbsence(facts).details[0]!, / 2 of 2 pings/)
  })
})
