// PKCS#7 padding to whole cipher blocks. Each padding byte holds the padding length, and there is always at least one.

export function pad(bytes: Uint8Array, at: number, count: number): void {
  for (let i = 0; i < count; i++) bytes[at + i] = count
}

/**
 * The number of padding bytes that end at `end`, a block boundary; 0 if the padding is invalid. Its timing leaks
 * nothing, because packets are decrypted only after their digest was verified.
 */
export function paddingBefore(bytes: Uint8Array, end: number, block: number): number {
  const count = bytes[end - 1]!
  if (count > block) return 0
  for (let at = end - count; at < end; at++) if (bytes[at] !== count) return 0
  return count
}
