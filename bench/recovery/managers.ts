// The managers of the recovery benchmark behind one interface. All get the same corosync.conf, fence agent, order of
// nodes, monitor interval and timeouts. Their recovery policies keep the defaults, so Pacemaker has no failure-timeout.

import { ADDRESS, type RedisSite } from '../../test/support/failover/redis-site.js'
import { ADDRESS_PARAMETERS, cibOf, nvpairs, ocf, preparePacemaker, primitive } from '../failover/managers.js'
import type { Service } from './services.js'

/** Long enough for a restart by hand between two runs. */
export const MONITOR_MS = 3000
const MONITOR_TIMEOUT_MS = 5000
const START_TIMEOUT_MS = 10_000
/** The nginx resource agent sends SIGKILL only after 12 s. */
const STOP_TIMEOUT_MS = 15_000
const SHUTDOWN_MS = 90_000

export interface Manager {
  start(node: number): Promise<void>
  /** Stops the cluster software, as the shutdown of a host does. */
  stop(node: number): Promise<void>
  /** Resolves when all nodes have joined, and nothing is in progress. */
  idle(): Promise<void>
  /** The command that an operator would run on `node` to unblock the service, if there is one. */
  remedy(node: number): Promise<string | undefined>
  /** A script that turns maintenance mode on and off. */
  readonly maintenance: string
  /** A command that describes the state of the service. */
  readonly status: string
}

interface Unit {
  readonly name: string
  readonly presence: string
  readonly operational: string
}

export function availabilityManager(site: RedisSite, service: Service): Manager {
  site.writeModel(`service = app {
  nodes = n1 n2 n3
  component = address {
    address = ${ADDRESS}/24
  }
  component = server {
    user = ${service.user}
    start = ${service.start}
    stop = ${service.stop}
    monitor = ${service.monitor}
    monitor_interval = ${MONITOR_MS}
    monitor_timeout = ${MONITOR_TIMEOUT_MS}
    start_timeout = ${START_TIMEOUT_MS}
    stop_timeout = ${STOP_TIMEOUT_MS}
  }
}
${site.fencing}`)
  return {
    start: async node => site.startMissing(node),
    async stop(node) {
      await site.host(node).daemon!.stop('SIGTERM', SHUTDOWN_MS)
    },
    idle: () => site.whole(),
    async remedy(node) {
      const { stdout } = await site.sh(node, 'corosync-amf --json')
      const units: Unit[] = JSON.parse(stdout).applications[0].groups[0].units
      const unit =
        units.find(({ presence }) => presence === 'termination_failed') ??
        units.find(({ operational }) => operational === 'disabled')
      return unit && `corosync-amf repair ${unit.name} --timeout 10`
    },
    maintenance: 'corosync-amf maintenance on; sleep 2; corosync-amf maintenance off',
    status: 'corosync-amf explain app',
  }
}

export function pacemakerManager(site: RedisSite, { agent }: Service): Manager {
  const operations = `<op id="server-start" name="start" interval="0" timeout="${START_TIMEOUT_MS}ms"/>
    <op id="server-stop" name="stop" interval="0" timeout="${STOP_TIMEOUT_MS}ms"/>
    <op id="server-monitor" name="monitor" interval="${MONITOR_MS}ms" timeout="${MONITOR_TIMEOUT_MS}ms">
      <instance_attributes id="depth">${nvpairs('depth', `OCF_CHECK_LEVEL=${agent.checkLevel}`)}</instance_attributes>
    </op>`
  const group = `<group id="app">
    ${primitive('address', ocf('IPaddr2'), ADDRESS_PARAMETERS, MONITOR_MS)}
    ${primitive('server', ocf(agent.type), agent.parameters, operations)}
  </group>`
  const order = site.nodes.map(
    node => `<rsc_location id="on-n${node}" rsc="app" node="n${node}" score="${10 - node}"/>`,
  )
  const pacemaker = preparePacemaker(site, cibOf(site, group, order.join('')))
  const setMaintenance = (isOn: boolean): string => `crm_attribute -n maintenance-mode -v ${isOn}; crm_resource --wait`
  return {
    async start(node) {
      const host = site.host(node)
      await site.sh(node, 'mkdir -p /run/resource-agents; install -d -o hacluster -g haclient /run/crm')
      host.daemon = host.spawn('/usr/sbin/corosync', ['-f'])
      await pacemaker.start(node)
    },
    async stop(node) {
      await pacemaker.stop(node)
      await site.host(node).daemon!.stop('SIGTERM', SHUTDOWN_MS)
    },
    idle: () => pacemaker.merged(site.nodes),
    remedy: async () => 'timeout 10 crm_resource --cleanup',
    maintenance: `${setMaintenance(true)}; sleep 2; ${setMaintenance(false)}`,
    status: 'crm_mon -1 -r -f',
  }
}
