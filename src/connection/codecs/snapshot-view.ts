// A snapshot that is encoded in bounded steps while commands are applied. In: a consistent view of a state. Out: chunks
// of bytes. It does not know where they go, or when the next step runs. snapshot-input.ts is the other direction.

/** The usual size of a chunk. Encoding or decoding one takes a few milliseconds at most. */
export const STEP_BYTES = 128 * 1024

/** The state at the time at which the view was opened. Later commands and restores do not change it. */
export interface SnapshotView {
  /** The exact sum of the chunks' lengths. */
  readonly byteLength: number
  /** Which commands in this state threw on this replica. It is stored beside an image, and never sent. */
  readonly outcomes?: Uint8Array | undefined
  /**
   * Does one step, and returns the next chunk, which may be empty and is valid until the next call. Returns undefined
   * after the last chunk.
   */
  read(): Uint8Array | undefined
  /** Releases what the view retains. Must be called, also after the last chunk; further calls do nothing. */
  close(): void
}

/** Stands for a snapshot that could not be taken. */
export class FailedSnapshot implements SnapshotView {
  readonly byteLength = 0
  readonly error: Error

  constructor(error: Error) {
    this.error = error
  }

  read(): never {
    throw this.error
  }

  close(): void {}
}

export function viewOfChunks(byteLength: number, chunks: Iterator<Uint8Array>, release?: () => void): SnapshotView {
  let readBytes = 0
  let isOpen = true
  return {
    byteLength,
    read: () => {
      if (!isOpen) throw new Error('the snapshot is closed')
      const next = chunks.next()
      readBytes += next.done ? 0 : next.value.length
      if (next.done ? readBytes !== byteLength : readBytes > byteLength) {
        throw new Error(`the snapshot has ${readBytes} bytes instead of ${byteLength}`)
      }
      return next.done ? undefined : next.value
    },
    close: () => {
      if (!isOpen) return
      isOpen = false
      release?.()
    },
  }
}

export function* chunksOf(part: Uint8Array | SnapshotView): Generator<Uint8Array, void> {
  if ('read' in part) for (let chunk = part.read(); chunk !== undefined; chunk = part.read()) yield chunk
  else for (let at = 0; at < part.length; at += STEP_BYTES) yield part.subarray(at, at + STEP_BYTES)
}

/** Concatenates views, and bytes that no longer change. Closing the result closes the parts. */
export function viewOf(...parts: readonly (Uint8Array | SnapshotView)[]): SnapshotView {
  function* chunks(): Generator<Uint8Array, void> {
    for (const part of parts) yield* chunksOf(part)
  }
  const byteLength = parts.reduce((sum, part) => sum + part.byteLength, 0)
  const view = viewOfChunks(byteLength, chunks(), () => {
    for (const part of parts) if ('close' in part) part.close()
  })
  const last = parts.at(-1)
  return last !== undefined && 'outcomes' in last ? { ...view, outcomes: last.outcomes } : view
}

/** Reads a whole view in one step, and closes it. */
export function bytesOf(view: SnapshotView): Uint8Array {
  try {
    const bytes = new Uint8Array(view.byteLength)
    let at = 0
    for (const chunk of chunksOf(view)) {
      bytes.set(chunk, at)
      at += chunk.length
    }
    return bytes
  } finally {
    view.close()
  }
}
