// An application that counts its starts in a stateDir, and the check that a build of it keeps that count.

import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Child } from '../processes/child.js'
import { freePort } from '../processes/free-port.js'

const START_MS = 60_000

/** A module that defines `countStart`. */
export const COUNTER_SOURCE = `
import { startNode } from 'corosync-ts'
async function countStart() {
  const nodes = [{ nodeId: 1, address: '127.0.0.1' }]
  const config = { nodeId: 1, nodes, port: Number(process.env.RING_PORT) }
  const cluster = await startNode({ config, stateDir: process.env.STATE_DIR })
  await cluster.ready()
  console.log('start ' + (await cluster.map('counters').increment('starts')) + ' on ' + cluster.engine)
}
`

/** Starts and kills the program twice. Resolves with its engine. `trigger` makes it call `countStart`. */
export async function checkCounter(program: string, trigger?: (child: Child) => Promise<void>): Promise<string> {
  const cwd = dirname(program)
  const settings = { STATE_DIR: mkdtempSync(join(cwd, 'state-')), RING_PORT: String(await freePort()) }
  let engine = ''
  for (const count of [1, 2]) {
    const child = new Child(process.execPath, [program], { cwd, env: { ...process.env, ...settings } })
    try {
      await trigger?.(child)
      await child.until(/start \d+ on \w+\n/, START_MS)
      assert.match(child.stdout + child.stderr, new RegExp(`start ${count} on`))
      engine = /start \d+ on (\w+)/.exec(child.stdout)![1]!
    } finally {
      await child.stop()
    }
  }
  return engine
}
