// Builds the test programs of the libraries on the stream socket, and runs the one with the mock daemon.

import { execFile } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { CLibraries } from '../saforum/c-programs.js'

/** The assertions are those of the SA Forum tests, and callbacks have more parameters than a test needs. */
export const TEST_FLAGS = ['-idirafter', 'c/include/corosync', '-Wno-unused-parameter']

export async function compileTest(libraries: CLibraries, name: 'groups' | 'mock'): Promise<string> {
  const flags = await libraries.flagsOf('cpg', 'quorum', 'votequorum', 'confdb', 'cfg')
  return libraries.compile(`test/support/c-ipc/${name}.c`, ...TEST_FLAGS, ...flags)
}

/** Returns the standard output. */
export async function runMock(program: string, name: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
  const env = { COROSYNC_IPC_DIR: mkdtempSync(join(dirname(program), 'run-')), ...variables }
  return (await promisify(execFile)(program, [name], { env, maxBuffer: Number.POSITIVE_INFINITY })).stdout
}
