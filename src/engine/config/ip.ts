// Parses, formats and classifies numeric IP addresses. It does no name resolution or other I/O.

export interface IpAddress {
  readonly family: 4 | 6
  /** The address as 4 or 16 bytes, in network byte order. */
  readonly bytes: Uint8Array
  /** The canonical text form. IPv6 is in lower case, with the longest run of zeros compressed. */
  readonly text: string
}

/** Parses a numeric IP address, as inet_pton does. Returns undefined for any other text. */
export function parseIp(text: string): IpAddress | undefined {
  // The URL parser also takes octal numbers, but rewrites them.
  if (/^\d+(\.\d+){3}$/.test(text))
    return urlHost(text) === text ? { family: 4, bytes: Uint8Array.from(text.split('.'), Number), text } : undefined
  const canonical = /^[\da-f]*:[\da-f:.]+$/i.test(text) ? urlHost(`[${text}]`)?.slice(1, -1) : undefined
  if (canonical === undefined) return undefined
  const [head = [], tail = []] = canonical.split('::').map(half => half.match(/\w+/g) ?? [])
  const words = [...head, ...Array(8 - head.length - tail.length).fill('0'), ...tail].map(word => Number(`0x${word}`))
  return { family: 6, bytes: Uint8Array.from(words.flatMap(word => [word >> 8, word & 0xff])), text: canonical }
}

/** Validates an address and returns its canonical form. `net.isIP` only validates, and takes 5 ms to compile. */
function urlHost(host: string): string | undefined {
  try {
    return new URL(`http://${host}`).hostname
  } catch {
    return undefined
  }
}

/** Builds an address from a copy of 4 (IPv4) or 16 (IPv6) bytes. */
export function ipFromBytes(bytes: Uint8Array): IpAddress {
  const copy = bytes.slice()
  return { family: copy.length === 4 ? 4 : 6, bytes: copy, text: formatIp(copy) }
}

export function sameIp(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

/** Whether two addresses of one family agree in the first `prefixLength` bits. */
export function sameNetwork(a: Uint8Array, b: Uint8Array, prefixLength: number): boolean {
  if (a.length !== b.length) return false
  for (let i = 0, bits = prefixLength; i < a.length && bits > 0; i++, bits -= 8) {
    const mask = bits >= 8 ? 0xff : (0xff00 >> bits) & 0xff
    if (((a[i]! ^ b[i]!) & mask) !== 0) return false
  }
  return true
}

/** Whether the address is valid on one interface only (fe80::/10, ff02::/16) and needs the interface index. */
export function isLinkLocal(address: Uint8Array): boolean {
  if (address.length !== 16) return false
  return (address[0] === 0xfe && (address[1]! & 0xc0) === 0x80) || (address[0] === 0xff && (address[1]! & 0x0f) === 2)
}

export function formatIp(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join('.')
  const words = Array.from({ length: 8 }, (_, i) => ((bytes[2 * i]! << 8) | bytes[2 * i + 1]!).toString(16))
  return urlHost(`[${words.join(':')}]`)!.slice(1, -1)
}

/** False for a host name. */
export function isLoopbackAddress(address: string): boolean {
  const ip = parseIp(address)
  return ip !== undefined && isLoopback(ip)
}

export function isLoopback({ family, text }: IpAddress): boolean {
  return family === 4 ? text.startsWith('127.') : text === '::1'
}
