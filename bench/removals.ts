// Runs embedded nodes with `removeSlowNodes` on loopback, beside CPU hogs, and counts the removals. With --pause-ms it
// also stops one node after the other. It fails if a lock, a leadership, a job, an ephemeral entry or an acknowledged
// write is lost, and then keeps the logs.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Child } from '../test/support/processes/child.js'
import { freePort } from '../test/support/processes/free-port.js'
import { readOptions } from './options.js'

const NODE = fileURLToPath(new URL('./removals-node.js', import.meta.url))
/** Longer than a node is kept out. */
const WAIT_MS = 120_000
/** A hog exits with its parent. */
const HOG = `while (process.ppid === ${process.pid}) for (let i = 0; i < 1e8; i++);`

const options = readOptions({
  minutes: { type: 'string', default: '30' },
  nodes: { type: 'string', default: '3' },
  hogs: { type: 'string', default: '4' },
  'pause-ms': { type: 'string', default: '0' },
  'pause-every-s': { type: 'string', default: '60' },
  engine: { type: 'string', default: 'native' },
})

function numberOf(name: keyof typeof options, min: number): number {
  const value = Number(options[name])
  if (Number.isFinite(value) && value >= min) return value
  console.error(`--${name} must be a number of at least ${min}, not '${options[name]}'`)
  process.exit(1)
}

const minutes = numberOf('minutes', 0)
const hogCount = numberOf('hogs', 0)
const pauseMs = numberOf('pause-ms', 0)
const everyMs = numberOf('pause-every-s', 1) * 1000
const nodes = Array.from({ length: numberOf('nodes', 3) }, (_, i) => ({ nodeId: i + 1, address: `127.0.0.${i + 1}` }))
const port = await freePort()
const stateDir = mkdtempSync(join(tmpdir(), 'corosync-removals-'))
const children = nodes.map(({ nodeId }) => {
  const config = { nodeId, nodes, port, removeSlowNodes: true }
  return new Child(process.execPath, [NODE, JSON.stringify({ config, stateDir, engine: options.engine })])
})
const hogs: Child[] = []
try {
  await Promise.all(children.map(child => child.until(/^ready$/m, WAIT_MS)))
  while (hogs.length < hogCount) hogs.push(new Child(process.execPath, ['-e', HOG]))
  const end = performance.now() + minutes * 60_000
  let pauses = 0
  while (pauseMs > 0 && performance.now() + everyMs < end) {
    await pause(everyMs)
    const victim = children[pauses++ % children.length]!
    victim.kill('SIGSTOP')
    await pause(pauseMs)
    victim.kill('SIGCONT')
  }
  await pause(Math.max(0, end - performance.now()))
  for (const child of children) child.kill('SIGUSR2')
  await Promise.all(children.map(child => child.until(/^done: .*\n/m, WAIT_MS)))
  const lines = children.flatMap(({ stdout }, i) => stdout.split('\n').map(line => `node ${i + 1}: ${line}`))
  const count = (word: string): number => lines.filter(line => line.includes(`: ${word} `)).length
  console.log(lines.filter(line => /: (LOST|done)/.test(line)).join('\n'))
  console.log(
    `${minutes} min, ${hogCount} hogs, ${pauses} pauses: ${count('removed')} removals, ${count('LOST')} losses`,
  )
  process.exitCode = count('LOST') === 0 ? 0 : 1
} finally {
  await Promise.all([...hogs, ...children].map(child => child.stop()))
  if (process.exitCode === 0) rmSync(stateDir, { recursive: true })
  else {
    for (const [i, { stderr }] of children.entries()) writeFileSync(join(stateDir, `${i + 1}.log`), stderr)
    console.error(`The logs are in ${stateDir}.`)
  }
}
