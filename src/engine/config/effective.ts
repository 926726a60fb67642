// Produces the network and system rows of the `-t -v` table: this node, its links, the members, and the origin of each
// value. Timers and logging add their own rows.

import type { CryptoRequest } from './crypto.js'
import { findStoredKey, isSecret } from './keys.js'
import { type ConfiguredNetwork, linkKey } from './links.js'
import type { Settings } from './settings.js'
import type { KnetConfiguration, LegacyWireConfiguration, LinkConfiguration, ValueOrigin, WireName } from './types.js'

export function noteNetwork(settings: Settings, network: ConfiguredNetwork, wire: WireName, netMtu: number): void {
  const style: ValueOrigin = { kind: 'derived', from: 'interface sections without a nodelist' }
  settings.note('totem.wire', wire, settings.origins.has('totem.wire') || wire === '3' ? undefined : style)
  settings.note('totem.transport', network.transport)
  settings.note('totem.ip_version', network.ipVersion)
  const name = settings.given('totem.cluster_name')
  if (name !== undefined) settings.note('totem.cluster_name', name)
  settings.note('totem.config_version', String(settings.map.getBigInt('totem.config_version', 'u64') ?? 0n))

  const local = network.localNodePosition
  const idKey = local === undefined ? 'totem.nodeid' : `nodelist.node.${local}.nodeid`
  const generated: ValueOrigin = { kind: 'derived', from: `address ${network.links[0]?.localAddress}` }
  settings.note('own node id', network.nodeId, settings.origins.has(idKey) ? settings.origin(idKey) : generated)
  for (const link of network.links) {
    const { number, localAddress, mcastPort, mcastAddress, broadcast, ttl } = link
    const ownKey = local === undefined ? linkKey(number, 'bindnetaddr') : `nodelist.node.${local}.ring${number}_addr`
    settings.note(`link ${number} own address`, localAddress, settings.origin(ownKey))
    const portOrigin = settings.numberOrigin(linkKey(number, 'mcastport'), 'totem.interface.mcastport')
    settings.note(`link ${number} port`, mcastPort, portOrigin)
    if (mcastAddress === undefined) continue
    const groupKey = linkKey(number, broadcast ? 'broadcast' : 'mcastaddr')
    const hashed: ValueOrigin = { kind: 'derived', from: 'totem.cluster_name' }
    const groupOrigin = settings.origins.has(groupKey) ? settings.origin(groupKey) : hashed
    settings.note(`link ${number} group`, mcastAddress, groupOrigin)
    settings.note(`link ${number} ttl`, ttl, settings.origin(linkKey(number, 'ttl')))
  }
  network.members.forEach((member, i) => {
    const addresses = member.addresses.filter(address => address !== '')
    const value = [...addresses, member.name ?? ''].join(' ').trimEnd()
    settings.note(`member ${member.nodeId}`, value, settings.origin(network.memberKeys[i] ?? ''))
  })
  settings.note('totem.netmtu', `${netMtu} bytes`, settings.numberOrigin('totem.netmtu'))
  settings.note('totem.ip_dscp', settings.number('totem.ip_dscp'))
}

export function noteKnet(
  settings: Settings,
  knet: KnetConfiguration,
  links: readonly LinkConfiguration[],
  crypto: CryptoRequest | undefined,
  token: number,
): void {
  const security = crypto === undefined ? 'none' : `cipher ${crypto.cipher}, hash ${crypto.hash}`
  settings.note('security of packets', security, settings.origin(crypto?.because ?? 'totem.secauth'))
  settings.note('totem.link_mode', knet.linkMode)
  for (const { number, knet: link } of links) {
    const note = (name: string, value: number, unit = '', from = '') => {
      const own = settings.numberOrigin(linkKey(number, `knet_${name}`), `totem.interface.knet_${name}`)
      const origin: ValueOrigin = own.kind === 'default' && from !== '' ? { kind: 'derived', from } : own
      settings.note(`link ${number} ${name.replace('link_', '').replace('_', ' ')}`, `${value}${unit}`, origin)
    }
    note('link_priority', link.priority)
    note('ping_interval', link.pingIntervalMs, ' ms', `totem.token ${token} / (2 x knet_pong_count ${link.pongCount})`)
    note('ping_timeout', link.pingTimeoutMs, ' ms', `totem.token ${token} / knet_pong_count ${link.pongCount}`)
  }
  settings.note('totem.knet_mtu', knet.mtu === 0 ? 'measured' : `${knet.mtu} bytes`)
  settings.note('totem.knet_pmtud_interval', `${knet.pmtudIntervalMs / 1000} s`)
  settings.note('totem.knet_compression_model', knet.compression?.model ?? 'none')
}

