// Detects address decorations that other software accepts but corosync.conf does not: a prefix length, brackets or a
// port. In: a configuration key and its value. Out: advice on which part to remove.

import { numericAddress } from './addresses.js'

/** Keys that hold an address or a host name, and where their port belongs. */
const ADDRESS_KEYS: readonly (readonly [key: RegExp, portKey?: string])[] = [
  [/^nodelist\.node\.\d+\.ring\d+_addr$/, 'mcastport in the interface section'],
  [/^totem\.interface\.\d+\.(bindnetaddr|mcastaddr|member\.\d+)$/, 'mcastport in the interface section'],
  [/^quorum\.device\.net\.host$/, 'quorum.device.net.port'],
  [/^nozzle\.ipaddr$/],
]

/** Matches a prefix length (`/24`) or a netmask (`/255.255.255.0`). */
const PREFIX = /\/[\d.]+/
const PORT = /:\d+$/

/** Returns advice on what to remove, or undefined if the key holds no address or the value needs no change. */
export function addressCorrection(key: string, value: string): string | undefined {
  const rule = ADDRESS_KEYS.find(([pattern]) => pattern.test(key))
  if (rule === undefined) return undefined
  const prefix = PREFIX.exec(value)?.[0]
  const withoutPrefix = value.replace(PREFIX, '')
  const port = portOf(withoutPrefix)
  const host = withoutPrefix.slice(0, withoutPrefix.length - (port?.length ?? 0))
  const bare = host.replace(/^\[|\]$/g, '')
  const parts = [
    ...(bare === host ? [] : ['the brackets']),
    ...(prefix === undefined ? [] : [`the ${prefix.includes('.') ? 'netmask' : 'prefix length'} "${prefix}"`]),
    ...(port === undefined ? [] : [`the port "${port}"`]),
  ]
  if (parts.length === 0 || !/^[\w.:%-]+$/.test(bare)) return undefined
  const [, portKey] = rule
  const elsewhere = port === undefined || portKey === undefined ? '' : ` (the port is set by ${portKey})`
  return `remove ${parts.join(' and ')}, and write ${bare}${elsewhere}`
}

/** The last group of an IPv6 address looks like a port. It counts as a port only if the address is valid without it. */
function portOf(text: string): string | undefined {
  const port = PORT.exec(text)?.[0]
  if (port === undefined || numericAddress(text) !== undefined) return undefined
  const host = text.slice(0, -port.length)
  return !host.includes(':') || host.endsWith(']') || numericAddress(host) !== undefined ? port : undefined
}
