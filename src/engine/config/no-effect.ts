// Finds keys in a valid file that have no effect, either always or in combination with the file's other settings. In:
// the settings and the results of validation. Out: a row in the `-t -v` table with the reason for each such key.

import { findStoredKey, isSecret } from './keys.js'
import type { MapValue } from './map.js'
import { STARTED_PROGRAMS } from './refusals.js'
import type { Settings } from './settings.js'
import { allowsPrimaryComponent } from './shared-state.js'
import type { ServiceDeclaration, Transport, WireName } from './types.js'

interface Choices {
  readonly wire: WireName
  readonly transport: Transport
  readonly usesKey: boolean
  readonly parksToken: boolean
  readonly services: readonly ServiceDeclaration[]
}

/** The first rule that applies to a key gives the reason. */
type Rule = readonly [keys: RegExp, applies: boolean, reason: string]

/** Keys that the daemon does not use, but that clients read from cmap. */
const FOR_OTHER_PROGRAMS = /^(nodelist\.node\.|logging\.logging_daemon\.|resources\.process\..+\.poll_period)/

/**
 * Adds a `-t -v` table row for each key that has no effect. `written` holds the values as they appear in the files,
 * before validation replaced any.
 */
export function noteKeysWithoutEffect(
  settings: Settings,
  written: ReadonlyMap<string, MapValue>,
  choices: Choices,
): void {
  const rules = [
    ...transportRules(settings, choices),
    ...styleRules(settings, choices),
    ...quorumRules(settings, choices),
  ]
  for (const [key, { value }] of written) {
    const schema = findStoredKey(key)
    if (schema === undefined) continue
    let noEffect = rules.find(([keys, applies]) => applies && keys.test(key))?.[2]
    if (!FOR_OTHER_PROGRAMS.test(key)) {
      if (schema.use === 'later') noEffect ??= 'not implemented'
      if (schema.use === 'silent' || schema.use === 'warn') noEffect ??= 'accepted for compatibility only'
    }
    if (noEffect === undefined) continue
    const row = { key, value: isSecret(key) ? '(not shown)' : String(value), origin: settings.origin(key), noEffect }
    const index = settings.effective.findIndex(noted => noted.key === key)
    if (index < 0) settings.effective.push(row)
    else settings.effective[index] = row
  }
}

function transportRules(settings: Settings, { wire, transport, usesKey, parksToken }: Choices): Rule[] {
  const isMulticast = transport === 'udp' || transport === 'iba'
  const listsNodes = !settings.legacy || !isMulticast
  const rrpMode = settings.text('totem.rrp_mode')
  return [
    [/^totem\.(link_mode|crypto_model|knet_|interface\.\d+\.knet_)/, transport !== 'knet', 'needs transport knet'],
    [/^totem\.interface\.\d+\.(mcastaddr|broadcast|ttl)$/, !isMulticast, 'needs transport udp'],
    [/^totem\.(secauth|crypto_|key|threads)/, transport === 'iba', 'transport iba has no security'],
    [/^(totem\.ip_dscp|system\.udp_offload)$/, transport === 'iba', 'transport iba uses no sockets'],
    [/^totem\.(token_parking|fast_path)$/, wire !== '3', 'needs totem.wire 3'],
    [/^totem\.fast_path$/, !parksToken, 'needs totem.token_parking'],
    [
      /^totem\.(name_lookup|ring_forwarding)$/,
      transport === 'udp' || wire !== '3',
      'needs totem.wire 3, and transport knet or udpu',
    ],
    [
      /^totem\.vsftype$/,
      settings.given('totem.vsftype') !== 'none' &&
        !allowsPrimaryComponent({ list: listsNodes ? 'members' : 'none', voters: 0, map: settings.map }),
      'needs a file without listed nodes or a provider',
    ],
    [/^totem\.block_unlisted_ips$/, isMulticast, 'needs transport knet or udpu'],
    [/^totem\.(rrp_|crypto_type$)/, wire === '3', 'needs totem.wire 1.4 or 2.4'],
    [/^(compatibility|totem\.crypto_accept)$/, wire !== '1.4', 'needs totem.wire 1.4'],
    [/^totem\.remove_(dead_daemons|silent_hosts|slow_nodes)$/, wire !== '3', 'needs totem.wire 3'],
    [/^totem\.rrp_(?!mode)/, rrpMode === 'none', 'totem.rrp_mode is none'],
    [/^totem\.rrp_token_expired_timeout$/, rrpMode !== 'active', 'needs rrp_mode active'],
    [/^totem\.rrp_problem_count_mcast_threshold$/, rrpMode !== 'passive', 'needs rrp_mode passive'],
    [/^totem\.(key|keyfile|crypto_model)$/, !usesKey, 'encryption is off'],
    [/^totem\.key$/, settings.origins.has('totem.keyfile'), 'totem.keyfile is used'],
    [
      /^totem\.knet_compression_(threshold|level)$/,
      settings.text('totem.knet_compression_model') === 'none',
      'needs totem.knet_compression_model',
    ],
    [
      /^totem\.max_network_delay$/,
      settings.number('totem.heartbeat_failures_allowed') === 0,
      'needs totem.heartbeat_failures_allowed',
    ],
  ]
}

