// Finds this host's entry in the nodelist, and the interface that a legacy bindnetaddr selects (spec: config 9 and
// 10.1). The functions are pure; the caller provides the information about the host.

import { textBytes } from '../../base/wire/text.js'
import { textFileText, withPlainBlanks } from '../../base/wire/text-file.js'
import { addressBytes, sameAddress } from './addresses.js'
import { parseText } from './grammar.js'
import { sameNetwork } from './ip.js'
import type { AddressFamily } from './types.js'

export interface HostInterface {
  readonly name: string
  readonly family: AddressFamily
  readonly address: string
  /** Length of the network prefix in bits. */
  readonly prefix: number
  /** IPv6 scope id, where there is one. */
  readonly scope?: number
  /** The name of an alias, such as eth0:1. */
  readonly label?: string
  /** The remaining lifetime; absent if the address is permanent, or its lifetime is unknown. */
  readonly lifetimeSeconds?: number
  /** True if this only stands in for an address that the host does not have yet. */
  readonly isPlaceholder?: boolean
}

export interface HostInfo {
  /** The host name, as reported by the kernel. */
  readonly hostname: string
  readonly interfaces: readonly HostInterface[]
  /** The id of the running node, used as a fallback if no name or address matches. */
  readonly nodeId?: number
  /** If true, `nodeId` alone identifies this host, whatever its names and addresses are. */
  readonly isNodeIdGiven?: boolean
  /** Replaces `matchInterface` in a daemon, which waits for addresses and follows them. */
  readonly interfaceFor?: (ring: number, bindnetaddr: string) => HostInterface | undefined
  /** Numeric addresses of a name, in the order of the resolver; empty when it is unknown. */
  resolve(name: string): readonly string[]
  /** Why the resolver gave no answer for a name, such as a timeout. */
  lookupFailure?(name: string): string | undefined
  /** Returns the name of an address, if it was reverse-resolved. */
  reverse?(address: string): string | undefined
  userId(name: string): number | undefined
  groupId(name: string): number | undefined
}

/** A node's name or link 0 address. Candidates are listed in cmap order, with the name before the address. */
export interface NodeCandidate {
  readonly position: number
  readonly text: string
}

/** The position of this host in the nodelist, or undefined. The first rule that matches wins. */
export function findLocalNode(candidates: readonly NodeCandidate[], host: HostInfo): number | undefined {
  if (host.isNodeIdGiven) return undefined
  return findByName(candidates, host) ?? findByResolution(candidates, host)
}

/** Finds this host in the nodelist using only the rules that need no name resolution. */
export function findByName(
  candidates: readonly NodeCandidate[],
  host: Pick<HostInfo, 'hostname' | 'interfaces' | 'reverse'>,
): number | undefined {
  const equal = (text: string) => candidates.find(candidate => candidate.text === text)?.position
  // Try the full host name, then strip one trailing label at a time.
  for (let name = host.hostname; name !== ''; ) {
    const found = equal(name)
    if (found !== undefined) return found
    const dot = name.lastIndexOf('.')
    if (dot < 0) break
    name = name.slice(0, dot)
  }
  const short = firstLabel(host.hostname)
  const byShort = candidates.find(candidate => firstLabel(candidate.text) === short)?.position
  if (byShort !== undefined) return byShort
  for (const own of host.interfaces) {
    const name = host.reverse?.(own.address)
    const found =
      (name === undefined ? undefined : (equal(name) ?? equal(firstLabel(name)))) ??
      (own.family === 4 ? equal(own.address) : undefined)
    if (found !== undefined) return found
  }
  return undefined
}

function findByResolution(candidates: readonly NodeCandidate[], host: HostInfo): number | undefined {
  return candidates.find(({ text }) => {
    const addresses = addressBytes(text) === undefined ? host.resolve(text) : [text]
    return addresses.some(address => host.interfaces.some(own => sameAddress(own.address, address)))
  })?.position
}

function firstLabel(name: string): string {
  const dot = name.indexOf('.')
  return dot < 0 ? name : name.slice(0, dot)
}

/**
 * Returns the interface that a bindnetaddr selects: the one with exactly this address, or else the first IPv4 interface
 * whose network contains it. IPv6 requires the exact address.
 */
export function matchInterface(bindnetaddr: string, interfaces: readonly HostInterface[]): HostInterface | undefined {
  const wanted = addressBytes(bindnetaddr)
  if (wanted === undefined) return undefined
  const exact = interfaces.find(own => sameAddress(own.address, bindnetaddr))
  if (exact !== undefined || wanted.length !== 4) return exact
  return interfaces.find(own => {
    const bytes = addressBytes(own.address)
    return bytes !== undefined && sameNetwork(bytes, wanted, own.prefix)
  })
}

/** The interface for a ring's numeric bindnetaddr. */
export function ringInterface(ring: number, bindnetaddr: string, host: HostInfo): HostInterface | undefined {
  return host.interfaceFor ? host.interfaceFor(ring, bindnetaddr) : matchInterface(bindnetaddr, host.interfaces)
}

/** The names that must be resolved before a file can be checked. */
export interface NamesToResolve {
  readonly names: readonly string[]
  /**
   * The subset of `names` needed only to find this host in the nodelist. Undefined if the host is already identified.
   */
  readonly nodeNames?: readonly string[]
  /** True if the host's own addresses must be reverse-resolved. */
  readonly reverse: boolean
}

interface FileAddresses {
  /** The values of all address keys: numeric addresses and names. */
  readonly addresses: ReadonlySet<string>
  readonly names: ReadonlySet<string>
  readonly candidates: readonly NodeCandidate[]
}

/** Lists the addresses and node names in a configuration file. Never throws, even on invalid input. */
export function addressesInFile(file: Uint8Array): FileAddresses {
  let text = ''
  try {
    text = withPlainBlanks(textFileText(file))
  } catch {
    // Loading the file reports its encoding.
  }
  const addresses = new Set<string>()
  const names = new Set<string>()
  const candidates: NodeCandidate[] = []
  const path: string[] = []
  let position = -1
  for (const event of parseText(textBytes(text)).events) {
    if (event.kind === 'open') {
      path.push(event.name)
      if (path.join('.') === 'nodelist.node') position++
      continue
    }
    if (event.kind === 'close') {
      path.pop()
      continue
    }
    const key = `${path.join('.')}.${event.key}`.replace(/^network\./, 'totem.')
    if (key === 'nodelist.node.name') names.add(event.value)
    if (key === 'nodelist.node.name' || key === 'nodelist.node.ring0_addr')
      candidates.push({ position, text: event.value })
    if (ADDRESS_KEYS.test(key)) addresses.add(event.value)
  }
  return { addresses, names, candidates }
}

/** Lists the names in a configuration file that need resolving. Never throws, even on invalid input. */
export function namesToResolve(file: Uint8Array, host: Pick<HostInfo, 'hostname' | 'interfaces'>): NamesToResolve {
  const { addresses, names, candidates } = addressesInFile(file)
  // Node names are resolved only if no other rule identifies this host.
  const found = candidates.length === 0 || findByName(candidates, host) !== undefined
  const isName = (text: string) => text !== '' && addressBytes(text) === undefined
  const needed = [...addresses].filter(isName)
  if (found) return { names: needed, reverse: false }
  const nodeNames = [...names].filter(name => isName(name) && !addresses.has(name))
  return { names: [...needed, ...nodeNames], nodeNames, reverse: true }
}

const ADDRESS_KEYS = /^(nodelist\.node\.ring\d+_addr|totem\.interface\.(mcastaddr|bindnetaddr|member\.memberaddr))$/
