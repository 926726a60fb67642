// The two sides of the failover benchmark: our availability manager on our daemon, and Pacemaker on the C daemon. Both
// get the hosts, the corosync.conf and the fence parameters of docs/how-to/floating-address.md, and the same commands
// to run and to monitor Redis.

import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ADDRESS, type RedisSite } from '../../test/support/failover/redis-site.js'
import { Pacemaker } from '../../test/support/testbed/pacemaker.js'

/** Starts a manager on all nodes. The resulting function waits until the manager is idle and can fail over. */
export type StartManager = (site: RedisSite) => Promise<() => Promise<void>>

const MONITOR_MS = 1000
const RUN = `/usr/bin/setpriv --reuid=redis --regid=redis --clear-groups /usr/bin/redis-server /etc/redis/cache.conf --save ""`
const MONITOR = `/usr/bin/redis-cli -h ${ADDRESS} ping`
export const ADDRESS_PARAMETERS: string = `ip=${ADDRESS} cidr_netmask=24`

/** Debian's `redis` agent sleeps and its `anything` agent starts login shells, which would count against Pacemaker. */
const REDIS_AGENT = `#!/bin/sh
replies() { ${MONITOR} >/dev/null 2>&1; }
case $1 in
start)
  setsid ${RUN} >/dev/null 2>&1 &
  echo $! >/run/redis.pid
  until replies; do sleep 0.01; done;;
stop)
  pid=$(cat /run/redis.pid 2>/dev/null) && kill $pid 2>/dev/null && while [ -e /proc/$pid ]; do sleep 0.01; done
  rm -f /run/redis.pid;;
monitor) replies || exit 7;;
meta-data) echo '<resource-agent name="redis"><version>1.0</version><parameters/><actions/></resource-agent>';;
*) exit 3;;
esac
`

export const startOurs: StartManager = async site => {
  const conf = `service = redis {
  nodes = n1 n2 n3
  component = address {
    ocf = heartbeat:IPaddr2 ${ADDRESS_PARAMETERS}
    monitor_interval = ${MONITOR_MS}
  }
  component = server {
    run = ${RUN}
    monitor = ${MONITOR}
    monitor_interval = ${MONITOR_MS}
  }
}
${site.fencing}`
  for (const node of site.nodes) writeFileSync(join(site.host(node).directory, 'etc/corosync/amf.conf'), conf)
  site.start()
  return () => site.whole()
}

/** Runs the guide's service as it is. */
export const startUnfenced: StartManager = async site => {
  site.start()
  return () => site.whole()
}

/** Runs the guide's service without the lines of one of its files that match. */
function startWithout(name: string, lines: RegExp): StartManager {
  return site => {
    for (const node of site.nodes) {
      const file = join(site.host(node).directory, 'etc/corosync', name)
      writeFileSync(file, readFileSync(file, 'utf8').replace(lines, ''))
    }
    return startUnfenced(site)
  }
}

export const startWithDefaultTimers: StartManager = startWithout('corosync.conf', /^ *token(_coefficient)?: .*\n/gm)

/** Release 0.5.0 lacks the key `fencing`. */
export const startUnfencedEarlier: StartManager = startWithout('amf.conf', /^ *fencing = .*\n/gm)

/** Converts `NAME=VALUE ...` to CIB nvpair elements. */
export function nvpairs(id: string, pairs: string): string {
  return pairs.replace(/([^ =]+)=(\S+)/g, `<nvpair id="${id}-$1" name="$1" value="$2"/>`)
}

/** The attributes of a primitive that uses one of Debian's resource agents. */
export function ocf(type: string): string {
  return `class="ocf" provider="heartbeat" type="${type}"`
}

/** A CIB resource. `operations` is the interval of its monitor in milliseconds, or its `op` elements. */
export function primitive(id: string, agent: string, parameters: string, operations: number | string): string {
  const elements =
    typeof operations === 'string' ? operations : `<op id="${id}-monitor" name="monitor" interval="${operations}ms"/>`
  return `<primitive id="${id}" ${agent}>
    <instance_attributes id="${id}-parameters">${nvpairs(id, parameters)}</instance_attributes>
    <operations>${elements}</operations>
  </primitive>`
}

/**
 * Pacemaker's configuration. Two options differ from the defaults, so that it starts sooner and does not throttle
 * itself on a busy machine.
 */
export function cibOf(site: RedisSite, group: string, constraints = ''): string {
  const fences = [...site.fencing.matchAll(/node = (\S+) {\s+fence = (\S+) (.*)/g)].map(([, node, agent, parameters]) =>
    primitive(`fence-${node}`, `class="stonith" type="${agent}"`, `${parameters} pcmk_host_list=${node}`, 60_000),
  )
  const options = nvpairs('options', 'stonith-enabled=true dc-deadtime=2s load-threshold=1000%')
  return `<cib crm_feature_set="3.0.0" validate-with="pacemaker-3.0" epoch="1" num_updates="0" admin_epoch="1">
  <configuration>
    <crm_config><cluster_property_set id="options">${options}</cluster_property_set></crm_config>
    <nodes/>
    <resources>
      ${group}
      ${fences.join('\n')}
    </resources>
    <constraints>${constraints}</constraints>
    <rsc_defaults>
      <meta_attributes id="defaults">${nvpairs('defaults', 'resource-stickiness=100')}</meta_attributes>
    </rsc_defaults>
  </configuration>
  <status/>
</cib>
`
}

/** Prepares the nodes for the C daemon and Pacemaker, and starts neither. */
export function preparePacemaker(site: RedisSite, cib: string): Pacemaker {
  const { nodes } = site
  for (const node of nodes) {
    // In a network namespace, libknet cannot enlarge its socket buffers.
    appendFileSync(
      join(site.host(node).directory, 'etc/corosync/corosync.conf'),
      'system {\nallow_knet_handle_fallback: yes\n}\n',
    )
  }
  return new Pacemaker({ nodes: [...nodes], living: [...nodes], host: node => site.host(node) }, cib)
}

export const startPacemaker: StartManager = async site => {
  const { nodes } = site
  const group = `<group id="redis">
    ${primitive('address', ocf('IPaddr2'), ADDRESS_PARAMETERS, MONITOR_MS)}
    ${primitive('server', ocf('redis'), '', MONITOR_MS)}
  </group>`
  const pacemaker = preparePacemaker(site, cibOf(site, group))
  for (const node of nodes) {
    const host = site.host(node)
    const agent = join(host.directory, 'redis-agent')
    writeFileSync(agent, REDIS_AGENT, { mode: 0o755 })
    await site.sh(node, `mount --bind ${agent} /usr/lib/ocf/resource.d/heartbeat/redis`)
    host.daemon = host.spawn('/usr/sbin/corosync', ['-f'])
  }
  for (const node of nodes) await pacemaker.start(node)
  await pacemaker.online(nodes)
  const idle = async (): Promise<void> => {
    await site.sh(1, 'crm_resource --wait')
    await pacemaker.merged(nodes)
  }
  await idle()
  // The best case for Pacemaker: the node that fails is not its coordinator, so that it needs no election.
  const { stdout } = await site.sh(1, 'crmadmin --dc_lookup --quiet 2>&1')
  if (stdout.trim() === `n${await site.serving()}`) {
    await site.sh(1, 'crm_resource -r redis --move; crm_resource --wait; crm_resource -r redis --clear')
  }
  return idle
}
