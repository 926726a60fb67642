// Measures memory under load on three of our nodes: one embedded sender and two daemons. It samples resident memory
// every ten seconds for ten minutes (--minutes), and fails if a node grows by more than 10 % between the second and the
// last minute, or if a daemon exceeds 120 MB. Needs root for namespaces.

import { fileURLToPath } from 'node:url'
import { OurPeer } from '../test/support/testbed/peers.js'
import { interopSkipReason, pause, Testbed, until } from '../test/support/testbed/testbed.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { median, residentMegabytes } from './readings.js'

const SAMPLE_MS = 10_000
const GROWTH_MAX = 1.1
const DAEMON_BYTES_MAX = 120e6
const MESSAGE_BYTES = 4096
/** A steady load that leaves the machine room for others: 12 MB a second. */
const PER_SECOND = 3000

const options = readOptions({ minutes: { type: 'string', default: '10' } })
const minutes = Number(options.minutes)
const blocker = interopSkipReason()
if (blocker) {
  console.error(blocker)
  process.exit(2)
}

const corosync = fileURLToPath(new URL('../../bin/corosync', import.meta.url))
const testbed = await Testbed.create({ hosts: 3 })
let failed = false
try {
  testbed.configure({ transport: 'udpu' })
  const sender = new OurPeer(testbed.host(1))
  sender.start()
  for (const i of [2, 3]) testbed.host(i).start([corosync])
  await until('a ring of three', 30_000, async () => ((await sender.ring()).length === 3 ? true : undefined))
  const pids = [sender.engine.pid(), testbed.host(2).daemon!.pid(), testbed.host(3).daemon!.pid()]
  const samples: number[][] = []
  /**
   * The samples that are checked for growth. For the sender, they exclude the unused part of its main thread's heap.
   */
  const checked: number[][] = []
  const seconds = minutes * 60
  let loading = true
  const load = sender.flood({ group: 'soak', bytes: MESSAGE_BYTES, seconds, perSecond: PER_SECOND }).finally(() => {
    loading = false
  })
  while (loading) {
    await pause(SAMPLE_MS)
    const sample = pids.map(residentMegabytes)
    const { heapUsed, heapTotal, external, arrayBuffers } = await sender.memory()
    // V8 takes minutes to grow its young generation to full size, a one-time step of 17 MB that is reserved but unused.
    checked.push(sample.map((mb, i) => (i === 0 ? mb - (heapTotal - heapUsed) / 1e6 : mb)))
    samples.push(sample)
    const inside = [heapUsed, heapTotal, external, arrayBuffers].map(bytes => (bytes / 1e6).toFixed(1)).join(', ')
    console.log(
      `${(samples.length * SAMPLE_MS) / 1000} s: ${sample.map(mb => mb.toFixed(1)).join(' MB, ')} MB; ` +
        `sender's main thread: heap used, heap, external, buffers ${inside} MB`,
    )
  }
  const { sent, errors } = await load
  const perMinute = 60_000 / SAMPLE_MS
  const early = pids.map((_, i) => median(checked.slice(perMinute, 2 * perMinute).map(sample => sample[i]!)))
  const late = pids.map((_, i) => median(checked.slice(-perMinute).map(sample => sample[i]!)))
  console.log(`${minutes} minutes, ${sent} messages of ${MESSAGE_BYTES} B, ${errors} errors`)
  const rows: string[][] = []
  for (const [i, name] of ['sender with the library', 'daemon on node 2', 'daemon on node 3'].entries()) {
    const [atFirst, resident] = [samples.slice(perMinute, 2 * perMinute), samples.slice(-perMinute)].map(part =>
      median(part.map(sample => sample[i]!)),
    ) as [number, number]
    rows.push([name, `${atFirst.toFixed(0)} MB`, `${resident.toFixed(0)} MB`])
    const flat = late[i]! <= early[i]! * GROWTH_MAX
    const small = i === 0 || resident * 1e6 < DAEMON_BYTES_MAX
    console.log(
      `${name}: second minute ${early[i]!.toFixed(1)} MB, last minute ${late[i]!.toFixed(1)} MB, resident ${resident.toFixed(1)} MB${flat ? '' : ', GROWS'}${small ? '' : ', TOO MUCH'}`,
    )
    if (!flat || !small) failed = true
  }
  if (errors > 0) failed = true
  const how = `${sent} messages of ${MESSAGE_BYTES} B in ${minutes} minutes, ${errors} errors`
  const table = markdownTable(['resident memory', 'second minute', 'last minute'], rows)
  console.log(`${how}\n\n${table}`)
} finally {
  await testbed.down()
}
process.exit(failed ? 1 : 0)
