// Encodes the stored ring sequence number: eight bytes in host byte order (spec: totem 4.1). The daemon's ring id file
// and the simulator's disks both use this format.

export const RING_SEQUENCE_LENGTH = 8
/** Enough for 256 rings. Each restart skips what is left of them. */
const SEQUENCES_AHEAD = 1024
/** A longer step comes from a node that has restarted, and may leave almost nothing below the bound. */
const STEP_MAX = 64

export function writeRingSequence(sequence: number, into: DataView, littleEndian: boolean): void {
  into.setBigUint64(0, BigInt(sequence), littleEndian)
}

/** Decodes a record of `length` bytes. Returns 0 if it is missing, truncated, or exceeds the safe integer range. */
export function readRingSequence(record: DataView, length: number, littleEndian: boolean): number {
  if (length !== RING_SEQUENCE_LENGTH) return 0
  const stored = record.getBigUint64(0, littleEndian)
  return stored <= Number.MAX_SAFE_INTEGER ? Number(stored) : 0
}

/**
 * Wraps the write of a ring id file, so that it stores an upper bound and the next rings need no disk, which may hang.
 * Every implementation starts above the stored number, so no ring id repeats. A failed write must stop the node.
 */
export function writingAhead<Result>(write: (sequence: number) => Result): (sequence: number) => Result | undefined {
  let bound = 0
  let last = 0
  return sequence => {
    const step = sequence - last
    last = sequence
    // rule: ring-is-below-stored-bound
    const isCovered = sequence <= bound
    if (isCovered && step <= STEP_MAX) return undefined
    bound = Math.min(sequence + SEQUENCES_AHEAD, Number.MAX_SAFE_INTEGER)
    return write(bound)
  }
}
