// Checks the floating addresses of a model against this host and the nodelist, so that a typo stops no service. In: the
// model, and facts about the host. Out: warnings.

import { parseIp, sameNetwork } from '../ip.js'
import type { HostInterface } from '../localnode.js'
import type { HostWarning } from './check-resource-agents.js'
import type { FloatingAddress } from './model.js'

export interface HostNetwork {
  readonly interfaces: readonly HostInterface[]
  /** The values of all keys of the nodelist. */
  readonly nodelist: readonly unknown[]
}

/** `devices`: the text of /proc/net/dev, which also has the interfaces without an address. */
export function checkAddressOnHost(
  { ip, interface: name }: FloatingAddress,
  { interfaces, nodelist }: HostNetwork,
  devices: string | undefined,
): readonly HostWarning[] {
  const { bytes, text } = parseIp(ip)!
  if (nodelist.some(value => parseIp(`${value}`)?.text === text)) {
    return [[`the floating address ${ip} is in the nodelist, and would be taken from its node`, 'use a free address']]
  }
  const unless = 'unless only other nodes run it'
  if (name !== undefined) {
    const isMissing = devices?.split('\n').every(line => !line.trim().startsWith(`${name}:`))
    return isMissing ? [[`the interface ${name} of ${ip} is not on this host`, `correct it, ${unless}`]] : []
  }
  if (interfaces.some(({ address, prefix }) => sameNetwork(parseIp(address)?.bytes ?? new Uint8Array(), bytes, prefix)))
    return []
  return [[`no interface of this host is in the subnet of ${ip}`, `correct it or add interface = NAME, ${unless}`]]
}
