// Some tools exit before their request has taken effect on every node. The message counters of the daemons show when it
// has, so that the next step of a transcript neither reads an old value nor replaces a file that is being read.

import { readFileSync } from 'node:fs'
import { eventually, WAIT_MS } from '../processes/eventually.js'
import type { ServiceCluster } from '../testbed/service-cluster.js'

export const RELOAD_FLAG = 'config.totemconfig_reload_in_progress'
/** Commands, and the counters of the ring message that each sends. */
const COUNTERS: readonly (readonly [RegExp, string])[] = [
  [/^corosync-cfgtool -R/, 'runtime.services.cfg.3'],
  [/^corosync-quorumtool .*-[ev] /, 'runtime.services.votequorum.1'],
]

async function read(cluster: ServiceCluster, node: number, prefix: string): Promise<string> {
  return (await cluster.host(node).run('corosync-cmapctl', [prefix], WAIT_MS)).stdout
}

export async function membersOf(cluster: ServiceCluster, node: number): Promise<number[]> {
  const keys = await read(cluster, node, 'runtime.members.')
  return cluster.nodes.filter(id => keys.includes(`.${id}.status (str) = joined`))
}

/** Calls `run`, which runs `command` on `node`, and waits until all listed members have processed its message. */
export async function withEffects<Result>(
  cluster: ServiceCluster,
  { node, command }: { readonly node: number; readonly command: string },
  run: () => Promise<Result>,
): Promise<Result> {
  const counter = COUNTERS.find(([pattern]) => pattern.test(command))?.[1]
  if (counter === undefined) return run()
  const file = readFileSync(cluster.host(node).configFile, 'utf8')
  const members = (await membersOf(cluster, node)).filter(id => file.includes(`nodeid: ${id}\n`))
  const sent = (): Promise<string> => read(cluster, node, `${counter}.tx`)
  const received = (id: number): Promise<string> => read(cluster, id, `${counter}.rx`)
  const [sentBefore, ...receivedBefore] = await Promise.all([sent(), ...members.map(received)])
  const result = await run()
  if ((await sent()) === sentBefore) return result
  // The C daemon reads its file while it handles the message, and ours afterwards.
  const isDone = async (id: number, i: number): Promise<boolean> =>
    (await received(id)) !== receivedBefore[i] &&
    (cluster.kinds[id - 1] === 'c' || !(await read(cluster, id, RELOAD_FLAG)).includes('= 1'))
  await Promise.all(members.map((id, i) => eventually(`'${command}' to reach node ${id}`, () => isDone(id, i))))
  return result
}
