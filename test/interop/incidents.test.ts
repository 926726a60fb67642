// Incidents, staged on one ring of our daemons, and what corosync-explain says about each on every node that can know
// it: the right cause, and the right node.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { cryptoLines, quickLinks, writeKey } from '../support/testbed/knet-ring.js'
import { SERVICE_TIMERS, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, until } from '../support/testbed/testbed.js'

const EXPLAIN = fileURLToPath(new URL('../../../bin/corosync-explain', import.meta.url))
const SEEN_MS = 60_000
/** A token that is repeated four times survives a third of all packets lost for half a minute. */
const FEW_REPETITIONS = '  token_retransmits_before_loss_const: 2\n'

interface Explained {
  readonly membership: readonly { readonly summary: string; readonly time: number }[]
  readonly absent?: readonly { readonly summary: string }[]
}

describe('the diagnosis printed by `corosync-explain membership`', { skip: interopSkip() }, () => {
  let cluster: ServiceCluster
  /** Records from before this time belong to an earlier incident. */
  let stagedAt = 0

  const configure = (keyOf: (node: number) => number) =>
    cluster.testbed.configure({
      transport: 'knet',
      totem: node => {
        const key = writeKey(join(cluster.host(node).directory, 'authkey'), keyOf(node))
        return SERVICE_TIMERS + FEW_REPETITIONS + cryptoLines('aes256/sha256', key) + quickLinks(1)
      },
    })

  before(async () => {
    cluster = await ServiceCluster.create(['ours', 'ours', 'ours'])
    configure(() => 1)
    for (const node of cluster.nodes) cluster.start(node)
    await cluster.settled()
  })
  // Whatever an incident has left behind, the next one begins with a sound network.
  afterEach(() => cluster.heal())
  after(() => cluster?.down())

  /** Everything that this node says about the time since the incident was staged. */
  const explained = async (node: number): Promise<string[]> => {
    const { stdout } = await cluster.host(node).run(process.execPath, [EXPLAIN, 'membership', '--json', '-n', '16'])
    // Requests block while a ring is forming; the caller retries.
    if (stdout === '') return []
    const { membership, absent = [] } = JSON.parse(stdout) as Explained
    return [...membership.filter(({ time }) => time >= stagedAt), ...absent].map(({ summary }) => summary)
  }

  const says = async (node: number, wanted: RegExp): Promise<readonly string[]> => {
    let seen: readonly string[] = []
    return until(
      `node ${node} to say ${wanted}`,
      SEEN_MS,
      async () => {
        seen = await explained(node)
        return seen.some(sentence => wanted.test(sentence)) ? seen : undefined
      },
      () => seen.join(' | '),
      300,
    )
  }

  it('names a frozen daemon, and that daemon reports its own pause after it resumes', async () => {
    stagedAt = Date.now()
    cluster.daemon(3).signal('SIGSTOP')
    for (const node of [1, 2]) await says(node, /^node 3 stopped sending, but its host answers: its daemon is frozen/)
    cluster.daemon(3).signal('SIGCONT')
    await says(3, /^this node was paused for [\d.]+ s and lost nodes 1, 2/)
    await cluster.settled()
  })

  it('names a network path that is broken in one direction', async () => {
    stagedAt = Date.now()
    cluster.testbed.oneWayCut(1, 2)
    await says(1, /^node 2 still sends, but receives nothing from this node: the network is cut in that direction/)
    // A link of knet that fails one way is down both ways. Which of the two is lost depends on which notices first.
    const pair = /lost in a network partition; (nodes 1 and 2|packets of node [12] do not reach node [12])/
    for (const node of [2, 3]) await says(node, pair)
    cluster.heal()
    await cluster.settled()
  })

  it('names the host whose network loses packets', async () => {
    stagedAt = Date.now()
    cluster.host(3).loss(30)
    const heard = [
      ...(await says(1, /the network to node 3 loses \d+ %/)),
      ...(await says(2, /the network to node 3 loses \d+ %/)),
    ]
    assert.deepEqual(
      heard.filter(sentence => /loses/.test(sentence) && !/network to node 3 loses/.test(sentence)),
      [],
      'nobody else is blamed',
    )
    await says(3, /the network of this node loses \d+ %/)
    cluster.heal()
    await cluster.settled()
  })

  it('names a node whose encryption key was changed at run time', async () => {
    stagedAt = Date.now()
    configure(node => (node === 3 ? 2 : 1))
    await cluster.host(3).run('corosync-cfgtool', ['-R'])
    for (const node of [1, 2]) await says(node, /^node 3 uses another key/)
    await says(3, /^nodes 1, 2 use another key/)
  })

  it('names a node that started with a different encryption key', async () => {
    await cluster.stop(3)
    stagedAt = Date.now()
    configure(node => (node === 3 ? 2 : 1))
    cluster.start(3)
    for (const node of [1, 2]) await says(node, /^Node 3 \(n3\) uses another key/)
    const own = await says(3, /^Node 1 \(n1\) uses another key/)
    assert.match(own.join('\n'), /^Node 2 \(n2\) uses another key/m)
  })

  it('names a node that uses the id of another node', async () => {
    await cluster.stop(3)
    stagedAt = Date.now()
    configure(() => 1)
    const file = join(cluster.host(3).directory, 'corosync.conf')
    const other: Readonly<Record<string, string>> = { 2: '3', 3: '2' }
    writeFileSync(
      file,
      readFileSync(file, 'utf8').replace(/(?<=nodeid: )[23]/g, id => other[id] ?? id),
    )
    cluster.start(3)
    await says(1, /^Node 3 \(n3\) claims to be node 2: every node needs its own nodeid/)
    await says(2, /^Node 3 \(n3\) has the same nodeid as this node/)
    await says(3, /^Node 3 \(n2\) has the same nodeid as this node/)
  })
})
