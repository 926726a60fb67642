// Runs `npm run example:failover` as a process, with timers for a busy machine.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { Child } from '../support/processes/child.js'
import { eventually } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { unless } from '../support/requirements.js'
import { editedExample } from '../support/tools/edited-example.js'

const EXAMPLES = new URL('../../examples/', import.meta.url)
const SOURCES = ['failover/session-server.ts', 'failover/session-client.ts', 'c/session-server.c']

/** The example's own leases expire at every stall. */
const EDITS = {
  'failover.js': { 'SERVING_MS = 1500': 'SERVING_MS = 200' },
  'failover/node.js': { 'continueAfterMs: 500': 'continueAfterMs: 6000' },
  'failover/session-server.js': {},
  'failover/session-client.js': { 'REPLY_MS = 200': 'REPLY_MS = 5000' },
  'loopback.js': {},
}

/** Processes of the example with that port among their arguments. */
function leftOver(port: string): readonly string[] {
  return readdirSync('/proc').filter(name => {
    try {
      const line = readFileSync(`/proc/${name}/cmdline`, 'utf8')
      return /failover\/[\w-]+\.js/.test(line) && line.split('\0').includes(port)
    } catch {
      return false
    }
  })
}

describe('the example session server', { skip: unless('loopback network') }, () => {
  it('loses no step when its process and then its node are killed, and leaves no process running', async t => {
    const project = editedExample(t, EDITS)
    const port = String(await freePort())
    const story = new Child(process.execPath, [join(project, 'failover.js'), port])
    try {
      assert.equal((await story.ended).code, 0, story.stdout + story.stderr)
      const [, lost, next] = /Node (\d) is killed\..*Node (\d) is active/s.exec(story.stdout) ?? []
      assert.notEqual(next, lost, story.stdout)
      assert.match(story.stdout, / \d+ steps acknowledged, 0 lost, 0 wrong totals; longest gap \d+ ms\n$/)
      await eventually(() => leftOver(port).length === 0)
    } finally {
      await story.stop()
    }
  })
})

describe('each program of the guide to stateful failover', () => {
  it('has at most 100 lines', () => {
    for (const name of SOURCES) {
      const text = readFileSync(new URL(`../../examples/${name}`, EXAMPLES), 'utf8')
      assert.ok(text.trimEnd().split('\n').length <= 100, name)
    }
  })
})
