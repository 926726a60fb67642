// What the tools share: their output, their exit, and the access to the daemon's services. A tool is a function from
// its arguments to an exit status.

import { basename } from 'node:path'
import { escapeControls } from '../base/printable.js'
import { textBytes } from '../base/wire/text.js'
import { errorText } from '../engine/config/errors.js'
import { ClusterError } from '../library/core/errors.js'
import type { ServiceAccess } from '../library/core/service-client.js'
import { daemonAccess, daemonOptions } from '../library/remote/daemon-access.js'
import { nameProcess } from './process-name.js'

export interface Terminal {
  /** One line, or several; the last newline is added. Bytes that are no UTF-8 stand as in base/wire/text.ts. */
  out(text: string): void
  err(text: string): void
}

/**
 * Once nothing can be written any more, the status with which the program ends: 0 when nobody reads, 1 when there is no
 * room.
 */
let unwritable: 0 | 1 | undefined

const TERMINAL: Terminal = {
  out: text => {
    if (unwritable !== undefined) process.exit(unwritable)
    process.stdout.write(textBytes(`${text}\n`))
  },
  err: text => process.stderr.write(`${text.replace(/[^\n]+/g, escapeControls)}\n`),
}

export type Tool = (args: readonly string[], terminal: Terminal) => Promise<number>

/**
 * Runs a tool as a program. A reader that has seen enough (`| head`) ends it quietly, with the next line that it would
 * write: what the last one announced is still done. A full disk ends it in the same way, but not quietly.
 */
export async function runTool(tool: Tool, args: readonly string[]): Promise<void> {
  nameProcess()
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (unwritable !== undefined) return
    unwritable = error.code === 'EPIPE' ? 0 : 1
    if (unwritable === 0) return
    TERMINAL.err(`${basename(process.argv[1] ?? '')}: cannot write the output: ${errorText(error)}`)
    process.exitCode = 1
  })
  // There is nowhere to say so.
  process.stderr.on('error', () => {})
  const status = await tool(args, TERMINAL)
  process.exitCode = unwritable === 1 ? 1 : status
}

/** Ends a tool with this status; its message is written first, where there is one. */
export class Failure extends Error {
  readonly status: number

  constructor(message: string, status = 1) {
    super(message)
    this.status = status
  }
}

/** The status of a tool that may end with a Failure, or lose its daemon. */
export async function statusOf(run: Promise<number>, terminal: Terminal): Promise<number> {
  try {
    return await run
  } catch (error) {
    if (!(error instanceof Failure || error instanceof ClusterError)) throw error
    if (error.message !== '') terminal.err(error.message)
    return error instanceof Failure ? error.status : 1
  }
}

/** A tool waits as long as the tools of the C engine do for a daemon that is starting. */
export function toolAccess(): ServiceAccess {
  return daemonAccess(daemonOptions())
}

/** The number by which older messages tell an error, and the name by which newer ones do. Others are thrown on. */
export function errorOf(error: unknown): { readonly number: number; readonly name: string } {
  if (!(error instanceof ClusterError)) throw error
  return { number: error.number, name: error.code }
}
