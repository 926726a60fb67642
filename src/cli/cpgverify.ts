// cpgverify: sends checksummed messages of random sizes to a group, and verifies the messages of all members (spec:
// tools 10). Run it on several nodes at once to check them against each other. Its output matches the C engine's test
// program.

import { randomInt } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { HOST_LITTLE_ENDIAN, readU32, writeU32 } from '../base/wire/cursor.js'
import type { Cluster } from '../node/cluster/cluster.js'
import { connect } from '../node/startup/connect.js'
import { getopt, wholeNumber } from './getopt.js'
import { errorOf, Failure, statusOf, type Terminal } from './tool.js'

const GROUP = 'cpg_bm'
const BYTES_MIN = 100
const BYTES_MAX = 100_099
/** The limit on this process's messages in flight. Without it, the tool would send faster than it can verify. */
const AHEAD = 16

const USAGE = `usage: cpgverify [-i N]

Sends messages of ${BYTES_MIN} to ${BYTES_MAX} bytes to the group ${GROUP} and checks the messages of all members.
Stops after N messages; without -i it runs until it is interrupted.
Exit status: 1 if a message arrived damaged.`

export function cpgverify(args: readonly string[], terminal: Terminal): Promise<number> {
  return statusOf(run(args, terminal), terminal)
}

async function run(args: readonly string[], terminal: Terminal): Promise<number> {
  let count = Number.POSITIVE_INFINITY
  for (const { name, value } of getopt('cpgverify', args, { short: 'i:h', long: { help: 'h' } }).options) {
    if (name === '?') throw new Failure(value)
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    const given = wholeNumber(value, 1, Number.MAX_SAFE_INTEGER)
    if (given === undefined) throw new Failure(`'${value}' is not a number of messages`)
    count = given
  }
  let cluster: Cluster
  try {
    cluster = await connect()
  } catch (error) {
    terminal.out(`Couldn't initialize CPG service ${errorOf(error).number}`)
    // The C tool also exits with 0 here.
    return 0
  }
  try {
    return await verify(cluster, count, terminal)
  } finally {
    await cluster.close()
  }
}

async function verify(cluster: Cluster, count: number, terminal: Terminal): Promise<number> {
  const group = await cluster.cpg.join(GROUP)
  const { nodeId, pid } = group.self
  let sent = 0
  let back = 0
  const send = () => group.send(checkedMessage(sent++, randomInt(BYTES_MIN, BYTES_MAX + 1)))
  while (sent < Math.min(AHEAD, count)) await send()
  for await (const event of group) {
    if (event.type !== 'message') continue
    const message = checkMessage(event.data)
    if (message === undefined) {
      terminal.out('incorrect hash')
      return 1
    }
    terminal.out(`msg '${message.text}'`)
    terminal.out(`SIZE ${message.bytes} HASH: 0x${message.checksum.toString(16)}`)
    if (event.nodeId !== nodeId || event.pid !== pid) continue
    if (++back === count) break
    if (sent < count) await send()
  }
  return 0
}

// The message format of cpgverify (spec: tools 10): size and checksum, then a text followed by incrementing bytes. It
// is compatible with the C cpgverify in both directions.

/** The header holds the size in the sender's byte order and a big-endian checksum. */
const HEADER_BYTES = 8

export function checkedMessage(number: number, bytes: number): Uint8Array {
  const message = Buffer.alloc(HEADER_BYTES + bytes)
  const content = message.subarray(HEADER_BYTES)
  for (let i = 0; i < bytes; i++) content[i] = i
  content.write(`cpg_mcast_joined: This is message ${String(number).padStart(12)}\0`, 'latin1')
  writeU32(message, 0, bytes, HOST_LITTLE_ENDIAN)
  writeU32(message, 4, crc32(content), false)
  return message
}

interface CheckedText {
  readonly text: string
  readonly bytes: number
  readonly checksum: number
}

/** Verifies a message. Returns undefined if its size or checksum does not match the content. */
export function checkMessage(message: Uint8Array): CheckedText | undefined {
  if (message.length < HEADER_BYTES) return undefined
  const content = message.subarray(HEADER_BYTES)
  const checksum = readU32(message, 4, false)
  if (readU32(message, 0, HOST_LITTLE_ENDIAN) !== content.length || crc32(content) !== checksum) return undefined
  const end = content.indexOf(0)
  const text = Buffer.from(content.subarray(0, end < 0 ? content.length : end)).toString('latin1')
  return { text, bytes: content.length, checksum }
}
