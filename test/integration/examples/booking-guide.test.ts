// One small run of `npm run campaign booking`, and the shell commands of its guide as they are printed.

import assert from 'node:assert/strict'
import { readFileSync, rmdirSync, rmSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { runGuide } from '../../support/booking/guide.js'
import { newStateFolder } from '../../support/library/loopback.js'
import { Child } from '../../support/processes/child.js'
import { WAIT_MS } from '../../support/processes/eventually.js'
import { unless } from '../../support/requirements.js'
import { blocksOf } from '../../support/tools/page-examples.js'

const PAGE = 'docs/how-to/replicate.md'
const ROOT = new URL('../../../../', import.meta.url)

describe('the booking service on three real nodes', { skip: unless('loopback network'), timeout: 600_000 }, () => {
  it('keeps every acknowledged booking through the steps of its guide', async t => {
    const directory = newStateFolder('corosync-guide-')
    await runGuide({ nodes: 3, megabytes: 0, directory, stallMs: WAIT_MS, report: line => t.diagnostic(line) })
    rmdirSync(directory)
  })

  it('prints what its guide shows', { skip: unless('namespaces', 'ip', 'curl', 'openssl') }, async t => {
    const cwd = newStateFolder('corosync-guide-')
    symlinkSync(new URL('dist', ROOT), join(cwd, 'dist'))
    const script = blocksOf(PAGE)
      .filter(({ language }) => language === 'sh' || language === 'console')
      .map(({ language, code }) => (language === 'sh' ? `{\n${code}} >&2\n` : code))
    // The namespaces have the guide's ports free, and end all nodes with the shell.
    const args = ['-npf', '--kill-child', 'bash', '-exc', `ip link set lo up\n${script.join('')}`]
    const shell = new Child('unshare', args, { cwd, env: { PATH: `${dirname(process.execPath)}:${process.env.PATH}` } })
    t.after(() => shell.stop())
    assert.equal((await shell.ended).code, 0, `${shell.stderr}see ${cwd}`)
    const transcripts = readFileSync(new URL(PAGE, ROOT), 'utf8').match(/(?<=^```console\n)[^`]+/gm)!
    assert.equal(shell.stdout, transcripts.join('').replace(/^\$ .*\n/gm, ''))
    rmSync(cwd, { recursive: true })
  })
})