/** Returns the rules that depend on whether the file has a nodelist. */
function styleRules(settings: Settings, { wire, transport, services }: Choices): Rule[] {
  const { legacy, origins, map } = settings
  const local = `nodelist.node.${map.getNumber('nodelist.local_node_pos', 'u32')}.`
  const listedRings = map.keys(local).flatMap(key => /\.ring(\d+)_addr$/.exec(key)?.[1] ?? [])
  const hasGeneratedIds = legacy
    ? !origins.has('totem.nodeid')
    : map.keys('nodelist.node.').some(key => key.endsWith('.nodeid') && !origins.has(key))
  return [
    [/^(totem\.nodeid|totem\.interface\.\d+\.member\.\d+|quorum\.votes)$/, !legacy, 'the nodelist is used'],
    [new RegExp(`^totem\\.interface\\.(${listedRings.join('|')})\\.bindnetaddr$`), !legacy, 'the nodelist is used'],
    [/^totem\.interface\.ringnumber$/, !legacy && wire === '3', 'corosync 3 uses linknumber'],
    [/^totem\.interface\.\d+\.member\./, transport !== 'udpu', 'needs transport udpu'],
    [/^totem\.clear_node_high_bit$/, !hasGeneratedIds, 'no node id is generated'],
    [/^totem\.name_lookup$/, legacy, 'needs a nodelist'],
    [/^service\./, !legacy, 'the file has a nodelist'],
    [/^service\./, !services.some(({ name }) => STARTED_PROGRAMS.has(name)), 'plug-ins are not loaded'],
    [/^logging\.logger_subsys\..+\.to_(stderr|syslog)$/, true, 'applies to the whole logging section only'],
  ]
}

function quorumRules(settings: Settings, { wire }: Choices): Rule[] {
  const isOff = (name: string) => settings.number(`quorum.${name}`) === 0
  return [
    [
      /^(quorum\.(?!provider|shared_state)|nodelist\.node\.\d+\.quorum_votes$)/,
      settings.given('quorum.provider') !== 'corosync_votequorum',
      'needs quorum.provider corosync_votequorum',
    ],
    [
      /^(quorum\.(last_man_|auto_tie_|allow_downscale|expected_votes_tracking|device\.)|nodelist\.node\.\d+\.quorum_votes$)/,
      wire === '1.4',
      'needs totem.wire 2.4 or 3',
    ],
    [/^quorum\.last_man_standing_window$/, isOff('last_man_standing'), 'needs quorum.last_man_standing'],
    [/^quorum\.auto_tie_breaker_node$/, isOff('auto_tie_breaker'), 'needs quorum.auto_tie_breaker'],
    [/^quorum\.device\./, !settings.given('quorum.device.model'), 'needs quorum.device.model'],
    [/^quorum\.cancel_wait_for_all$/, true, 'works through cmap only'],
  ]
}
