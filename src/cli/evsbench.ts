// evsbench: reproduces the load and output of the corosync 1.x tool (spec: tools 10). The evs service was removed in
// 2.0, so the messages go to closed process groups.

import type { Cluster } from '../library/cluster.js'
import { connect } from '../library/connect.js'
import { GroupLoad, roundLine, roundSeconds } from './load-rounds.js'
import { errorOf, statusOf, type Terminal } from './tool.js'

const GROUPS = ['key1', 'key2', 'key3']
const ROUNDS = 50
const GROWTH = 1000

const WHAT = `Sends as many messages as possible, of 1, ${1 + GROWTH}, ${1 + 2 * GROWTH} bytes and so on, and prints how many the ring accepted.
corosync 3 has no evs service, so the messages go to the process groups ${GROUPS.join(', ')} in turn.`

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
    const load = await GroupLoad.join(cluster, GROUPS)
    terminal.out('Join result 1')
    let members: readonly number[] = []
    const changed = (now: readonly number[]) => {
      const nodes = (ids: readonly number[]) => ids.map(id => id.toString(16))
      const left = members.filter(id => !now.includes(id))
      const joined = now.filter(id => !members.includes(id))
      members = now
      const parts = [
        'New configuration',
        ...nodes(now),
        'Members Left:',
        ...nodes(left),
        'Members Joined:',
        ...nodes(joined),
      ]
      terminal.out(['CONFIGURATION CHANGE', '--------------------', ...parts].join('\n'))
    }
    changed(cluster.members)
    cluster.on('ring', event => changed(event.members))
    for (let n = 0; n < ROUNDS; n++) {
      const bytes = 1 + n * GROWTH
      const round = await load.round(seconds, bytes)
      terminal.out(roundLine(round.writes, 'Writes', bytes, round.seconds))
    }
    return 0
  } finally {
    await cluster.close()
  }
}
