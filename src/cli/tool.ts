// Code shared by all tools: output, exit handling, and access to the daemon's services. A tool is a function from its
// arguments to an exit status.

import { basename } from 'node:path'
import { escapeControls } from '../base/printable.js'
import { nameProcess } from '../base/sys/process-name.js'
import { PACKAGE_VERSION } from '../base/version.js'
import { textBytes } from '../base/wire/text.js'
import { ClusterError } from '../connection/core/errors.js'
import type { ServiceAccess } from '../connection/core/service-client.js'
import { daemonAccess, daemonOptions } from '../connection/daemon-ipc/daemon-access.js'
import { errorText } from '../engine/config/errors.js'

export interface Terminal {
  /** Prints text and appends a newline. Bytes that are not valid UTF-8 are represented as in base/wire/text.ts. */
  out(text: string): void
  err(text: string): void
}

/** The exit status once standard output has failed: 0 for a closed pipe, 1 for other errors such as a full disk. */
let unwritable: 0 | 1 | undefined

let hasAbandonedWork = false

const TERMINAL: Terminal = {
  out: text => {
    if (unwritable !== undefined) process.exit(unwritable)
    process.stdout.write(textBytes(`${text}\n`))
  },
  err: text => process.stderr.write(`${text.replace(/[^\n]+/g, escapeControls)}\n`),
}

export type Tool = (args: readonly string[], terminal: Terminal) => Promise<number>

/** The output of `--version`. */
export function versionLine(): string {
  return `${basename(process.argv[1] ?? '')} (corosync-ts) ${PACKAGE_VERSION}`
}

/** `--version` is not an option of getopt, where it would make `--ver` for `--verbose` ambiguous. */
async function runOrShowVersion(tool: Tool, args: readonly string[]): Promise<number> {
  if (args[0] !== '--version') return tool(args, TERMINAL)
  TERMINAL.out(versionLine())
  return 0
}

/**
 * Runs a tool as a process. If the reader closes the pipe (`| head`), the tool exits quietly at its next write, so an
 * action that it has already announced still completes. A full disk stops it in the same way, with an error message.
 */
export async function runTool(tool: Tool, args: readonly string[]): Promise<void> {
  nameProcess()
  // Without a handler, Node.js would open its debugger, through which any local user can run code in this process.
  process.on('SIGUSR1', () => {})
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (unwritable !== undefined) return
    unwritable = error.code === 'EPIPE' ? 0 : 1
    if (unwritable === 0) return
    TERMINAL.err(`${basename(process.argv[1] ?? '')}: cannot write the output: ${errorText(error)}`)
    process.exitCode = 1
  })
  // A failure of standard error cannot be reported.
  process.stderr.on('error', () => {})
  const status = await runOrShowVersion(tool, args)
  process.exitCode = unwritable === 1 ? 1 : status
  if (hasAbandonedWork) process.exit()
}

/** Makes the process exit when the tool returns. A connection to a frozen daemon would keep it running. */
export function exitWhenDone(): void {
  hasAbandonedWork = true
}

/** An error that makes the tool print its message, if any, and exit with `status`. */
export class Failure extends Error {
  readonly status: number

  constructor(message: string, status = 1) {
    super(message)
    this.status = status
  }
}

/** Awaits a tool and converts a Failure or ClusterError into a message and an exit status. */
export async function statusOf(run: Promise<number>, terminal: Terminal): Promise<number> {
  try {
    return await run
  } catch (error) {
    if (!(error instanceof Failure || error instanceof ClusterError)) throw error
    if (error.message !== '') terminal.err(error.message)
    return error instanceof Failure ? error.status : 1
  }
}

/** Access to the daemon, which waits for a starting daemon as long as the C tools do. */
export function toolAccess(): ServiceAccess {
  return daemonAccess(daemonOptions())
}

/**
 * The number and name of a ClusterError; older C messages print the number, newer ones the name. Rethrows other errors.
 */
export function errorOf(error: unknown): { readonly number: number; readonly name: string } {
  if (!(error instanceof ClusterError)) throw error
  return { number: error.number, name: error.code }
}
