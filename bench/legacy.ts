// Compares throughput and latency on the 1.4 and 2.4 protocols with the C daemons of those versions, with and without
// encryption. These daemons are not packaged: COROSYNC_LEGACY_14 and COROSYNC_LEGACY_24 name their installation
// directories. --write records the tables in docs/reference/measurements.md.

import {
  createLegacyRing,
  type LegacyRing,
  type LegacyVersion,
  legacySkip,
} from '../test/support/testbed/legacy-peers.js'
import { converged } from '../test/support/testbed/peers.js'
import { bytesTitle, type LoadedRing, type LoadRow, measureLoad, type PathRow, pathTable } from './load-table.js'
import { readOptions } from './options.js'
import { expectQuiet } from './quiet.js'
import { recordTable } from './record.js'

const NODES = 3
const FORMATION_MS = 30_000

/** The totem settings of each security mode, keyed by its row title. */
const SECURITIES: Readonly<Record<LegacyVersion, Readonly<Record<string, string>>>> = {
  '1.4': {
    'in the clear': '  secauth: off\n',
    'SOBER-128': '  secauth: on\n  crypto_accept: new\n',
    NSS: '  secauth: on\n  crypto_accept: new\n  crypto_type: nss\n',
  },
  '2.4': {
    'in the clear': '  crypto_cipher: none\n  crypto_hash: none\n',
    'aes256/sha1': '  crypto_cipher: aes256\n  crypto_hash: sha1\n',
    '3des/md5': '  crypto_cipher: 3des\n  crypto_hash: md5\n',
  },
}

type Engine = 'ours' | 'legacy'

const options = readOptions({
  versions: { type: 'string', default: '1.4,2.4' },
  /** Run only the security modes whose name contains this text. Defaults to all. */
  security: { type: 'string', default: '' },
  transport: { type: 'string', default: 'udpu' },
  rounds: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '1' },
  sizes: { type: 'string', default: '1024,65536' },
  write: { type: 'boolean', default: false },
})
const plan = {
  sizes: options.sizes.split(',').map(Number),
  rounds: Number(options.rounds),
  seconds: Number(options.seconds),
}

async function measure(version: LegacyVersion, ring: LegacyRing): Promise<LoadRow<Engine>[]> {
  const rings: (LoadedRing<Engine> & { down(): Promise<void> })[] = []
  try {
    for (const engine of ['legacy', 'ours'] as const) {
      const kinds = Array.from({ length: NODES }, () => engine)
      const { testbed, peers } = await createLegacyRing(version, kinds, ring)
      rings.push({ engine, peers, down: () => testbed.down() })
      for (const peer of peers) peer.start()
    }
    const members = Array.from({ length: NODES }, (_, i) => i + 1)
    for (const { peers } of rings) await converged(peers, members, FORMATION_MS)
    return await measureLoad(rings, plan)
  } finally {
    await Promise.all(rings.map(ring => ring.down()))
  }
}

await expectQuiet(options.write)
const transport = options.transport as LegacyRing['transport']
const how = `three nodes over ${transport}, medians of ${plan.rounds} runs of ${plan.seconds} s after one to warm up, engines in turns`
const missing: string[] = []
for (const version of options.versions.split(',') as LegacyVersion[]) {
  const blocker = legacySkip(version)
  if (blocker) {
    missing.push(`no ring of ${version}: ${blocker}`)
    continue
  }
  const rows: PathRow<Engine>[] = []
  for (const [security, totem] of Object.entries(SECURITIES[version])) {
    if (!security.includes(options.security)) continue
    const loads = await measure(version, { transport, totem })
    rows.push(...loads.map(load => ({ title: `${security}, ${bytesTitle(load.size)}`, load })))
  }
  const table = pathTable(rows, { own: 'ours', other: ['legacy', version === '1.4' ? '1.4.10' : '2.4.6'] })
  console.log(`\nProtocol of ${version}: ${how}\n\n${table}`)
  if (options.write) recordTable(`legacy-${version}`, how, table)
}
if (missing.length > 0) {
  console.error(missing.join('; '))
  process.exitCode = 1
}
