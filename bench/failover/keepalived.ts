// keepalived for the failover benchmarks. The server already runs on all nodes, which is its best case.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ADDRESS, type RedisSite } from '../../test/support/failover/redis-site.js'
import type { StartManager } from './managers.js'

export const KEEPALIVED = '/usr/sbin/keepalived'

/** A standby takes over after 3.6 intervals without an advertisement, which matches the guide's `token: 700`. */
export const TUNED_TIMERS = 'version 3\nadvert_int 0.2\n'
const REDIS = ['redis-server', '--requirepass', 'change-me', '--save', '']

export const startKeepalived: StartManager = site => startKeepalivedWith(site, '', REDIS)
export const startTunedKeepalived: StartManager = site => startKeepalivedWith(site, TUNED_TIMERS, REDIS)

export async function startKeepalivedWith(
  site: RedisSite,
  timers: string,
  server: readonly string[],
): ReturnType<StartManager> {
  for (const node of site.nodes) {
    const host = site.host(node)
    const file = join(host.directory, 'keepalived.conf')
    const instance = `interface eth0\nvirtual_router_id 1\npriority ${110 - 5 * node}\nvirtual_ipaddress {\n${ADDRESS}/24\n}`
    writeFileSync(file, `vrrp_instance redis {\n${timers}${instance}\n}\n`)
    host.spawn(server[0]!, server.slice(1))
    host.daemon = host.spawn(KEEPALIVED, ['--dont-fork', '--vrrp', '--no-syslog', '--use-file', file])
    // Nodes that start together may both become the master.
    await site.serving()
  }
  return async () => {}
}
