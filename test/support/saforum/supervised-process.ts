// A supervised program for tests. Each instance does what its place in the first argument says, and tells the test its
// number and the stored data before that.
import { supervised } from '../../../src/library/supervision/child.js'

/** Blocks the event loop. */
function hang(): never {
  for (;;);
}

const DEEDS: Readonly<Record<string, () => unknown>> = {
  exit: () => process.exit(3),
  hang,
  /** As a program that would react to the warning if it could. */
  deaf: () => {
    process.on('SIGTERM', () => {})
    hang()
  },
  /** Says goodbye when it is warned. */
  rest: () => {
    process.on('SIGTERM', () => process.send!({ warned: sam.instance }, () => process.exit(0)))
    setInterval(() => {}, 1000)
    process.send!({ resting: sam.instance })
  },
  /** The same, after it has told its supervisor that it is finished. */
  close: () => {
    process.on('SIGTERM', async () => {
      await sam.finish()
      process.stdout.write('closed\n', () => process.exit(0))
    })
    setInterval(() => {}, 1000)
    process.send!({ resting: sam.instance })
  },
  /** Has nothing to do but to listen. */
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
const isUnwell = () => deeds[sam?.instance - 1] === 'unwell'
let sam = undefined as unknown as Awaited<ReturnType<typeof supervised>>
sam = await supervised({ check: deeds[0] === 'unchecked' ? (null as never) : () => !isUnwell() })
process.send!({ instance: sam.instance, data: `${Buffer.from(sam.data)}` })
await DEEDS[deeds[sam.instance - 1]!]!()
