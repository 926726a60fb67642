// Checks the settings of transport iba (spec: iba 2), whose addresses are read like those of udp. In: the settings and
// the links. Out: a failure for what the transport cannot do, and the warning that it has no security.

import { IBA_CLEAR_TEXT } from './clear-text.js'
import { type ConfiguredNetwork, linkKey } from './links.js'
import { PARSE_ERROR, type Settings } from './settings.js'

export function checkIba(settings: Settings, { links }: ConfiguredNetwork): void {
  for (const { number, family, broadcast, ttl } of links) {
    const refuse = (key: string, reason: string, help: string): never => settings.fail(key, PARSE_ERROR + reason, help)
    if (family === 6 || settings.given('totem.ip_version') === 'ipv6')
      refuse('totem.transport', 'transport iba does not support IPv6', 'use IPv4 addresses, or transport udp or udpu')
    if (broadcast)
      refuse(
        linkKey(number, 'broadcast'),
        'transport iba does not support broadcast',
        'remove broadcast, and set mcastaddr',
      )
    if (ttl !== 1)
      refuse(
        linkKey(number, 'ttl'),
        'Can only set ttl on multicast transport types',
        'remove ttl: transport iba cannot set it',
      )
  }
  settings.warn(IBA_CLEAR_TEXT, 'totem.transport')
}
