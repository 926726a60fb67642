// Checks the calls of our programs in a shell sample, without performing them. Each program's own parser reads the
// options, and subcommands are looked up in its usage text.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { amfTool } from '../../../src/cli/amf.js'
import { cfgtool } from '../../../src/cli/cfgtool.js'
import { cmapctl } from '../../../src/cli/cmapctl.js'
import { explain } from '../../../src/cli/explain.js'
import { keygen } from '../../../src/cli/keygen.js'
import { quorumtool } from '../../../src/cli/quorumtool.js'
import { servicesTool } from '../../../src/cli/services.js'
import { parseStandaloneOptions } from '../../../src/cli/standalone/options.js'
import { testcpg } from '../../../src/cli/testcpg.js'
import type { Tool } from '../../../src/cli/tool.js'
import { parseCommandLine } from '../../../src/daemon/options.js'

const ROOT = new URL('../../../../', import.meta.url)
const PROGRAMS = readdirSync(new URL('bin', ROOT))
const SCRIPTS = Object.keys(JSON.parse(readFileSync(new URL('package.json', ROOT), 'utf8')).scripts)
/** Each of these must exit at the first invalid option, before it acts. */
const TOOLS: Readonly<Record<string, Tool>> = {
  'corosync-amf': amfTool,
  'corosync-cfgtool': cfgtool,
  'corosync-cmapctl': cmapctl,
  'corosync-explain': explain,
  'corosync-keygen': keygen,
  'corosync-quorumtool': quorumtool,
  'corosync-services': servicesTool,
  testcpg,
}
const WITH_SUBCOMMANDS: readonly Tool[] = [amfTool, explain, servicesTool]
/** Appended to the options: the first must be the first error. The second stops a tool that took it as an argument. */
const INVALID_OPTIONS = ['-@', '-%']
const TOKEN = /#.*|[\n;&|()]|(?:'[^']*'|"[^"]*"|[^\s;&|()'"])+/g
const BEFORE_PROGRAM = /^(\w+=.*|sudo|exec|if|then|else|while|until|do|!)$/

export async function checkCommands(script: string): Promise<void> {
  for (const [path = '', ...args] of commandsOf(script)) {
    const program = basename(path)
    if (program === 'npm' && args[0] === 'run') assert.ok(SCRIPTS.includes(args[1]!), `unknown script ${args[1]}`)
    else if (program === 'corosync-node') parseStandaloneOptions(args)
    else if (program === 'corosync' || program === 'aisexec') {
      const parsed = parseCommandLine(args)
      if (parsed.kind === 'wrong') assert.fail(parsed.message)
    } else if (PROGRAMS.includes(program) || program.startsWith('corosync')) await checkTool(program, args)
  }
}

/** The words of each simple command. A loop variable of one letter stands for 1. */
function commandsOf(script: string): string[][] {
  const plain = script.replace(/\\\n| \d?[<>]+ ?\S+|docker compose .* exec \S+/g, ' ').replace(/\$[a-z]\b/g, '1')
  const commands: string[][] = [[]]
  for (const token of plain.match(TOKEN) ?? []) {
    const words = commands.at(-1)!
    if (/^[#\n;&|()]/.test(token)) commands.push([])
    else if (words.length > 0 || !BEFORE_PROGRAM.test(token)) words.push(token.replace(/(['"])(.*?)\1/gs, '$2'))
  }
  return commands
}

async function checkTool(program: string, args: readonly string[]): Promise<void> {
  const tool = TOOLS[program] ?? assert.fail(`${program} is misspelled, or missing from TOOLS`)
  const own = args.includes('--') ? args.slice(0, args.indexOf('--')) : args
  const [error = ''] = (await outputOf(tool, [...own, ...INVALID_OPTIONS])).split('\n')
  assert.ok(/invalid option -- '@'(\. See .* --help\.)?$/.test(error), `${program} ${own.join(' ')}: ${error}`)
  if (!WITH_SUBCOMMANDS.includes(tool)) return
  const usage = await outputOf(tool, ['--help'])
  const withArgument: readonly string[] = usage.match(/-[\w-]+(?= [A-Z])/g) ?? []
  const command = own.find((word, at) => !word.startsWith('-') && !withArgument.includes(own[at - 1] ?? ''))
  const entry = new RegExp(`(${program} \\[?|^  (\\w+, )?)${command}[\\s,\\]]`, 'm')
  assert.ok(command === undefined || entry.test(usage), `${program} has no subcommand ${command}`)
}

async function outputOf(tool: Tool, args: readonly string[]): Promise<string> {
  const lines: string[] = []
  await tool(args, { out: line => lines.push(line), err: line => lines.push(line) })
  return lines.join('\n')
}
