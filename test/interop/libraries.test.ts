// Every function of the stock C libraries against our daemon: scripts of calls (test/data/libraries) whose results and
// callbacks were recorded from C daemons. INTEROP_RECORD=1 records them again.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { compileClient, LIBRARIES } from '../support/testbed/clients.js'
import { LibraryScript } from '../support/testbed/library-script.js'
import { type DaemonKind, ringsOfOurs, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import type { RingConfig } from '../support/testbed/testbed.js'
import { interopSkip } from '../support/testbed/testbed.js'

interface Script {
  readonly name: string
  readonly nodes: number
  /** For the title. Default: the library of that name. */
  readonly subject?: string
  readonly config?: Partial<RingConfig>
}

const SCRIPTS: readonly Script[] = [
  { name: 'cpg', nodes: 2 },
  { name: 'cmap', nodes: 2 },
  { name: 'cfg', nodes: 2 },
  { name: 'quorum', nodes: 3 },
  { name: 'votequorum', nodes: 2 },
  {
    name: 'votequorum-device',
    subject: 'libvotequorum quorum device',
    nodes: 2,
    config: { quorum: '  device {\n    model: test\n    votes: 1\n    timeout: 4000\n    sync_timeout: 2000\n  }' },
  },
]

const RECORD = process.env.INTEROP_RECORD === '1'
const RINGS: readonly (readonly DaemonKind[])[] = RECORD
  ? [['c', 'c', 'c']]
  : ringsOfOurs(['ours', 'ours', 'ours'], ['ours', 'c', 'c'])

describe('the scriptable C test clients', { skip: interopSkip() }, () => {
  for (const library of LIBRARIES) {
    it(`call every function of lib${library}`, () => {
      const symbols = (args: readonly string[]) =>
        spawnSync('nm', args, { encoding: 'utf8' })
          .stdout.split('\n')
          .flatMap(line => /[TU] (\w+)/.exec(line)?.[1] ?? [])
          .filter(symbol => symbol.startsWith(library === 'cfg' ? 'corosync_cfg_' : `${library}_`))
          .sort()
      const linked = spawnSync('ldd', [compileClient(library)], { encoding: 'utf8' }).stdout
      const path = new RegExp(`lib${library}\\.so\\S* => (\\S+)`).exec(linked)?.[1]
      assert.ok(path, linked)
      const offered = symbols(['-D', '--defined-only', path])
      assert.ok(offered.length > 0)
      assert.deepEqual(symbols(['-D', '--undefined-only', compileClient(library)]), offered)
    })
  }
})

for (const kinds of RINGS) {
  describe(`the stock C libraries on ${ringTitle(kinds)} return the same results as were recorded with C daemons`, {
    skip: interopSkip(),
  }, () => {
    for (const { name, subject = `lib${name}`, nodes, config } of SCRIPTS) {
      it(`for a script of ${subject} calls`, async () => {
        const cluster = await ServiceCluster.form(kinds.slice(0, nodes), config)
        try {
          const script = new LibraryScript(cluster, name)
          if (RECORD) await script.record()
          else assert.equal((await script.play()).join('\n\n'), '')
        } finally {
          await cluster.down()
        }
      })
    }
  })
}
