// A supervised process for tests. Each instance reports its number and the stored data, and then performs its action
// from the list in the first argument.
import { supervised } from '../../../src/connection/supervision/child.js'

const DEEDS: Readonly<Record<string, () => unknown>> = {
  exit: () => process.exit(3),
  /** Blocks the event loop, and ignores the warning signal. */
  hang: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0),
  /** Reports the warning signal, and exits. */
  rest: () => {
    process.on('SIGTERM', () => process.send!({ warned: sam.instance }, () => process.exit(0)))
    setInterval(() => {}, 1000)
    process.send!({ resting: sam.instance })
  },
  /** On the warning signal, reports to its supervisor that it is finished, and exits. */
  close: () => {
    process.on('SIGTERM', async () => {
      await sam.finish()
      process.stdout.write('closed\n', () => process.exit(0))
    })
    setInterval(() => {}, 1000)
    process.send!({ resting: sam.instance })
  },
  /** Only echoes messages. */
  listen: () => {
    process.on('message', message => {
      if (typeof message === 'string') process.send!({ heard: message })
    })
  },
  store: async () => {
    await sam.store(`${Buffer.from(sam.data)}x`)
    process.exit(4)
  },
  finish: async () => {
    await sam.finish()
    process.exit(7)
  },
  fail: () => sam.failed(),
  unwell: () => setInterval(() => {}, 1000),
  unchecked: () => setInterval(() => {}, 1000),
}

const deeds = process.argv[2]!.split(',')
// The warning can arrive as soon as the process is watched.
if (deeds.includes('hang')) process.on('SIGTERM', () => {})
const isUnwell = () => deeds[sam?.instance - 1] === 'unwell'
let sam = undefined as unknown as Awaited<ReturnType<typeof supervised>>
sam = await supervised({ check: deeds[0] === 'unchecked' ? (null as never) : () => !isUnwell() })
process.send!({ instance: sam.instance, data: `${Buffer.from(sam.data)}` })
await DEEDS[deeds[sam.instance - 1]!]!()
