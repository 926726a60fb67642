// Measures what `secauth` and passive redundant rings cost, with the multicast file and the protocol of corosync 1.4.
// The rings take turns, and each is compared with one that has neither. Needs root. --write records the table.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeKey } from '../test/support/testbed/knet-ring.js'
import { converged, createCluster } from '../test/support/testbed/peers.js'
import { interopSkipReason, type Testbed } from '../test/support/testbed/testbed.js'
import { refuse } from './command-line.js'
import { bytesTitle, type LoadedRing, measureLoad } from './load-table.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { expectQuiet } from './quiet.js'
import { recordTable } from './record.js'

const FORMATION_MS = 30_000
const RINGS = [
  { name: '`secauth: off`', secauth: 'off', links: 1 },
  { name: '`secauth: on`', secauth: 'on', links: 1 },
  { name: 'two passive rings, `secauth: off`', secauth: 'off', links: 2 },
  { name: 'two passive rings, `secauth: on`', secauth: 'on', links: 2 },
] as const

const options = readOptions({
  rounds: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '1' },
  sizes: { type: 'string', default: '1024,65536' },
  write: { type: 'boolean', default: false },
})

function configure(testbed: Testbed, { secauth, links }: (typeof RINGS)[number]): void {
  const key = secauth === 'on' ? `keyfile: ${writeKey(join(testbed.directory, 'authkey'), 1)}\n` : ''
  const interfaces = Array.from(
    { length: links },
    (_, ring) =>
      `interface {\nringnumber: ${ring}\nbindnetaddr: 10.77.${ring}.0\nmcastaddr: 239.192.${ring}.1\nmcastport: 5405\n}\n`,
  ).join('')
  for (const { index, configFile, logFile } of testbed.hosts) {
    const totem = `version: 2\nnodeid: ${index}\nsecauth: ${secauth}\n${key}rrp_mode: ${links > 1 ? 'passive' : 'none'}`
    const logging = `logging {\nto_syslog: no\nto_logfile: yes\nlogfile: ${logFile}\n}\n`
    writeFileSync(configFile, `totem {\n${totem}\n${interfaces}}\nsystem {\nsched_rr: no\n}\n${logging}`)
  }
}

const blocker = interopSkipReason()
if (blocker) refuse(blocker)
await expectQuiet(options.write)
const plan = {
  sizes: options.sizes.split(',').map(Number),
  rounds: Number(options.rounds),
  seconds: Number(options.seconds),
}
const testbeds: Testbed[] = []
try {
  const rings: LoadedRing<string>[] = []
  for (const ring of RINGS) {
    const { testbed, peers } = await createCluster(['daemon', 'daemon', 'daemon'], { links: ring.links, record: false })
    testbeds.push(testbed)
    configure(testbed, ring)
    for (const peer of peers) peer.start()
    await converged(peers, [1, 2, 3], FORMATION_MS)
    rings.push({ engine: ring.name, peers })
  }
  const rows = (await measureLoad(rings, plan)).flatMap(({ size, flood }) =>
    RINGS.map(({ name }) => {
      const rate = flood.get(name)!
      const ratio = rate / flood.get(RINGS[0].name)!
      return [`${bytesTitle(size)}, ${name}`, rate.toFixed(0), ((rate * size) / 1e6).toFixed(1), ratio.toFixed(2)]
    }),
  )
  const table = figureTable(['message and ring', 'msg/s', 'MB/s', 'ratio to the plain ring'], rows)
  console.log(table)
  const how = `medians of ${plan.rounds} runs of ${plan.seconds} s after one to warm up, rings in turns`
  if (options.write) recordTable('old-rings', how, table)
} finally {
  await Promise.all(testbeds.map(testbed => testbed.down()))
}
