// cpgbench: measures a group's throughput in messages per second, for sizes up to the largest unfragmented message
// (spec: tools 10). Its output matches the C engine's test program.

import type { Cluster } from '../node/cluster/cluster.js'
import { connect } from '../node/startup/connect.js'
import { GroupLoad, roundLine, roundSeconds } from './load-rounds.js'
import { errorOf, statusOf, type Terminal } from './tool.js'

const GROUP = 'cpg_bm'
const FIRST_BYTES = 64
const GROWTH = 5
const BYTES_MAX = (1 << 20) - 100

export function cpgbench(args: readonly string[], terminal: Terminal): Promise<number> {
  return statusOf(run(args, terminal), terminal)
}

async function run(args: readonly string[], terminal: Terminal): Promise<number> {
  const what = `Sends as many messages as possible to the group ${GROUP}, of ${FIRST_BYTES} bytes and more, and counts those that arrive.`
  const seconds = roundSeconds('cpgbench', args, terminal, what)
  if (seconds === undefined) return 0
  let cluster: Cluster
  try {
    cluster = await connect()
  } catch (error) {
    terminal.out(`cpg_initialize failed with result ${errorOf(error).number}`)
    return 1
  }
  try {
    const load = new GroupLoad(cluster.nodeId)
    const group = await cluster.cpg.join(GROUP, {
      onEvent: event => {
        if (event.type === 'message') load.arrived(event)
      },
      onEnd: error => load.ended(error),
    })
    for (let bytes = FIRST_BYTES; bytes < BYTES_MAX; bytes *= GROWTH) {
      const round = await load.round(seconds, bytes, data => group.send(data))
      terminal.out(roundLine(round.received, 'messages received', bytes, round.seconds))
    }
    return 0
  } finally {
    await cluster.close()
  }
}
