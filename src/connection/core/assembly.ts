// Reassembles fragmented messages per sender (spec: services 2.10). A first fragment discards any incomplete message, a
// fragment without a first one is ignored, and the last fragment completes the message. Memory grows with the bytes
// received, never with the length that a fragment declares.
//
// A member can miss a message that other members receive. Example: node 1 has queued three fragments when node 2 joins
// the ring. If the ring changes between them, node 2 may see only the last fragment.

/** The maximum size of a message that is sent or reassembled. */
export const MAX_GROUP_MESSAGE_BYTES = 256 << 20

interface Unfinished {
  readonly total: number
  readonly pieces: Uint8Array[]
  bytes: number
}

function key(nodeId: number, pid: number): string {
  return `${nodeId}:${pid}`
}

export class Assembly {
  readonly #unfinished = new Map<string, Unfinished>()

  /** Starts a message with its first fragment. The fragment is retained, not copied. */
  first(nodeId: number, pid: number, total: number, piece: Uint8Array): void {
    this.#unfinished.delete(key(nodeId, pid))
    if (total > MAX_GROUP_MESSAGE_BYTES || piece.length > total) return
    this.#unfinished.set(key(nodeId, pid), { total, pieces: [piece], bytes: piece.length })
  }

  /** Adds a later fragment. For the last one, returns the whole message, or `missed` if its start was not received. */
  next(nodeId: number, pid: number, piece: Uint8Array, last: boolean): Uint8Array | 'missed' | undefined {
    const unfinished = this.#unfinished.get(key(nodeId, pid))
    if (unfinished === undefined) return last ? 'missed' : undefined
    unfinished.pieces.push(piece)
    unfinished.bytes += piece.length
    if (unfinished.bytes > unfinished.total) {
      this.drop(nodeId, pid)
      return undefined
    }
    if (!last) return undefined
    this.drop(nodeId, pid)
    if (unfinished.bytes !== unfinished.total) return undefined
    const whole = new Uint8Array(unfinished.total)
    let at = 0
    for (const part of unfinished.pieces) {
      whole.set(part, at)
      at += part.length
    }
    return whole
  }

  /** Discards the incomplete message of a sender, for example when the sender has left. */
  drop(nodeId: number, pid: number): void {
    this.#unfinished.delete(key(nodeId, pid))
  }
}