/** Adds the rows that apply only to the 1.4 and 2.4 wire protocols. */
export function noteLegacyWire(settings: Settings, { security, rings, compatibility }: LegacyWireConfiguration): void {
  const hash = security?.wire === '2.4' ? `, hash ${security.hash}` : ''
  const shown = security === undefined ? 'none' : `cipher ${security.cipher}${hash}`
  settings.note('security of packets', shown, settings.origin('totem.secauth'))
  settings.note('totem.rrp_mode', rings.mode)
  const { parameters } = rings
  const note = (name: string, value: number, unit = '') =>
    settings.note(`totem.rrp_${name}`, `${value}${unit}`, settings.numberOrigin(`totem.rrp_${name}`))
  if (rings.mode === 'active') {
    note('token_expired_timeout', parameters.tokenExpiredTimeoutMs, ' ms')
    note('problem_count_timeout', parameters.problemCountTimeoutMs, ' ms')
  }
  if (rings.mode !== 'none') {
    note('problem_count_threshold', parameters.problemCountThreshold)
    note('autorecovery_check_timeout', parameters.autorecoveryCheckTimeoutMs, ' ms')
  }
  if (rings.mode === 'passive') note('problem_count_mcast_threshold', parameters.problemCountMcastThreshold)
  if (settings.generation === '1.4') settings.note('compatibility', compatibility)
}

export function noteSystem(
  settings: Settings,
  stateDir: string,
  environment: Readonly<Record<string, string | undefined>>,
): void {
  const variable = ['STATE_DIRECTORY', 'COROSYNC_RUN_DIR'].find(name => environment[name])
  const ambient: ValueOrigin = { kind: 'derived', from: `environment ${variable}` }
  const known = settings.origins.has('system.state_dir') || variable === undefined
  settings.note('system.state_dir', stateDir, known ? settings.origin('system.state_dir') : ambient)
  for (const name of ['sched_rr', 'priority', 'move_to_root_cgroup', 'udp_offload']) {
    settings.note(`system.${name}`, settings.text(`system.${name}`))
  }
  const prefix = environment.COROSYNC_IPC_PREFIX
  if (prefix && settings.given('system.ipc_prefix') === undefined) {
    settings.note('system.ipc_prefix', prefix, { kind: 'derived', from: 'environment COROSYNC_IPC_PREFIX' })
  }
  settings.note('system.status_listen', settings.given('system.status_listen') || '(nowhere)')
  settings.note('quorum.provider', settings.given('quorum.provider') ?? '(none, votes are not counted)')
}

/**
 * Keys that the table shows under other names: the node, its links, its members, encryption, log subsystems, votes.
 */
const TOLD =
  /^(totem\.(version|nodeid|secauth|crypto_cipher|crypto_hash)|nodelist\.node\.\d+\.(ring\d+_addr|nodeid|name)|totem\.interface\.\d+\.(bindnetaddr|mcastaddr|mcastport|broadcast|ttl|member\.\d+|knet_(link_priority|ping_interval|ping_timeout))|logging\.logger_subsys\..+|quorum\.((?!shared_state)[^.]+|device\.(votes|timeout|sync_timeout)))$/

/** Adds rows for the remaining keys of the file that have an effect. Votequorum adds its own rows. */
export function noteOthers(settings: Settings): void {
  const noted = new Set(settings.effective.map(({ key }) => key))
  for (const key of settings.map.keys()) {
    if (!settings.origins.has(key) || noted.has(key) || TOLD.test(key)) continue
    if (findStoredKey(key)?.use !== 'honour') continue
    settings.note(key, isSecret(key) ? '(not shown)' : String(settings.map.get(key)?.value))
  }
}
