// Padding to whole blocks of a cipher (PKCS#7): its bytes say how many there are, so it is never empty.

export function pad(bytes: Uint8Array, at: number, count: number): void {
  for (let i = 0; i < count; i++) bytes[at + i] = count
}

/**
 * How many bytes of padding end at `end`, where a whole block does; 0 if they are none. The time that it takes reveals
 * nothing to outsiders: packets are opened only after their digest was right.
 */
export function paddingBefore(bytes: Uint8Array, end: number, block: number): number {
  const count = bytes[end - 1]!
  if (count > block) return 0
  for (let at = end - count; at < end; at++) if (bytes[at] !== count) return 0
  return count
}
