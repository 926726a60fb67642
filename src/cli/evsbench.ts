// evsbench: measures the throughput of the EVS service, with the load and output of the corosync 1.x tool (spec: tools
// 10).

import type { Cluster } from '../node/cluster/cluster.js'
import { connect } from '../node/startup/connect.js'
import { GroupLoad, roundLine, roundSeconds } from './load-rounds.js'
import { errorOf, statusOf, type Terminal } from './tool.js'

const GROUPS = ['key1', 'key2', 'key3']
const ROUNDS = 50
const GROWTH = 1000

const WHAT = `Sends as many messages as possible, of 1, ${1 + GROWTH}, ${1 + 2 * GROWTH} bytes and so on, and prints how many the ring accepted.
Each message goes to the EVS groups ${GROUPS.join(', ')}.`

export function evsbench(args: readonly string[], terminal: Terminal): Promise<number> {
  return statusOf(run(args, terminal), terminal)
}

async function run(args: readonly string[], terminal: Terminal): Promise<number> {
  const seconds = roundSeconds('evsbench', args, terminal, WHAT)
  if (seconds === undefined) return 0
  let cluster: Cluster
  try {
    cluster = await connect()
  } catch (error) {
    terminal.out(`Init result ${errorOf(error).number}`)
    return 1
  }
  try {
    terminal.out('Init result 1')
    const { evs } = cluster
    await evs.join(GROUPS)
    terminal.out('Join result 1')
    const load = new GroupLoad(cluster.nodeId)
    receive(evs, load, terminal).catch(error => load.ended(error))
    for (let n = 0; n < ROUNDS; n++) {
      const bytes = 1 + n * GROWTH
      const round = await load.round(seconds, bytes, data => evs.multicast(data))
      terminal.out(roundLine(round.writes, 'Writes', bytes, round.seconds))
    }
    return 0
  } finally {
    await cluster.close()
  }
}

async function receive(evs: Cluster['evs'], load: GroupLoad, terminal: Terminal): Promise<void> {
  const list = (title: string, ids: readonly number[]): string => [title, ...ids.map(id => id.toString(16))].join('\n')
  let isFirst = true
  for await (const event of evs) {
    if (event.type === 'message') {
      load.arrived(event)
      continue
    }
    terminal.out(list('CONFIGURATION CHANGE\n--------------------\nNew configuration', event.members))
    terminal.out(list('Members Left:', event.left))
    terminal.out(list('Members Joined:', isFirst ? event.members : event.joined))
    isFirst = false
  }
}
