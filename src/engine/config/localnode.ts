// Finds the node of the nodelist that is this host, and the interface that an old bindnetaddr selects (spec: config 9
// and 10.1). Pure functions: the caller provides the facts about the host.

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
}

export interface HostInfo {
  /** The kernel's node name. */
  readonly hostname: string
  readonly interfaces: readonly HostInterface[]
  /** The id of the running node; it decides if neither names nor addresses match. */
  readonly nodeId?: number
  /** Numeric addresses of a name, in the order of the resolver; empty when it is unknown. */
  resolve(name: string): readonly string[]
  /** The name of an address, where reverse resolution was done. */
  reverse?(address: string): string | undefined
  userId(name: string): number | undefined
  groupId(name: string): number | undefined
}

/** The names and link-0 addresses of the nodes, in map order, name before address. */
export interface NodeCandidate {
  readonly position: number
  readonly text: string
}

/** The position of this host in the nodelist, or undefined. The first rule that matches wins. */
export function findLocalNode(candidates: readonly NodeCandidate[], host: HostInfo): number | undefined {
  return findByName(candidates, host) ?? findByResolution(candidates, host)
}

/** The rules that need no name resolution. */
export function findByName(
  candidates: readonly NodeCandidate[],
  host: Pick<HostInfo, 'hostname' | 'interfaces' | 'reverse'>,
): number | undefined {
  const equal = (text: string) => candidates.find(candidate => candidate.text === text)?.position
  // The whole name, then without its last label, and so on.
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
 * The interface that a bindnetaddr means: the one with exactly this address, else the first IPv4 one whose network
 * contains it. IPv6 needs the exact address.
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

/** The names that must be resolved before a file can be checked. */
export interface NamesToResolve {
  readonly names: readonly string[]
  /** Those of `names` that only serve to find this host in the nodelist; undefined when it is found already. */
  readonly nodeNames?: readonly string[]
  /** Whether the names of the host's own addresses matter. */
  readonly reverse: boolean
}

/** Never throws, whatever the bytes. */
export function namesToResolve(file: Uint8Array, host: Pick<HostInfo, 'hostname' | 'interfaces'>): NamesToResolve {
  const text = withPlainBlanks(textFileText(file))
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
  // Node names are resolved only if no other rule identifies this host.
  const found = candidates.length === 0 || findByName(candidates, host) !== undefined
  const isName = (text: string) => text !== '' && addressBytes(text) === undefined
  const needed = [...addresses].filter(isName)
  if (found) return { names: needed, reverse: false }
  const nodeNames = [...names].filter(name => isName(name) && !addresses.has(name))
  return { names: [...needed, ...nodeNames], nodeNames, reverse: true }
}

const ADDRESS_KEYS = /^(nodelist\.node\.ring\d+_addr|totem\.interface\.(mcastaddr|bindnetaddr|member\.memberaddr))$/
