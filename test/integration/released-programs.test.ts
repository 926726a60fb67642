// Programs that were written for earlier releases compile with the declarations of this package.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { THIS_BUILD } from '../support/releases/release.js'

const HEAD = `import type * as node from 'corosync-ts'
import type * as network from 'corosync-ts/client'
declare const cluster: node.Cluster
declare const client: network.ClusterClient
const map = client.map<number>('settings')
`

/** Every call that returned a Tracking in 0.2.0, and returns a DisposableTracking since 0.3.0. */
const TRACKINGS = [
  `map.watch()`,
  `cluster.map('settings').watch()`,
  `cluster.followLeader('master')`,
  `client.followLeader('master')`,
  `(await cluster.channel('news')).subscribe()`,
  `(await client.channel('news')).subscribe()`,
  `cluster.cfg.trackShutdown()`,
  `cluster.cmap.track('totem.')`,
  `cluster.quorum.track()`,
  `cluster.votequorum.track()`,
]

const PROGRAMS = {
  'hand-written.mts': `
function tracking<Event>(): node.Tracking<Event> {
  return { async stop() {}, async *[Symbol.asyncIterator]() {} }
}
const fake: network.MapTracking<number> = { ...tracking<never>(), entries: new Map(), revision: 0, unreadable: new Map() }
const options: node.SuperviseOptions[] = [
  { quorum: { track: async () => tracking<node.QuorumTrackEvent>() } },
  { quorum: cluster.quorum },
]
let watch: network.MapTracking<number> = await map.watch()
watch = fake`,
  'annotated.mts': TRACKINGS.map((call, i) => `const tracking${i}: node.Tracking<unknown> = await ${call}`).join('\n'),
  'disposed.mts': `
${TRACKINGS.map((call, i) => `await using tracking${i} = await ${call}`).join('\n')}
const all: node.DisposableTracking<unknown>[] = [${TRACKINGS.map((_, i) => `tracking${i}`)}]
const resume = (afterRevision: number): Promise<network.DisposableMapTracking<number>> => map.watch('', { afterRevision })
let watch = await map.watch()
watch = await resume(watch.revision)`,
}

it('application code written for 0.2.0 and 0.3.0 that uses the exported Tracking type still compiles', t => {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-programs-'))
  t.after(() => rmSync(folder, { recursive: true }))
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(THIS_BUILD, join(folder, 'node_modules/corosync-ts'))
  for (const [name, text] of Object.entries(PROGRAMS)) writeFileSync(join(folder, name), HEAD + text)
  const modules = join(THIS_BUILD, 'node_modules')
  const flags = '--noEmit --strict --skipLibCheck --module nodenext --target es2022 --lib esnext --types node'.split(
    ' ',
  )
  const args = [...flags, '--typeRoots', join(modules, '@types'), ...Object.keys(PROGRAMS)]
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(modules, 'typescript/bin/tsc'), ...args], {
    cwd: folder,
    encoding: 'utf8',
  })
  assert.equal(status, 0, stdout + stderr)
})
