// The built-in address component. In: its keys in amf.conf, or a whole model. Out: the address, or problems.

import { isLinkLocal, isLoopback, parseIp } from '../ip.js'
import type { AmfModel, Component, FloatingAddress, ServiceGroup, ServiceUnit } from './model.js'
import type { AmfProblem, ObjectReader } from './object-reader.js'

type Problem = readonly [message: string, help: string]

const INTERFACE_NAME = /^[^\s/:]{1,15}$/

export function readAddress(reader: ObjectReader): FloatingAddress | undefined {
  const text = reader.words('address')?.join(' ')
  const name = reader.words('interface')?.join(' ')
  if (text === undefined) return undefined
  const [, ip = text, length] = /^(.*)\/(\d+)$/.exec(text) ?? []
  const address = { ip, prefixLength: Number(length), ...(name !== undefined && { interface: name }) }
  const problem = problemOfAddress(address)
  if (problem !== undefined) reader.report(...problem, reader.lineOf('address'))
  return address
}

function problemOfAddress({ ip, prefixLength, interface: name }: FloatingAddress): Problem | undefined {
  const parsed = parseIp(ip)
  const help = 'write it like 192.0.2.100/24 or 2001:db8::100/64'
  if (parsed === undefined) return [`'${ip}' is not an IP address`, help]
  const { bytes, family } = parsed
  if (!Number.isInteger(prefixLength) || prefixLength < 1 || prefixLength > 8 * bytes.length) {
    return [`${ip} needs a prefix length from 1 to ${8 * bytes.length}`, help]
  }
  const isMulticast = bytes[0]! >= (family === 4 ? 224 : 255)
  if (isMulticast || bytes[0] === 0 || isLoopback(parsed) || isSubnetBoundary(bytes, prefixLength)) {
    return [`${ip} cannot be a floating address`, 'use a free unicast address of the subnet']
  }
  if (name === undefined) return isLinkLocal(bytes) ? [`${ip} is link-local`, 'add interface = NAME'] : undefined
  return INTERFACE_NAME.test(name) ? undefined : [`'${name}' is not the name of an interface`, 'write it like eth1']
}

/** True for the network and the broadcast address of an IPv4 subnet. */
function isSubnetBoundary(bytes: Uint8Array, prefixLength: number): boolean {
  if (bytes.length !== 4 || prefixLength > 30) return false
  const size = 2 ** (32 - prefixLength)
  return [0, size - 1].includes(bytes.reduce((sum, byte) => 256 * sum + byte) % size)
}

function problemOfComponent({ name, category, commands, monitor }: Component): Problem | undefined {
  if (category !== 'local') return [`the address component ${name} is ${category}`, 'make its category local']
  if (monitor === undefined && Object.keys(commands).length === 0) return undefined
  return [`the address component ${name} has a command or a monitor`, 'move that to another component']
}

export function checkFloatingAddresses({ applications }: AmfModel): readonly AmfProblem[] {
  const places = applications
    .flatMap(({ groups }) => groups)
    .flatMap(group => group.units.flatMap(unit => unit.components.map(component => ({ group, unit, component }))))
  const used = new Map<string, { readonly group: ServiceGroup; readonly unit: ServiceUnit }>()
  const problems = places.flatMap(({ group, unit, component }): readonly Problem[] => {
    const { address } = component
    if (address === undefined) return []
    const problem = problemOfAddress(address) ?? problemOfComponent(component)
    if (problem !== undefined) return [problem]
    const { text, bytes } = parseIp(address.ip)!
    const key = isLinkLocal(bytes) ? `${text}%${address.interface}` : text
    const other = used.get(key)
    used.set(key, { group, unit })
    if (other === undefined || (other.group === group && other.unit !== unit && group.redundancy === '2n')) return []
    const users = [...new Set([other.group.name, group.name])].join(' and ')
    return [[`the address ${key} can be active twice, in ${users}`, 'use it once, in one service or 2n group']]
  })
  return Array.from(new Map(problems), ([message, help]) => ({ line: 0, message, help }))
}
