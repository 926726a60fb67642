// Checks the floating addresses of a model against this host and the nodelist, so that a typo stops no service. In: the
// model, and facts about the host. Out: warnings.

import { parseIp, sameNetwork } from '../ip.js'
import type { HostInterface } from '../localnode.js'
import type { HostWarning } from './check-resource-agents.js'
import { type AmfModel, allComponents, type Component, type FloatingAddress } from './model.js'

export interface HostNetwork {
  readonly interfaces: readonly HostInterface[]
  /** The values of all keys of the nodelist. */
  readonly nodelist: readonly unknown[]
}

type ReadText = (path: string) => string | undefined

/** The floating addresses of `next` that `current` does not manage, so that no host should have them. */
export function newAddresses(
  next: AmfModel,
  current: AmfModel | undefined,
  read: ReadText,
): readonly FloatingAddress[] {
  const wanted = new Map(
    allComponents(next).flatMap(({ address }) => (address ? [[parseIp(address.ip)!.text, address]] : [])),
  )
  const keyOf = ({ name, commands }: Component): string => `${name} ${commands.instantiate?.path}`
  const mentionsOf = (component: Component): readonly string[] => addressesOfStart(component, read)
  for (const old of current ? allComponents(current) : []) {
    if (old.address !== undefined) wanted.delete(parseIp(old.address.ip)!.text)
  }
  for (const old of current && wanted.size > 0 ? allComponents(current) : []) {
    for (const ip of mentionsOf(old).filter(each => wanted.has(each))) {
      // A component that keeps the address is not migrated. It may ping the gateway, for example.
      const isKept = allComponents(next).some(each => keyOf(each) === keyOf(old) && mentionsOf(each).includes(ip))
      if (!isKept) wanted.delete(ip)
    }
  }
  return [...wanted.values()]
}

/** The addresses in a component's parameters, start command and start script. */
function addressesOfStart(
  { commands: { instantiate: start }, environment }: Component,
  read: ReadText,
): readonly string[] {
  // The text of a resource agent has only example addresses.
  const file = start && environment.OCF_RESOURCE_TYPE === undefined ? read(start.path) : undefined
  const text = [...Object.values(environment), ...(start?.arguments ?? []), file?.startsWith('#!') ? file : ''].join(
    ' ',
  )
  return text.split(/[^\w.:]+/).flatMap(word => parseIp(word)?.text ?? [])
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
