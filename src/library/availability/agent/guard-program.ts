// A process beside an agent. It starts the agent's components, and ends them when the agent has ended or does not say
// in time that they may go on. It is a process of its own, so it does that whatever state the agent is in. In: messages
// on standard input, and the agent's process id as its argument. Out: reports on descriptor 3. It listens at a name of
// its own until everything has ended.

import { type ChildProcess, spawn } from 'node:child_process'
import { createWriteStream, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { constants, getPriority, setPriority } from 'node:os'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'
import type { GuardedCommand, GuardMessage, GuardReport } from './guard-messages.js'
import { hostClock } from './host-clock.js'
import { GroupLife, signalGroup } from './process-table.js'

/** The clock is read at least this often: timers stand still while the host is asleep. */
const LOOK_MS = 250
/** How long processes may take to end that were killed. */
const KILLED_MS = 1000
const GONE_MS = 5
const OWNER = Number(process.argv[2])
const REPORTS = createWriteStream('', { fd: 3 }).on('error', () => {})
const USUAL_PRIORITY = getPriority()

const groups = new Set<number>()
const last = new Map<string, { readonly command: GuardedCommand; readonly timeoutMs: number }>()
const folders = new Set<string>()
/** Until when components may run, for each agent of the program. */
const leases = new Map<string, number>()
/** Everything has been ended, and the agent has not been given more time since. */
let isOver = false
/** Until when the program must have said that it does not hang. */
let awakeUntil = Number.POSITIVE_INFINITY
let timer: NodeJS.Timeout | undefined

function take(message: GuardMessage): void {
  switch (message.do) {
    case 'listen':
      createServer(socket => socket.on('error', () => {}))
        .on('error', () => {})
        .listen(message.name)
      break
    case 'start':
      look()
      if (isOver && !message.isEnding) report({ id: message.id, outcome: 'the time is over for which it may run' })
      else start(message.id, message.command)
      break
    case 'forget':
      groups.delete(message.group)
      break
    case 'keep':
      last.set(message.key, message)
      break
    case 'folder':
      folders.add(message.path)
      break
    case 'drop':
      last.delete(message.key)
      break
    case 'lease':
      if (message.until === null) leases.delete(message.key)
      else leases.set(message.key, message.until)
      if (message.until !== null && message.until > hostClock()) isOver = false
      look()
      break
    case 'awake':
      awakeUntil = message.until
      look()
  }
}

function report(line: GuardReport): void {
  REPORTS.write(`${JSON.stringify(line)}\n`)
}

function start(id: number, command: GuardedCommand): void {
  const child = run(command)
  const { pid } = child
  if (pid !== undefined) {
    groups.add(pid)
    report({ id, pid })
  }
  child.on('error', ({ message }) => report({ id, outcome: message }))
  child.on('exit', (code, signal) => report({ id, outcome: code ?? `ended by ${signal}` }))
}

/** What it prints appears where the agent's own output does. */
function run({ path, arguments: words, environment }: GuardedCommand): ChildProcess {
  prioritize(USUAL_PRIORITY)
  const stdio = ['ignore', 'inherit', 'inherit'] as const
  const child = spawn(path, words, { cwd: '/', env: environment, stdio: [...stdio], detached: true })
  prioritize(constants.priority.PRIORITY_HIGHEST)
  return child
}

/** The guard has little to do, and must not wait for busy programs. Some users may not have that. */
function prioritize(priority: number): void {
  try {
    setPriority(priority)
  } catch {
    // It is as urgent as the agent.
  }
}

function look(): void {
  clearTimeout(timer)
  const now = hostClock()
  if (Math.min(...leases.values()) <= now) {
    leases.clear()
    isOver = true
    endAll()
  }
  // Once the agent has ended, the parent is another process.
  if (awakeUntil <= now && process.ppid === OWNER) process.kill(OWNER, 'SIGKILL')
  const next = Math.min(awakeUntil, ...leases.values())
  if (next !== Number.POSITIVE_INFINITY) timer = setTimeout(look, Math.min(Math.max(next - now, 1), LOOK_MS))
}

async function endAll(): Promise<void> {
  const killed = [...groups].filter(group => signalGroup(group, 'SIGKILL'))
  groups.clear()
  const commands = [...last.values()]
  last.clear()
  await Promise.all([...killed.map(gone), ...commands.map(each => runLast(each.command, each.timeoutMs))])
}

async function gone(group: number): Promise<void> {
  const life = new GroupLife(group)
  for (let waitedMs = 0; waitedMs < KILLED_MS && life.isThere; waitedMs += GONE_MS) await pause(GONE_MS)
}

function runLast(command: GuardedCommand, timeoutMs: number): Promise<void> {
  return new Promise(resolve => {
    const child = run(command)
    const late = setTimeout(() => child.pid !== undefined && signalGroup(child.pid, 'SIGKILL'), timeoutMs)
    const settle = () => {
      clearTimeout(late)
      resolve()
    }
    child.on('error', settle)
    child.on('exit', settle)
  })
}

prioritize(constants.priority.PRIORITY_HIGHEST)
// A service manager may send these to all processes of a service. This one ends last.
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT'] as const) process.on(signal, () => {})
createInterface({ input: process.stdin })
  .on('line', line => take(JSON.parse(line) as GuardMessage))
  .on('close', async () => {
    await endAll()
    for (const folder of folders) rmSync(folder, { recursive: true, force: true })
    process.exit()
  })
