// Checks the floating addresses of a model against this host and the nodelist, so that a typo stops no service. In: the
// model, and facts about the host. Out: warnings.

import { parseIp, sameNetwork } from '../ip.js'
import type { HostInterface } from '../localnode.js'
import type { HostWarning } from './check-resource-agents.js'
import { type AmfModel, allComponents, type FloatingAddress } from './model.js'

export interface HostNetwork {
  readonly interfaces: readonly HostInterface[]
  /** The values of all keys of the nodelist. */
  readonly nodelist: readonly unknown[]
}

/** The floating addresses of `next` that this host already has, although `current` does not manage them. */
export function addressesInUse(
  next: AmfModel,
  current: AmfModel | undefined,
  interfaces: readonly HostInterface[],
): readonly string[] {
  const textOf = (ip = ''): string | undefined => parseIp(ip)?.text
  // A resource agent has its address among its parameters.
  const managed = (current ? allComponents(current) : []).flatMap(({ address, environment }) =>
    [address?.ip, ...Object.values(environment)].map(textOf),
  )
  const wanted = allComponents(next).flatMap(({ address }) => textOf(address?.ip) ?? [])
  return [...new Set(wanted)].filter(
    ip => !managed.includes(ip) && interfaces.some(({ address }) => textOf(address) === ip),
  )
}

/** Omits the floating addresses of `current`, which a load may remove, so that they prove no subnet. */
export function fixedInterfaces(
  current: AmfModel | undefined,
  interfaces: readonly HostInterface[],
): readonly HostInterface[] {
  const floating = (current ? allComponents(current) : []).flatMap(({ address }) =>
    address ? parseIp(address.ip)!.text : [],
  )
  return interfaces.filter(({ address }) => !floating.includes(parseIp(address)?.text ?? ''))
}

/** `devices`: the text of /proc/net/dev, which also has the interfaces without an address. */
export function checkAddressOnHost(
  { ip, prefixLength, interface: name }: FloatingAddress,
  { interfaces, nodelist }: HostNetwork,
  devices: string | undefined,
): readonly HostWarning[] {
  const { bytes, text } = parseIp(ip)!
  if (nodelist.some(value => parseIp(`${value}`)?.text === text)) {
    return [[`the floating address ${ip} is in the nodelist, so the service would not start`, 'use a free address']]
  }
  const prefixes = interfaces
    .filter(each => each.name !== 'lo' || name === 'lo')
    .filter(({ address, prefix }) => sameNetwork(parseIp(address)?.bytes ?? new Uint8Array(), bytes, prefix))
    .map(({ prefix }) => prefix)
  if (prefixes.length > 0 && prefixLength < Math.min(...prefixes)) {
    return [[`${ip}/${prefixLength} is wider than its subnet on this host`, `write ${ip}/${Math.min(...prefixes)}`]]
  }
  const unless = 'unless only other nodes run it'
  if (name !== undefined) {
    const isMissing = devices?.split('\n').every(line => !line.trim().startsWith(`${name}:`))
    return isMissing ? [[`the interface ${name} of ${ip} is not on this host`, `correct it, ${unless}`]] : []
  }
  if (prefixes.length > 0) return []
  return [[`no interface of this host is in the subnet of ${ip}`, `correct it or add interface = NAME, ${unless}`]]
}
