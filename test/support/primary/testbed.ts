// The multicast file of the original manuals, with `vsftype: ykd`, on the hosts of a testbed.

import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { ServiceCluster } from '../testbed/service-cluster.js'
import { type Host, until } from '../testbed/testbed.js'

export const SERVICES_TOOL = fileURLToPath(new URL('../../../../bin/corosync-services', import.meta.url))
const READY_MS = 90_000

export function ykdFile(host: Host): string {
  const network = `interface {\nringnumber: 0\nbindnetaddr: ${host.address(0, 4)}\nmcastaddr: 239.192.1.1\nmcastport: 5405\n}`
  const totem = `totem {\nversion: 2\nsecauth: off\nvsftype: ykd\nnodeid: ${host.index}\n${network}\n}`
  const logging = `logging {\nto_stderr: no\nto_syslog: no\nto_logfile: yes\nlogfile: ${host.logFile}\ntimestamp: hires\n}`
  return `${totem}\nsystem {\nsched_rr: no\n}\n${logging}\n`
}

export function useYkdFile(cluster: ServiceCluster): void {
  for (const node of cluster.nodes) writeFileSync(cluster.host(node).configFile, ykdFile(cluster.host(node)))
}

/** Resolves when these nodes form a ring, and each has its vote. */
export async function allReady(cluster: ServiceCluster, nodes: readonly number[] = cluster.nodes): Promise<void> {
  await cluster.settled(nodes)
  for (const node of nodes) {
    let seen = ''
    const isReady = async (): Promise<true | undefined> => {
      const { code, stdout, stderr } = await cluster.host(node).run(process.execPath, [SERVICES_TOOL, '--ready'])
      seen = stdout + stderr
      return code === 0 || undefined
    }
    await until(`node ${node} to be ready`, READY_MS, isReady, () => seen)
  }
}
