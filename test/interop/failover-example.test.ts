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
const SOURCES = ['failover.ts', 'failover/node.ts', 'failover/counter.ts']

/** The example's own leases expire at every stall, and its client keeps a core busy. */
const EDITS = {
  'failover.js': { 'now() + 1500': 'now() + 200', 'pause(5)': 'pause(100)' },
  'failover/node.js': { 'continueAfterMs: 500': 'continueAfterMs: 6000' },
  'failover/counter.js': {},
  'loopback.js': {},
}

/** Nodes of the example with that port among their arguments. */
function leftOver(port: string): readonly string[] {
  return readdirSync('/proc').filter(name => {
    try {
      const line = readFileSync(`/proc/${name}/cmdline`, 'utf8')
      return /failover\/node\.js/.test(line) && line.split('\0').includes(port)
    } catch {
      return false
    }
  })
}

describe('the example web service with failover', { skip: unless('loopback network') }, () => {
  it('keeps its visitor count when a node is killed, and leaves no process running', async t => {
    const project = editedExample(t, EDITS)
    const port = String(await freePort())
    const story = new Child(process.execPath, [join(project, 'failover.js'), port])
    try {
      assert.equal((await story.ended).code, 0, story.stdout + story.stderr)
      const [, lost, next] = /Node (\d) has .* The node is killed\.\n.*Node (\d) welcomes/.exec(story.stdout) ?? []
      assert.notEqual(next, lost, story.stdout)
      assert.match(story.stdout, /No visit was lost/)
      await eventually(() => leftOver(port).length === 0)
    } finally {
      await story.stop()
    }
  })
})

describe('the source code of the failover example', () => {
  it('has fewer than 100 lines, not counting comments', () => {
    const lines = SOURCES.flatMap(name => readFileSync(new URL(`../../examples/${name}`, EXAMPLES), 'utf8').split('\n'))
    assert.ok(lines.filter(line => !/^\s*(\/\/|\/\*\*|\*|$)/.test(line)).length < 100)
  })
})
