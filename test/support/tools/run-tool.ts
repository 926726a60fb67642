// A tool of our own inside the test's process: what it prints, and its exit status, as transcripts write them.

import type { Tool } from '../../../src/cli/tool.js'

export async function runTool(tool: Tool, args: readonly string[]) {
  let stdout = ''
  let stderr = ''
  const exit = await tool(args, {
    out: text => {
      stdout += `${text}\n`
    },
    err: text => {
      stderr += `${text}\n`
    },
  })
  return { exit: String(exit), stdout, stderr }
}
