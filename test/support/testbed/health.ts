// `corosync-explain health` on a host of a testbed.

import { fileURLToPath } from 'node:url'
import { type CommandResult, type Host, until } from './testbed.js'

const TOOL_MS = 60_000

export function toolOn(host: Host, name: string, ...args: readonly string[]): Promise<CommandResult> {
  const program = fileURLToPath(new URL(`../../../../bin/${name}`, import.meta.url))
  return host.run(process.execPath, [program, ...args], TOOL_MS)
}

/** The exit code, a space, and the output. */
export async function healthOn(host: Host, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await toolOn(host, 'corosync-explain', 'health', ...args)
  return `${code} ${stdout}${stderr}`.trimEnd()
}

/** Waits until the cluster has noticed a change. Returns the matching result. */
export function healthReaches(host: Host, wanted: RegExp, ...args: readonly string[]): Promise<string> {
  let last = ''
  const look = async (): Promise<string | undefined> => {
    last = await healthOn(host, ...args)
    return wanted.test(last) ? last : undefined
  }
  return until(`health on host ${host.index} to match ${wanted}`, 90_000, look, () => last)
}
