// The output of commands passes through the guard, which keeps the last lines for error messages. In: pipes. Out: the
// same bytes on the guard's own output, without secrets.
// The guard never waits for a reader: it drops output instead.

import type { Readable } from 'node:stream'
import { type Host, perHost } from '../host/host.js'
import { OutputMask } from '../processes/output-mask.js'

const QUEUE_BYTES_MAX = 4 << 20
const TAIL_BYTES = 2048
const TAIL_LINES = 3
const TAIL_LENGTH = 400
/** The message of an uncaught exception in Node.js, which its stack and its fields follow. */
const EXCEPTION = /^\w*Error( \[\w+\])?: /
const RETRY_MS = 10

/** Writes from the thread pool, because process.stdout blocks while its reader does. */
class OutputQueue {
  readonly #host: Host
  readonly #fd: number
  #chunks: Buffer[] = []
  #bytes = 0
  #droppedBytes = 0
  isWriting = false

  constructor(host: Host, fd: number) {
    this.#host = host
    this.#fd = fd
  }

  add(chunk: Buffer): void {
    if (this.#bytes > QUEUE_BYTES_MAX) this.#droppedBytes += chunk.length
    else {
      this.#chunks.push(chunk)
      this.#bytes += chunk.length
    }
    if (!this.isWriting) this.#writeNext()
  }

  #writeNext(): void {
    const dropped = `\ncorosync-amf: dropped ${this.#droppedBytes} bytes of output, which were not read in time\n`
    const bytes = Buffer.concat([...this.#chunks, ...(this.#droppedBytes > 0 ? [Buffer.from(dropped)] : [])])
    this.#chunks = []
    this.#bytes = 0
    this.#droppedBytes = 0
    this.isWriting = bytes.length > 0
    if (this.isWriting) this.#write(bytes)
  }

  #write(bytes: Buffer): void {
    this.#host.files.write(this.#fd, bytes, (error, written) => {
      if (error?.code === 'EAGAIN') this.#host.setTimeout(() => this.#write(bytes), RETRY_MS)
      else if (error === null && written < bytes.length) this.#write(bytes.subarray(written))
      else this.#writeNext()
    })
  }
}

const queuesOf = perHost(host => [new OutputQueue(host, 1), new OutputQueue(host, 2)] as const)

export function logFromGuard(host: Host, line: string): void {
  queuesOf(host)[1].add(Buffer.from(`corosync-amf: ${line}\n`))
}

/** Waits for queued output to be written. Resolves with false on timeout. */
export async function flushOutput(host: Host, withinMs: number): Promise<boolean> {
  for (let waitedMs = 0; queuesOf(host).some(({ isWriting }) => isWriting); waitedMs += RETRY_MS) {
    if (waitedMs >= withinMs) return false
    await host.pause(RETRY_MS)
  }
  return true
}

/** Reads the standard output and error of a command. Returns a function for its last lines, as one line. */
export function followOutput(
  host: Host,
  streams: readonly (Readable | null)[],
  isCopied: boolean,
  secrets: readonly string[] = [],
): () => string {
  let tail = Buffer.alloc(0)
  const masks = streams.map((stream, i) => {
    const mask = new OutputMask(secrets)
    const copy = (bytes: Buffer): void => {
      if (isCopied && bytes.length > 0) queuesOf(host)[i]!.add(bytes)
    }
    stream?.on('error', () => {})
    stream?.on('end', () => copy(mask.rest))
    stream?.on('data', (chunk: Buffer) => {
      const bytes = mask.push(chunk)
      copy(bytes)
      tail = Buffer.concat([tail, bytes.subarray(-TAIL_BYTES)]).subarray(-TAIL_BYTES)
    })
    return mask
  })
  return () => {
    const lines = Buffer.concat([tail, ...masks.map(({ rest }) => rest)])
      .toString()
      .split('\n')
      .map(line => line.replace(/\p{Cc}+/gu, ' ').trim())
      .filter(Boolean)
    const exception = lines.at(-1)?.startsWith('Node.js v') ? lines.findLast(line => EXCEPTION.test(line)) : undefined
    const text = exception?.slice(0, TAIL_LENGTH) ?? lines.slice(-TAIL_LINES).join(' | ')
    return text.length > TAIL_LENGTH ? text.slice(-TAIL_LENGTH).replace(/^\S* /, '... ') : text
  }
}
