// corosync-cpgtool: lists the cluster's closed process groups and their members. Its options, messages and exit codes
// match the C tool (spec: tools 5). `--json` prints machine-readable output (docs/reference/monitoring.md).

import { printableJson } from '../base/printable.js'
import { textBytes } from '../base/wire/text.js'
import { GroupDirectory } from '../connection/core/group-directory.js'
import { escapedBytes } from './cmapctl-values.js'
import { DaemonClient } from './daemon-client.js'
import { getopt } from './getopt.js'
import { errorOf, type Terminal } from './tool.js'

const PROGRAM = 'corosync-cpgtool'

const USAGE = `corosync-cpgtool [-d delimiter] [-e] [-n] [-h]

A tool for displaying cpg groups and members.
options:
	-d	Delimiter between fields.
	-e	Don't escape unprintable characters in group name.
	-n	Display only all existing group names.
	-h	Display this help.`

export async function cpgtool(args: readonly string[], terminal: Terminal): Promise<number> {
  let delimiter = ''
  let escaped = true
  let namesOnly = false
  let json = false
  for (const { name, value } of getopt(PROGRAM, args, { short: 'd:enh', long: { json: 'json' } }).options) {
    if (name === '?') {
      terminal.err(value)
      return 1
    }
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    if (name === 'd') delimiter = value.slice(0, 1)
    if (name === 'e') escaped = false
    if (name === 'n') namesOnly = true
    if (name === 'json') json = true
  }
  const daemon = new DaemonClient()
  const directory = new GroupDirectory(daemon.access)
  try {
    const [connected, what] = await connect(directory, daemon)
    if (connected !== 0) {
      terminal.err(`Could not initialize corosync ${what} API error ${connected}`)
      return 1
    }
    const shown = (group: string) => (escaped ? escapedBytes(textBytes(group)) : group)
    if (namesOnly) {
      const groups = await directory.groups()
      if (json) terminal.out(printableJson({ schema: 'corosync-cpgtool/1', groups: groups.map(name => ({ name })) }, 2))
      else if (delimiter !== '') terminal.out(groups.map(group => shown(group) + delimiter).join(''))
      else for (const group of groups) terminal.out(shown(group))
      return 0
    }
    await showMembers(directory, daemon, terminal, { delimiter, shown, json })
    return 0
  } catch (error) {
    terminal.err(`cpg iteration error ${errorOf(error).number}`)
    return 1
  } finally {
    directory.close()
    daemon.close()
  }
}

async function connect(directory: GroupDirectory, { cfg }: DaemonClient): Promise<readonly [number, string]> {
  try {
    await directory.connect()
  } catch (error) {
    return [errorOf(error).number, 'cpg']
  }
  try {
    await cfg.connect()
  } catch (error) {
    return [errorOf(error).number, 'configuration']
  }
  return [0, '']
}

interface Style {
  readonly delimiter: string
  readonly shown: (group: string) => string
  readonly json: boolean
}

async function showMembers(
  directory: GroupDirectory,
  { cfg }: DaemonClient,
  terminal: Terminal,
  { delimiter, shown, json }: Style,
): Promise<void> {
  const members = await directory.processes()
  const addresses = new Map<number, readonly string[]>()
  for (const { nodeId } of members) {
    if (addresses.has(nodeId) || (delimiter !== '' && !json)) continue
    // A node that has just left no longer has addresses.
    addresses.set(nodeId, await cfg.addresses(nodeId).catch(() => []))
  }
  if (json) {
    const groups = new Map<string, object[]>()
    for (const { group, nodeId, pid } of members) {
      const list = groups.get(group) ?? []
      groups.set(group, [...list, { nodeId, pid, addresses: addresses.get(nodeId) }])
    }
    const listed = [...groups].map(([name, list]) => ({ name, members: list }))
    terminal.out(printableJson({ schema: 'corosync-cpgtool/1', groups: listed }, 2))
    return
  }
  if (delimiter !== '') {
    terminal.out(['GRP_NAME', 'PID', 'NODEID'].join(delimiter))
    for (const { group, pid, nodeId } of members) terminal.out([shown(group), pid, nodeId].join(delimiter))
    return
  }
  terminal.out('Group Name\t       PID\t   Node ID')
  let last: string | undefined
  for (const { group, pid, nodeId } of members) {
    if (group !== last) terminal.out(shown(group))
    last = group
    const where = (addresses.get(nodeId) ?? []).join(' ')
    terminal.out(`\t\t${String(pid).padStart(10)}\t${String(nodeId).padStart(10)} (${where})`)
  }
}
