// The plan that .ci/run follows.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { describe, it } from 'node:test'

const ROOT = new URL('../../../../', import.meta.url)

function plan(...args: string[]) {
  return spawnSync(process.execPath, ['scripts/ci-plan.mjs', ...args], { cwd: ROOT, encoding: 'utf8' })
}

describe('the CI plan with --all', () => {
  const [first, ...lines] = plan('--all').stdout.trimEnd().split('\n')

  it('includes all mutation tests, the fast test tier, and every file of the other tiers', () => {
    const files = readdirSync(new URL('test', ROOT), { recursive: true, encoding: 'utf8' })
      .filter(file => file.endsWith('.test.ts') && !/^(unit|isolated)\//.test(file))
      .map(file => `test/${file.replace('.test.ts', '')}`)
    assert.equal(first, 'share 1/1')
    assert.ok(lines.includes('script test'))
    assert.deepEqual(lines.flatMap(line => line.match(/(?<= )test\/.*/) ?? []).sort(), files.sort())
  })

  it('names only steps that exist in .ci/run', () => {
    const script = readFileSync(new URL('.ci/run', ROOT), 'utf8')
    const steps = script.match(/(?<=^test_step .*' |\(jobs_of )\w+/gm)!
    assert.deepEqual([...new Set(['fast', ...lines.map(line => line.split(' ')[0])])].sort(), steps.sort())
  })
})

describe('the CI plan script', () => {
  it('rejects an unknown option or shard number', () => {
    for (const args of [['--share', '0'], ['--share=99'], ['--share'], ['--all', '--share', '1'], ['all']]) {
      const { status, stdout, stderr } = plan(...args)
      assert.deepEqual({ status, stdout }, { status: 2, stdout: '' })
      assert.match(stderr, /--share K with K from 1 to \d+/)
    }
  })
})
