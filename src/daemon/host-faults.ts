// The faults of this host that only its daemon can see, for `corosync-explain health`. In: the configuration in use,
// what a start would load now, and the state of the daemon's programs. Out: faults with their remedies.

import { readdir, readFile, readlink } from 'node:fs/promises'
import { isLoopbackAddress } from '../engine/config/ip.js'
import { STARTED_PROGRAMS } from '../engine/config/refusals.js'
import type { Configuration } from '../engine/config/types.js'
import type { HostFault } from '../runtime/observe/member-report.js'

type Members = Pick<Configuration, 'members'>

/** Debian and cloud-init give the host's own name a loopback address. */
export function loopbackFault({ nodeId, members }: Members & Pick<Configuration, 'nodeId'>): HostFault | undefined {
  const own = members.find(member => member.nodeId === nodeId)?.addresses ?? []
  const isRemote = (address = ''): boolean => address !== '' && !isLoopbackAddress(address)
  const address = own.find(
    (each, link) => isLoopbackAddress(each) && members.some(({ addresses }) => isRemote(addresses[link])),
  )
  if (address === undefined) return undefined
  return {
    status: 'warning',
    kind: 'address',
    summary: `the nodelist gives this node the loopback address ${address}, which the other nodes cannot reach`,
    remedy: "list the host's real address for its name in /etc/hosts, or write it into the nodelist, and restart",
  }
}

/** Call it only if the text of the nodelist is unchanged, so that a name must be the cause. */
export function movedNameFaults(inUse: Members, now: Members): readonly HostFault[] {
  return now.members.flatMap(({ nodeId, addresses }) => {
    const before = inUse.members.find(member => member.nodeId === nodeId)?.addresses ?? []
    return addresses.flatMap((address, link): HostFault[] => {
      if (!before[link] || before[link] === address) return []
      const change = address === '' ? 'no longer resolves' : `now resolves to ${address}`
      const summary = `the name of node ${nodeId} ${change}, but the ring uses ${before[link]}`
      const remedy = `if ${before[link]} is right, correct /etc/hosts or DNS before any restart; otherwise restart that daemon`
      return [{ status: 'warning', kind: 'address', summary, remedy }]
    })
  })
}

export function modelFileFaults({ availability }: Pick<Configuration, 'availability'>): readonly HostFault[] {
  if (availability === undefined || availability.problems.length === 0) return []
  const summary = `${availability.file} cannot be used, so no service can be loaded from it`
  return [{ status: 'warning', kind: 'failover', summary, remedy: 'run corosync -t there' }]
}

/** It looks for the process, because systemd or an operator may have started another one. */
export async function deadProgramFaults({ services }: Pick<Configuration, 'services'>): Promise<readonly HostFault[]> {
  const programs = services.flatMap(({ name, version }) => (version === 0 && STARTED_PROGRAMS.get(name)) || [])
  const running = programs.length === 0 ? [] : await runningPrograms().catch(() => programs)
  return programs
    .filter(program => !running.includes(program))
    .map(program => ({
      status: 'critical',
      kind: 'program',
      summary: `${program} is not running, although a service section starts it`,
      remedy: "read the daemon's log there, and start it again",
    }))
}

/** The names of the processes in this network namespace, which are those that can use this daemon. */
async function runningPrograms(): Promise<readonly string[]> {
  const own = await readlink('/proc/self/ns/net')
  const wanted = [...STARTED_PROGRAMS.values()]
  const names: string[] = []
  for (const pid of (await readdir('/proc')).filter(name => /^\d+$/.test(name))) {
    const name = (await readFile(`/proc/${pid}/comm`, 'utf8').catch(() => '')).trimEnd()
    if (wanted.includes(name) && (await readlink(`/proc/${pid}/ns/net`).catch(() => own)) === own) names.push(name)
  }
  return names
}
