// corosync-blackbox without a daemon: files that are given, and what a dead daemon has left.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { blackbox } from '../../../src/cli/blackbox.js'
import { FlightRecorder } from '../../../src/runtime/log/flight-recorder.js'
import { flightSample } from '../../support/captures/flight-samples.js'
import { runTool } from '../../support/tools/run-tool.js'

const own = { ...process.env }
let folder = ''

before(() => {
  folder = mkdtempSync(join(tmpdir(), 'corosync-blackbox-'))
  process.env.TZ = 'UTC'
  process.env.COROSYNC_IPC_PREFIX = `nobody-${process.pid}-`
  process.env.COROSYNC_MAIN_CONFIG_FILE = join(folder, 'corosync.conf')
  writeFileSync(join(folder, 'corosync.conf'), `system {\n  state_dir: ${folder}\n}\n`)
})
after(() => {
  process.env = own
  rmSync(folder, { recursive: true })
})

describe('corosync-blackbox', () => {
  it('reports that no flight data exists', async () => {
    assert.deepEqual(await runTool(blackbox, []), {
      exit: '1',
      stdout: '',
      stderr:
        'Failed to initialize the cmap API. Error CS_ERR_LIBRARY\n' +
        `corosync-blackbox: ${folder}/fdata: No such file or directory\n`,
    })
  })

  it('prints the flight data of a crashed daemon from its state directory', async () => {
    const recorder = new FlightRecorder(4096)
    recorder.record({ timeMs: 0, level: 'crit', subsystem: 'MAIN', message: 'last words' })
    recorder.save(join(folder, 'fdata'))
    const { exit, stdout, stderr } = await runTool(blackbox, [])
    assert.equal(exit, '0')
    assert.match(stdout, /\ncrit {4}Jan 01 00:00:00\.000 daemon\(0\):8: last words\n$/)
    assert.match(
      stderr,
      /\ncorosync-blackbox: the daemon is not responding; these are the last records that it wrote, until 1970-01-01 00:00:00\n$/,
    )
  })

  it('prints a file of the C daemon as qb-blackbox does', async () => {
    const { file, printed } = flightSample('corosync-3.1.7')
    const path = join(folder, 'saved')
    writeFileSync(path, file)
    const stdout = `Dumping the contents of ${path}\n${printed}`
    assert.deepEqual(await runTool(blackbox, [path]), { exit: '0', stdout, stderr: '' })
  })

  it('prints the readable part of a damaged file, and fails', async () => {
    const path = join(folder, 'damaged')
    writeFileSync(path, flightSample('formats').file.subarray(0, 500))
    const { exit, stdout, stderr } = await runTool(blackbox, [path])
    assert.equal(exit, '1')
    assert.match(stdout, /main\(16\):0: 1 -2 /)
    assert.match(stderr, /^corosync-blackbox: .*damaged is damaged, records are missing: the file is truncated/)
  })

  it('accepts only one file', async () => {
    const { exit, stderr } = await runTool(blackbox, ['a', 'b'])
    assert.equal(exit, '1')
    assert.match(stderr, /^usage: corosync-blackbox /)
  })
})
