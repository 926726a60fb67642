// `npm start`: three processes (story-node.ts) share a distributed lock and a durable map. The lock holder is killed,
// and another node takes over. Then all are killed, and the map returns from their disks. The output fits one screen.
// With `--stay`, the cluster keeps running and takes commands.

import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { ADDRESSES, bindError, requireAddresses } from './loopback.js'

const NODE = fileURLToPath(new URL('./story-node.js', import.meta.url))
/** Timeouts of the whole demonstration, and of one step. */
const STORY_MS = 300_000
const STEP_MS = 60_000
const PORT_ATTEMPTS = 20

const coloured = process.stdout.isTTY === true && !process.env.NO_COLOR

function paint(code: number, text: string): string {
  return coloured ? `\u001b[${code}m${text}\u001b[0m` : text
}

function print(who: string, code: number, text: string): void {
  const seconds = (performance.now() / 1000).toFixed(2).padStart(6)
  console.log(`${paint(2, `${seconds} s`)}  ${paint(code, who.padEnd(6))}  ${text}`)
}

function tell(text: string): void {
  print('', 0, paint(1, text))
}

/** A child process that runs story-node.ts. */
class StoryNode {
  readonly id: number
  readonly #process: ChildProcess
  readonly #lines: string[] = []
  #waiting: (() => void)[] = []
  #over = false

  constructor(id: number, port: number) {
    this.id = id
    this.#process = spawn(process.execPath, [NODE, String(id), String(port), stateDir, ...ADDRESSES])
    children.add(this.#process)
    this.#process.once('exit', () => {
      this.#over = true
      children.delete(this.#process)
      this.#wake()
    })
    for (const stream of [this.#process.stdout!, this.#process.stderr!]) {
      createInterface({ input: stream }).on('line', line => {
        print(`node ${id}`, 31 + id, line.replace(/^> /, ''))
        this.#lines.push(line)
        this.#wake()
      })
    }
  }

  /** Waits for a matching line of output, starting at the position `mark`. */
  async line(pattern: RegExp, mark = 0): Promise<string> {
    const late = AbortSignal.timeout(STEP_MS)
    late.addEventListener('abort', () => this.#wake())
    for (let i = mark; ; i++) {
      for (; i < this.#lines.length; i++) if (pattern.test(this.#lines[i]!)) return this.#lines[i]!
      if (this.#over) throw new Error(`node ${this.id} exited before it printed '${pattern.source}'`)
      if (late.aborted) throw new Error(`node ${this.id} did not print '${pattern.source}' within ${STEP_MS / 1000} s`)
      await new Promise<void>(resolve => this.#waiting.push(resolve))
      i--
    }
  }

  /** Sends a command, and resolves with the reply. */
  async type(command: string): Promise<string> {
    const mark = this.#lines.length
    this.#process.stdin!.write(`${command}\n`)
    return (await this.line(/^> /, mark)).slice(2)
  }

  async expect(command: string, expected: string): Promise<void> {
    const reply = await this.type(command)
    if (reply !== expected) throw new Error(`node ${this.id} replied '${reply}' instead of '${expected}'`)
  }

  async kill(): Promise<void> {
    this.#process.kill('SIGKILL')
    while (!this.#over) await new Promise<void>(resolve => this.#waiting.push(resolve))
  }

  /** Shuts the node down cleanly. */
  async end(): Promise<void> {
    this.#process.stdin!.end()
    while (!this.#over) await new Promise<void>(resolve => this.#waiting.push(resolve))
  }

  #wake(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const resolve of waiting) resolve()
  }
}

const stateDir = mkdtempSync(join(tmpdir(), 'corosync-story-'))
const children = new Set<ChildProcess>()
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL')
  rmSync(stateDir, { recursive: true, force: true, maxRetries: 5 })
})
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => process.exit(1))

/** A port that is free on all three addresses. */
async function freePort(): Promise<number> {
  for (let i = 0; i < PORT_ATTEMPTS; i++) {
    const port = 20_000 + Math.floor(Math.random() * 20_000)
    const errors = await Promise.all(ADDRESSES.map(address => bindError(address, port)))
    if (errors.every(error => error === undefined)) return port
  }
  throw new Error(`no UDP port is free on ${ADDRESSES.join(', ')}`)
}

async function story(port: number): Promise<StoryNode[]> {
  const startAll = () => [new StoryNode(1, port), new StoryNode(2, port), new StoryNode(3, port)] as const

  tell(`Three nodes start on this machine, UDP port ${port}.`)
  const [one, two, three] = startAll()
  await Promise.all([one, two, three].map(node => node.expect('ready', 'is ready')))

  tell('They share a lock, and a map that is stored on disk.')
  await one.type('lock')
  await one.line(/^holds the lock/)
  await two.type('lock')
  await one.expect('set order-1 paid', 'wrote order-1 = paid')
  await three.expect('get order-1', 'reads order-1 = paid')

  tell('Node 1 is killed (SIGKILL). Node 2 takes over.')
  await one.kill()
  await two.line(/^holds the lock/)
  await two.expect('set order-2 sent', 'wrote order-2 = sent')

  tell('Nodes 2 and 3 are killed too. All restart from their disks.')
  await Promise.all([two.kill(), three.kill()])
  const nodes = startAll()
  await Promise.all(nodes.map(node => node.expect('list', 'reads {"order-1":"paid","order-2":"sent"}')))
  tell('No write was lost. The code: examples/story-node.ts')
  return [...nodes]
}

const HELP = `The cluster keeps running. Commands:
  1 set KEY VALUE    set a key on node 1 (also: delete KEY, get KEY, list, lock)
  kill 2             kill node 2
  start 2            start node 2 again
  quit               stop the cluster (also: Ctrl-C)`

async function stay(nodes: StoryNode[], port: number): Promise<void> {
  console.log(HELP)
  const running = new Map(nodes.map(node => [node.id, node]))
  for await (const line of createInterface({ input: process.stdin })) {
    const [first = '', second = '', ...rest] = line.trim().split(' ')
    const node = running.get(Number(first)) ?? running.get(Number(second))
    if (first === 'quit') break
    if (running.has(Number(first)) && second !== '') {
      // Replies are printed as they arrive.
      node?.type([second, ...rest].join(' ')).catch((error: Error) => tell(error.message))
    } else if (first === 'kill' && node !== undefined) {
      running.delete(node.id)
      await node.kill()
    } else if (first === 'start' && node === undefined && ['1', '2', '3'].includes(second)) {
      running.set(Number(second), new StoryNode(Number(second), port))
    } else console.log(HELP)
  }
  await Promise.all([...running.values()].map(node => node.end()))
}

const { values } = parseArgs({ options: { stay: { type: 'boolean', default: false } } })
const limit = setTimeout(() => {
  console.error(`The demonstration did not finish within ${STORY_MS / 1000} s.`)
  process.exit(1)
}, STORY_MS)
try {
  await requireAddresses()
  const port = await freePort()
  const nodes = await story(port)
  clearTimeout(limit)
  if (values.stay) await stay(nodes, port)
  else await Promise.all(nodes.map(node => node.end()))
} catch (error) {
  console.error(`The demonstration failed: ${(error as Error).message}`)
  process.exitCode = 1
}
process.exit()
