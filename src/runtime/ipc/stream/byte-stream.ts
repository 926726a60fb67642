// The daemon's end of one accepted socket. The native and the portable listener implement it; all above it is shared.

export const CLOSED = -1

export interface ByteStream {
  /** Called within a turn of the loop when the socket may be ready for what is watched. */
  onReady: ((now: number) => void) | undefined
  /** Returns the bytes read, 0 if there are none now, or CLOSED after the last one. */
  read(into: Uint8Array): number
  /** Returns the bytes taken, which are fewer if the socket is full, or CLOSED. */
  write(bytes: Uint8Array): number
  watch(reading: boolean, writing: boolean): void
  close(): void
}
