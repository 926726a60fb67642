import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { configurationText } from '../../../src/connection/embedded/node-description.js'
import { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'

const COROSYNC = fileURLToPath(new URL('../../../../bin/corosync', import.meta.url))

describe("the daemon's command line in the process list", { skip: unless('binding') }, () => {
  let folder: string
  let pidFile: string
  let args: string[]

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-command-line-'))
    pidFile = join(folder, 'pid')
    const file = join(folder, 'zwölf nodes.conf')
    const ring = configurationText({
      nodeId: 1,
      nodes: [{ nodeId: 1, address: '127.0.0.1' }],
      port: await freePort(),
      removeSlowNodes: false,
    })
    const logging = `logging {\nto_syslog: no\nto_logfile: yes\nlogfile: ${folder}/log\n}\n`
    writeFileSync(file, `${ring}${logging}system {\nstate_dir: ${folder}\nsched_rr: no\n}\n`)
    args = ['-c', file, '-l', pidFile]
  })
  afterEach(() => rmSync(folder, { recursive: true }))

  /** Runs Node.js with these arguments, and returns what other processes see of the daemon. */
  async function shown(command: readonly string[], cwd = folder): Promise<string[]> {
    const read = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '')
    const env = { PATH: process.env.PATH, COROSYNC_IPC_PREFIX: `corosync-command-line-${process.pid}-` }
    const child = new Child(process.execPath, [...command, ...args], { cwd, env })
    try {
      await eventually(() => read(join(folder, 'log')).includes('ready to provide service'))
      const pid = Number(read(pidFile))
      assert.equal(read(`/proc/${pid}/comm`), 'corosync\n')
      return read(`/proc/${pid}/cmdline`).replace(/\0+$/, '').split('\0')
    } finally {
      if (Number(read(pidFile)) > 0) process.kill(Number(read(pidFile)), 'SIGTERM')
      await eventually(() => !existsSync(pidFile))
      await child.stop()
    }
  }

  it("shows the daemon's path and arguments, without Node.js and its options", async () => {
    assert.deepEqual(await shown(['--no-deprecation', COROSYNC, '-f']), [COROSYNC, '-f', ...args])
  })

  it('is the same when the daemon runs in the background', async () => {
    assert.deepEqual(await shown([COROSYNC]), [COROSYNC, '-f', ...args])
  })

  it('begins with corosync when the daemon is started by a relative path', async () => {
    const [first, ...rest] = await shown(['corosync', '-f'], dirname(COROSYNC))
    assert.match(first ?? '', /(^|\/)corosync$/)
    assert.deepEqual(rest, ['-f', ...args])
  })

  it('begins with corosync when the daemon is started under another name', async () => {
    symlinkSync(COROSYNC, join(folder, 'engine'))
    assert.deepEqual(await shown([join(folder, 'engine'), '-f']), ['corosync', '-f', ...args])
  })
})
