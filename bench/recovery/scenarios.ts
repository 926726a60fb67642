// The faults of the recovery benchmark. A scenario starts the cluster, injects its faults, and resolves after the last
// one with the time from which the client's outage counts. It does not know which manager runs.

import assert from 'node:assert/strict'
import { pause, until } from '../../test/support/testbed/testbed.js'
import { BOOT_MS, type Cluster, SETUP_MS } from './cluster.js'
import { MONITOR_MS } from './managers.js'
import { DATA } from './services.js'

type Scenario = (cluster: Cluster) => Promise<number>

const DISK_DELAY_MS = 15_000
/** The time between an operator's work and the next fault, in which the monitor runs twice. */
const LATER_MS = 2.5 * MONITOR_MS

/** Injects the faults into a healthy cluster, midway between two monitor runs, so that single trials are comparable. */
function whileServing(inject: (cluster: Cluster, active: number) => Promise<void>): Scenario {
  return async cluster => {
    await cluster.start()
    await until('the first reply', SETUP_MS, () => cluster.repliesMs[0])
    await cluster.manager.idle()
    const active = cluster.route.at(-1)!
    await cluster.afterMonitor(active)
    await pause(MONITOR_MS / 2)
    assert.deepEqual(cluster.site.power.fenced, [], 'a node was reset before the fault')
    const beganMs = Date.now()
    await inject(cluster, active)
    return beganMs
  }
}

async function addTypo({ site, service }: Cluster, node: number): Promise<void> {
  await site.sh(node, `echo 'maxmemroy 1' >>${service.configFile}`)
}

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  crash: whileServing((cluster, active) => cluster.signal(active, 'KILL')),

  hang: whileServing((cluster, active) => cluster.signal(active, 'STOP')),

  /** The first standby cannot start the server, and the active host fails permanently. */
  typo: whileServing(async (cluster, active) => {
    const standby = cluster.site.nodes.find(node => node !== active)!
    await addTypo(cluster, standby)
    cluster.dead.add(active)
    await cluster.site.power.off(active)
    await until('a start on the node with the typo', SETUP_MS, () => cluster.route.includes(standby) || undefined)
  }),

  /** The cluster starts before any node has the data directory. The outage includes the delay of the disk. */
  'late-disk': async cluster => {
    await cluster.onAll(`mv ${DATA} ${DATA}.absent`)
    await cluster.start()
    await until('the first attempt to start', SETUP_MS, () => cluster.route[0])
    const beganMs = Date.now()
    await pause(DISK_DELAY_MS)
    assert.equal(cluster.repliesMs.length, 0, 'the server has started without its data')
    await cluster.onAll(`mv -T ${DATA}.absent ${DATA}`)
    return beganMs
  },

  /** The monitor misses a restart by hand. The new server later stops serving, but does not exit. */
  'hand-restart': whileServing(async (cluster, active) => {
    const { start, stop, overload } = cluster.service
    await cluster.afterMonitor(active)
    const beganMs = Date.now()
    await cluster.asUser(active, stop)
    await until('the server to exit', MONITOR_MS, () => cluster.processes(active).length === 0 || undefined)
    await cluster.asUser(active, `setsid ${start} >/dev/null 2>&1`)
    assert.ok(Date.now() - beganMs < 0.75 * MONITOR_MS, 'the restart did not fit between two runs of the monitor')
    await pause(LATER_MS)
    await (overload === undefined ? cluster.signal(active, 'STOP') : cluster.site.sh(active, overload))
  }),

  /** After maintenance mode, the server crashes and cannot restart on its host. */
  maintenance: whileServing(async (cluster, active) => {
    await cluster.site.sh(active, cluster.manager.maintenance)
    await pause(LATER_MS)
    await addTypo(cluster, active)
    await cluster.signal(active, 'KILL')
  }),

  /** An orderly reboot, without any administrative command. It includes the return of the node. */
  reboot: whileServing(async ({ manager, site }, active) => {
    await manager.stop(active)
    await site.power.off(active)
    await site.power.on(active)
    await pause(BOOT_MS + LATER_MS)
    await manager.idle()
  }),

  /** The fence agent powers the host on again. */
  'power-loss': whileServing(({ site }, active) => site.power.off(active)),
}
