// Measures the encrypted send path of one node with and without totem.threads: the real transport, from the ring's
// packets to a socket on loopback. A token visit is a burst of packets and a token. Only visits are timed. Between
// them, the received bytes are counted and the sender sleeps, so each visit has to wake the encryption threads.

import { ReceiveBatch } from '../src/base/sys/datagrams.js'
import { sealThreadCount } from '../src/runtime/crypto/seal-thread.js'
import { EncryptedPair, type PairOptions, pairPacket } from '../test/support/runtime/encrypted-pair.js'
import { wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { machine } from './provenance.js'

const options = readOptions({ rounds: { type: 'string', default: '9' }, threads: { type: 'string', default: '1' } })
const ROUNDS = Number(options.rounds)
if (!Number.isInteger(ROUNDS) || ROUNDS < 1) throw new RangeError('--rounds needs a whole number above 0')
const THREADS = sealThreadCount(wholeNumber('threads', options.threads, 1), (_, __, text) => console.error(text))
const ROUND_MS = 50
const WARM_UP_MS = 250
const PAUSE_MS = 0.1
const TOKEN = pairPacket(80, 0)

/** 17 packets are the default of max_messages; 255 stand for a large window. */
const VISITS = [
  { wire: '3', name: 'knet, aes256/sha256', packets: 17, bytes: 65000 },
  { wire: '3', name: 'knet, aes256/sha256', packets: 1, bytes: 65000 },
  { wire: '2.4', name: '2.4, aes256/sha1', packets: 255, bytes: 1390 },
  { wire: '2.4', name: '2.4, aes256/sha1', packets: 17, bytes: 1390 },
  { wire: '1.4', name: '1.4, SOBER-128', packets: 255, bytes: 1390 },
  { wire: '1.4', name: '1.4, SOBER-128', packets: 17, bytes: 1390 },
] as const
type Visit = (typeof VISITS)[number]

interface Round {
  readonly megabytesPerSecond: number
  readonly cpuPerByte: number
}

const batch = new ReceiveBatch(64, 8)
const sleeper = new Int32Array(new SharedArrayBuffer(4))

function countBytes(fd: number): number {
  let bytes = 0
  for (let count = batch.receive(fd); count > 0; count = batch.receive(fd)) {
    for (let i = 0; i < count; i++) bytes += batch.length(i)
  }
  return bytes
}

function measure(pair: EncryptedPair, { packets, bytes }: Visit, durationMs: number): Round {
  const { transport } = pair.sender
  const packet = pairPacket(bytes, 7)
  const cpuBefore = process.cpuUsage()
  const end = performance.now() + durationMs
  let sendingMs = 0
  let sent = 0
  let received = 0
  for (let began = performance.now(); began < end; began = performance.now()) {
    for (let i = 0; i < packets; i++) transport.multicast(packet, 0, bytes)
    transport.unicast(2, TOKEN, 0, TOKEN.length)
    sendingMs += performance.now() - began
    sent += packets * bytes
    for (const fd of pair.receivingSockets) received += countBytes(fd)
    Atomics.wait(sleeper, 0, 0, PAUSE_MS)
  }
  if (received < sent) throw new Error(`${received} of ${sent} bytes arrived; run as root, for larger socket buffers`)
  const { user, system } = process.cpuUsage(cpuBefore)
  return { megabytesPerSecond: sent / sendingMs / 1000, cpuPerByte: (user + system) / sent }
}

function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[values.length >> 1]!
}

async function compare(visit: Visit, offload: PairOptions['offload']): Promise<string[]> {
  const one = await EncryptedPair.open({ wire: visit.wire, threads: 0, offload })
  const two = await EncryptedPair.open({ wire: visit.wire, threads: THREADS, offload })
  const both = (ms: number): [Round, Round] => [measure(one, visit, ms), measure(two, visit, ms)]
  both(WARM_UP_MS)
  const rounds = Array.from({ length: ROUNDS }, () => both(ROUND_MS))
  one.close()
  two.close()
  const gains = rounds.map(([a, b]) => b.megabytesPerSecond / a.megabytesPerSecond)
  return [
    ...[0, 1].map(threads => median(rounds.map(round => round[threads]!.megabytesPerSecond)).toFixed(0)),
    `${median(gains).toFixed(2)} (${Math.min(...gains).toFixed(2)} to ${Math.max(...gains).toFixed(2)})`,
    median(rounds.map(([a, b]) => b.cpuPerByte / a.cpuPerByte)).toFixed(2),
  ]
}

console.log(`${machine()}; medians of ${ROUNDS} alternating rounds\n`)
const rates = [0, THREADS].map(threads => `\`threads: ${threads}\`, MB/s`)
console.log(`| wire | token visit | offload | ${rates.join(' | ')} | ratio (range) | CPU time, ratio |`)
console.log('|---|---|---|---|---|---|---|')
for (const visit of VISITS) {
  for (const offload of [true, false]) {
    const cells = [
      visit.name,
      `${visit.packets} x ${visit.bytes} B`,
      offload ? 'on' : 'off',
      ...(await compare(visit, offload)),
    ]
    console.log(`| ${cells.join(' | ')} |`)
  }
}
