// Encodes the stored ring sequence number: eight bytes in host byte order (spec: totem 4.1). The daemon's ring id file
// and the simulator's disks both use this format.

export const RING_SEQUENCE_LENGTH = 8

export function writeRingSequence(sequence: number, into: DataView, littleEndian: boolean): void {
  into.setBigUint64(0, BigInt(sequence), littleEndian)
}

/** Decodes a record of `length` bytes. Returns 0 if it is missing, truncated, or exceeds the safe integer range. */
export function readRingSequence(record: DataView, length: number, littleEndian: boolean): number {
  if (length !== RING_SEQUENCE_LENGTH) return 0
  const stored = record.getBigUint64(0, littleEndian)
  return stored <= Number.MAX_SAFE_INTEGER ? Number(stored) : 0
}
