// The file that stores a campaign's progress. Each command has its own state format, and a file holds the state of one
// command.

import { mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { replaceFile } from '../replace-file.js'

/** The file cannot be read or written, or has no progress of this command; the message names it and says why. */
export class StateFileError extends Error {}

/** The fields common to all state formats. */
interface AnyState {
  readonly version: 1
}

const VERSION = 1

/**
 * Reads the state, or returns undefined if the file does not exist. `field` must be unique to this command's state, so
 * that another command's file is rejected.
 */
export function readStateFile<State extends AnyState>(file: string, field: keyof State & string): State | undefined {
  let text: string
  try {
    text = readFileSync(file, 'utf8')
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
    throw new StateFileError(error instanceof Error ? error.message : String(error))
  }
  let state: unknown
  try {
    state = JSON.parse(text)
  } catch (error) {
    throw new StateFileError(`${file} is not JSON: ${error instanceof Error ? error.message : String(error)}`)
  }
  if (typeof state !== 'object' || state === null || !('version' in state))
    throw new StateFileError(`${file} does not hold the progress of a campaign`)
  if (state.version !== VERSION) throw new StateFileError(`${file} was written by another version of corosync-sim`)
  if (!(field in state)) throw new StateFileError(`${file} holds the progress of another command of corosync-sim`)
  return state as State
}

export function writeStateFile(file: string, state: object): void {
  try {
    mkdirSync(dirname(file), { recursive: true })
    replaceFile(file, `${JSON.stringify(state, null, 2)}\n`)
  } catch (error) {
    throw new StateFileError(error instanceof Error ? error.message : String(error))
  }
}
