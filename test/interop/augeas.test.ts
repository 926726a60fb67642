// The Augeas lens reads every example, and every recorded file that the C daemon accepts.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { interopSkip } from '../support/testbed/testbed.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

describe('the Augeas lens for corosync.conf', { skip: interopSkip() }, () => {
  it('parses every example, and every recorded file that the C daemon accepts', () => {
    const recorded = readFileSync(join(ROOT, 'test/data/config/expected.json'), 'utf8')
    const { cases }: { cases: { id: string; exit: number }[] } = JSON.parse(recorded)
    const files = [
      ...readdirSync(join(ROOT, 'conf'))
        .filter(name => name.startsWith('corosync.conf.'))
        .map(name => join(ROOT, 'conf', name)),
      ...cases
        .filter(({ exit }) => exit === 0)
        .map(({ id }) => join(ROOT, 'test/data/config/cases', id, 'corosync.conf')),
    ]
    const options = ['--noautoload', '--include', join(ROOT, 'packaging/augeas')]
    const transforms = files.flatMap(file => ['--transform', `Corosync incl ${file}`])
    const input = 'errors\nmatch /files//totem\n'
    const output = execFileSync('augtool', [...options, ...transforms], { input, encoding: 'utf8' })
    assert.match(output, /^ *\(no errors\)$/m)
    for (const file of files) assert.ok(output.includes(`/files${file}/totem`), file)
  })
})
