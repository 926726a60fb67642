// Votes, membership-based quorum and administrative commands in rings of our daemon and real corosync 1.4 daemons.
import { appendFileSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import {
  createLegacyRing,
  type LegacyPeer,
  type LegacyRingMember,
  legacySkip,
} from '../support/testbed/legacy-peers.js'
import { converged } from '../support/testbed/peers.js'
import { type Testbed, until } from '../support/testbed/testbed.js'

const SETTLE_MS = 15_000

/** Rings of host 1 with 1.4, host 2 with ours. */
function ring(sections: string) {
  const made: { testbed?: Testbed; peers: (LegacyPeer | LegacyRingMember)[] } = { peers: [] }
  before(async () => {
    Object.assign(
      made,
      await createLegacyRing('1.4', ['legacy', 'ours'], { transport: 'udp', totem: '  secauth: off\n' }),
    )
    for (const host of made.testbed!.hosts) appendFileSync(host.configFile, sections)
    for (const peer of made.peers) peer.start()
    await converged(made.peers, [1, 2])
  })
  after(() => made.testbed?.down())
  return made
}

/** Waits until corosync-quorumtool of a host shows this line. */
async function shows(peer: LegacyPeer | LegacyRingMember, line: RegExp): Promise<void> {
  let seen = ''
  await until(
    `corosync-quorumtool to show ${line}`,
    SETTLE_MS,
    async () => {
      seen = (await peer.tool('corosync-quorumtool', ['-s'])).stdout
      return line.test(seen) ? true : undefined
    },
    () => seen,
  )
}

/** Runs a tool, retrying if it times out on a busy machine. */
async function order(peer: LegacyPeer | LegacyRingMember, tool: string, ...args: string[]): Promise<void> {
  await until(`${tool} ${args.join(' ')}`, SETTLE_MS, async () => {
    const { code } = await peer.tool(tool, args)
    return code === 0 ? true : undefined
  })
}

/** Whether the daemon has become primary since its last change of membership. */
function isPrimary(log: string): boolean {
  const change = Math.max(log.lastIndexOf('A processor joined or left'), log.lastIndexOf('A new membership'))
  return log.lastIndexOf('This processor is within the primary component.') > change
}

describe('a ring of corosync 1.4 and our daemon with votequorum', { skip: legacySkip('1.4') }, () => {
  const made = ring('quorum {\n  provider: corosync_votequorum\n  expected_votes: 3\n}\n')

  it('counts the votes of both daemons', async () => {
    for (const peer of made.peers) {
      await shows(peer, /^Total votes: +2$/m)
      await shows(peer, /^Quorate: +Yes$/m)
    }
  })

  it('propagates vote changes in both directions', async () => {
    const [theirs, ours] = made.peers
    await order(ours!, 'corosync-quorumtool', '-e', '2')
    await shows(theirs!, /^Expected votes: +2$/m)
    await order(theirs!, 'corosync-quorumtool', '-v', '2', '-n', '2')
    await shows(ours!, /^Total votes: +3$/m)
  })

  it('lets corosync-cfgtool -k on the 1.4 node kill our daemon', async () => {
    const [theirs, ours] = made.peers
    await theirs!.tool('corosync-cfgtool', ['-k', '2'])
    await until('our daemon to end', SETTLE_MS, () =>
      ours!.host.log().includes('Killed by node 1') ? true : undefined,
    )
    await converged([theirs!], [1])
  })
})

describe('dynamic linear voting between corosync 1.4 and our daemon, with `compatibility: none`,', {
  skip: legacySkip('1.4'),
}, () => {
  const made = ring('compatibility: none\nquorum {\n  provider: corosync_quorum_ykd\n}\n')

  it('makes the ring of both nodes the primary component', async () => {
    for (const { host } of made.peers) {
      await until('the ring to be primary', SETTLE_MS, () => isPrimary(host.log()) || undefined)
    }
  })
})
