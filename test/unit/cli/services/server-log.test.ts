// logger_subsys in the coordination server.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { ServerLog } from '../../../../src/cli/services/server-log.js'
import { until, WAIT_MS } from '../../../support/processes/eventually.js'

it('the coordination server logs each SA Forum service with the level and file of its logger_subsys', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-server-log-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const logfile = join(folder, 'ckpt.log')
  const lines: string[] = []
  const log = new ServerLog(line => lines.push(line), true)
  assert.equal(log.logsCalls, false)
  const sections = [
    { subsys: 'CKPT', debug: 'on', to_logfile: 'yes', logfile },
    { subsys: 'LCK', syslog_priority: 'err', logfile_priority: 'err' },
  ]
  const keys = sections.flatMap(section =>
    Object.entries(section).map(
      ([key, value]) => [`logging.logger_subsys.${section.subsys}.${key}`, { type: 'str', value }] as const,
    ),
  )
  log.update(new Map(keys))
  for (const name of ['saCkptInitialize', 'saEvtInitialize', 'saCkptFinalize']) log.call(name, 7, 1)
  for (const message of ['sa locks', 'sa events', 'locks'])
    log.record({ timeMs: 0, level: 'notice', subsystem: 'CPG', message })
  assert.deepEqual(lines, [
    'corosync-services: debug: [CKPT] saCkptInitialize returned 1. pid=7',
    'corosync-services: debug: [CKPT] saCkptFinalize returned 1. pid=7',
    'corosync-services: notice: [EVT] sa events',
    'corosync-services: notice: locks',
  ])
  const written = (): string => readFileSync(logfile, { encoding: 'utf8', flag: 'a+' })
  await until('both lines', WAIT_MS, () => /Initialize.*\n.*\[CKPT *\] saCkptFinalize/.exec(written()) ?? undefined)
})

it('the coordination server traces entry to and exit from SA Forum calls with the tags enter and leave', () => {
  const lines: string[] = []
  const log = new ServerLog(line => lines.push(line.replace(/.*debug: /, '')), false)
  const keys = {
    debug: 'on',
    'logger_subsys.LCK.subsys': 'LCK',
    'logger_subsys.LCK.debug': 'on',
    'logger_subsys.LCK.tags': 'enter|leave',
  }
  log.update(new Map(Object.entries(keys).map(([key, value]) => [`logging.${key}`, { type: 'str', value }])))
  for (const name of ['saLckInitialize', 'saEvtInitialize']) for (const rc of [undefined, 1]) log.call(name, 7, rc)
  assert.deepEqual(lines, [
    '[LCK] ENTERING request saLckInitialize. pid=7',
    '[LCK] LEAVING request saLckInitialize, which returned 1. pid=7',
    '[EVT] saEvtInitialize returned 1. pid=7',
  ])
})
