// The only process in the guest of the power-cut campaign: three embedded nodes, each with its own disk. It reports
// what the map holds, and then writes until the power is cut. It reports on the serial console, one line per event:
//
//   has NODE SERIES COUNT   on that node, the first COUNT keys of the series have the right value
//   loaded                  all of the above are reported
//   ack SERIES COUNT        the first COUNT writes of the series are acknowledged

import { constants, promises, writeSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { setPriority } from 'node:os'
import { DiskPool } from '../../../src/base/sys/disk-pool.js'
import { diskThreads } from '../../../src/base/sys/disk-threads.js'

const NODE_IDS = [1, 2, 3]
const WRITERS_PER_NODE = 4
/** Batches within one sector, across sectors, and across pages. */
const VALUE_BYTES = [10, 100, 700, 10, 5000, 100, 20_000]
/** Software emulation is slow. */
const TOKEN_MS = 10_000

function say(line: string): void {
  writeSync(1, `${line}\n`)
}

function expectedValue(series: string, index: number): string {
  return `${series}/${index} `.padEnd(VALUE_BYTES[index % VALUE_BYTES.length]!, String(index))
}

/** Turns the library into a build without fsync. */
async function disableSyncs(): Promise<void> {
  // Disk threads would not see these changes.
  diskThreads.isEnabled = false
  const { open } = promises
  const handle = await open('/', 'r')
  Object.assign(Object.getPrototypeOf(handle), { sync: async () => {}, datasync: async () => {} })
  await handle.close()
  promises.open = (path, flags, mode) =>
    open(path, typeof flags === 'number' ? flags & ~constants.O_DSYNC : flags, mode)
  syncBuiltinESMExports()
}

const boot = Number(process.env.boot)
if (process.env.fsync === 'no') await disableSyncs()
// Every second boot writes as corosync-node and the coordination server do.
else if (boot % 2 === 1) diskThreads.substitute = new DiskPool()
const { startNode } = await import('../../../src/index.js')
const { SERVICE_NAMES } = await import('../../../src/node/operations/services.js')
// The replicas of the unused services would take most of the time of a boot.
;(SERVICE_NAMES as string[]).splice(0, SERVICE_NAMES.length, 'maps')

const nodes = NODE_IDS.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
const clusters = await Promise.all(
  NODE_IDS.map(nodeId =>
    startNode({
      config: { nodeId, nodes, token: TOKEN_MS },
      stateDir: `/disk${nodeId}`,
      logLevel: 'notice',
      log: ({ level, message }) => say(`log node ${nodeId} ${level}: ${message}`),
    }),
  ),
)
// This applies to the main thread only, with which three ring threads compete for one slow core.
setPriority(-10)
const maps = clusters.map(cluster => cluster.map<string>('power-cuts'))

for (const [i, map] of maps.entries()) {
  let entries: ReadonlyMap<string, string> | undefined
  // The campaign has the deadline.
  while (entries === undefined) {
    entries = await map.entries().catch(async error => {
      say(`log node ${NODE_IDS[i]} cannot read yet: ${error}`)
      return new Promise<undefined>(resolve => setTimeout(resolve, 1000, undefined))
    })
  }
  for (const series of new Set([...entries.keys()].map(key => key.split('/')[0]!))) {
    let count = 0
    while (entries.get(`${series}/${count}`) === expectedValue(series, count)) count++
    say(`has ${NODE_IDS[i]} ${series} ${count}`)
  }
}
say('loaded')

await Promise.all(
  Array.from({ length: WRITERS_PER_NODE * maps.length }, async (_, writer) => {
    const series = `${boot}.${writer}`
    for (let index = 0; ; index++) {
      await maps[writer % maps.length]!.set(`${series}/${index}`, expectedValue(series, index))
      say(`ack ${series} ${index + 1}`)
    }
  }),
)
