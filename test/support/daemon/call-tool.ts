// Calls a tool in the test's process, with the environment of a test daemon. That saves the start of a process.

import type { Tool } from '../../../src/cli/tool.js'
import { runTool } from '../tools/run-tool.js'

/**
 * Calls must not overlap. A process can hold only one replica of a service, so the tool needs a coordination server to
 * use a service that the test itself holds.
 */
export async function callTool(environment: NodeJS.ProcessEnv, tool: Tool, args: readonly string[]) {
  const original = process.env
  process.env = { ...original, ...environment }
  try {
    const { exit, stdout, stderr } = await runTool(tool, args)
    return { code: Number(exit), stdout, stderr }
  } finally {
    process.env = original
  }
}
