// Reverse lookups for tool output. They run in a getent child process, which uses the same sources and can be killed.
// An in-process lookup would block the tool's exit for ten seconds or more if a name server does not respond.

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** The lookup timeout. A working name server responds much faster. */
const ANSWER_MS = 2000

/** Looks up all addresses concurrently. Addresses that do not resolve in time are omitted from the result. */
export async function hostNames(
  addresses: readonly string[],
  timeoutMs = ANSWER_MS,
): Promise<ReadonlyMap<string, string>> {
  const names = new Map<string, string>()
  await Promise.all(
    [...new Set(addresses)].map(async address => {
      const name = await nameOf(address, timeoutMs)
      if (name !== undefined) names.set(address, name)
    }),
  )
  return names
}

async function nameOf(address: string, timeoutMs: number): Promise<string | undefined> {
  try {
    const { stdout } = await promisify(execFile)('getent', ['hosts', address], { timeout: timeoutMs })
    return stdout.split(/\s+/)[1] || undefined
  } catch {
    return undefined
  }
}
