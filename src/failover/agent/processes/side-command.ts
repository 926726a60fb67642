// Runs a command on which no service depends: a notification, or the test of a fence device. The guard does not know
// it, so it needs no lease, and delays no stop if it hangs. In: the command. Out: its exit code and last output.

import { once } from 'node:events'
import { escapeControls } from '../../../base/printable.js'
import { secretsOfCommand } from '../../../engine/config/amf/secrets.js'
import type { CommandEnd } from '../components/monitor-results.js'
import { outcomeText, type TimedCommand } from '../guard/guard-messages.js'
import { guardOf } from '../guard/process-guard.js'
import type { Host } from '../host/host.js'
import { resultWithin } from './long-timer.js'
import { OutputMask } from './output-mask.js'

/**
 * The shell kills its process group when descriptor 3 closes, so even if this process is killed. It also loads the
 * program, for which `spawn` would block if the disk hangs.
 */
const WRAPPER = `{ read _ <&3; kill -KILL 0; } >/dev/null &
"$@" 3<&- 2>&1
status=$?; kill $!; wait; exit $status`
const OUTPUT_BYTES_MAX = 400
/** The wait for the end of the output, which a background process may keep open. */
const OUTPUT_MS = 500

export type RunSideCommand = (command: TimedCommand, signal: AbortSignal) => Promise<CommandEnd>

/** Kills the command after its timeout, or when the signal aborts. Never rejects. */
export function runSideCommand(host: Host, command: TimedCommand, signal: AbortSignal): Promise<CommandEnd> {
  return run(host, command, signal).catch(({ message }: Error) => ({
    outcome: message,
    text: outcomeText(command, message, ''),
  }))
}

async function run(host: Host, command: TimedCommand, signal: AbortSignal): Promise<CommandEnd> {
  signal.throwIfAborted()
  const child = host.spawn('/bin/sh', ['-c', WRAPPER, 'sh', command.path, ...command.arguments], {
    cwd: '/',
    env: { PATH: host.env.PATH ?? '', ...command.environment },
    detached: true,
    stdio: ['pipe', 'pipe', 'ignore', 'pipe'],
  })
  await once(child, 'spawn')
  try {
    for (const stream of child.stdio) stream?.on('error', () => {})
    const mask = new OutputMask([...guardOf(host).secrets, ...secretsOfCommand(command)])
    let tail = Buffer.alloc(0)
    child.stdout!.on('data', (chunk: Buffer) => {
      tail = Buffer.concat([tail, mask.push(chunk)]).subarray(-OUTPUT_BYTES_MAX)
    })
    const drained = new Promise(resolve => child.stdout!.once('close', resolve))
    child.stdin!.end(command.input)
    const exit = await resultWithin(host, command.timeoutMs, once(child, 'exit', { signal }))
    if (exit !== undefined) await resultWithin(host, OUTPUT_MS, drained)
    const outcome = exit && (exit[0] ?? `killed by ${exit[1]}`)
    const output = Buffer.concat([tail, mask.rest]).toString()
    return { outcome, text: outcomeText(command, outcome, escapeControls(output.trim().replace(/\s+/g, ' '))) }
  } finally {
    for (const stream of child.stdio) stream?.destroy()
    child.unref()
  }
}
