// `npm run bench NAME` and `npm run campaign NAME`.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'

const ROOT = new URL('../../../../', import.meta.url)

function run(script: string, ...args: string[]) {
  return spawnSync(process.execPath, [`scripts/${script}.mjs`, ...args], { cwd: ROOT, encoding: 'utf8' })
}

for (const [script, typo, meant, defaultOption] of [
  ['bench', 'rign', 'ring', '--quick'],
  ['campaign', 'replica', 'replicas', '--seeds'],
] as const) {
  describe(`npm run ${script}`, () => {
    it('lists the available programs, and the options of the default program', () => {
      const { status, stdout } = run(script, '--help')
      assert.equal(status, 0)
      assert.match(stdout, new RegExp(`^  ${meant} `, 'm'))
      assert.ok(stdout.includes(defaultOption))
    })

    it('rejects an unknown program name', () => {
      const { status, stderr } = run(script, typo)
      assert.equal(status, 2)
      assert.equal(stderr, `${script}: unknown name '${typo}'; 'npm run ${script} help' lists all names\n`)
    })
  })
}

describe('`npm run campaign` without a program name', () => {
  it('treats a file argument as the saved state to resume from', t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-campaign-'))
    t.after(() => rmSync(folder, { recursive: true }))
    const state = join(folder, 'state.json')
    const { status, stderr } = run('campaign', state, '--seeds', '1..1', '--nodes', '3', '--jobs', '1')
    assert.equal(status, 0, stderr)
    assert.ok(existsSync(state))
  })
})

describe('a program started by `npm run bench NAME` or `npm run campaign NAME`', () => {
  it('receives the command-line options', () => {
    const { status, stdout } = run('campaign', 'fuzz-knet', '--packets', '10000')
    assert.equal(status, 0)
    assert.match(stdout, /^10000 packets/m)
  })

  it('determines the exit status of the npm script', () => {
    const { status, stderr } = run('bench', 'alarms', '--huors', '1')
    assert.equal(status, 1)
    assert.match(stderr, /'--huors'.*--hours VALUE \(default: 24\)/s)
  })

  it('prints its usage for --help even if it takes only positional arguments', () => {
    assert.match(run('campaign', 'amf', '--help').stdout, /^usage: npm run campaign amf -- .*story SEED\n$/)
  })
})
