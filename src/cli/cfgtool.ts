// corosync-cfgtool: shows links and nodes, reloads the configuration, and stops nodes. Its options, messages and exit
// codes match the C tool (spec: tools 3). `--json` prints machine-readable output (docs/reference/monitoring.md).

import { LOCAL_RELOAD_NOTICE, RELOAD_ERROR_KEY } from '../engine/services/cfg/reload.js'
import { readJsonStat, wireOf } from '../node/health/explain/session.js'
import { EXPLAIN_SICK } from '../runtime/observe/keys.js'
import { missedReloadWarning, type SickReport } from '../runtime/observe/sickness.js'
import { readClusterState, type StateWishes, showState } from './cfgtool-state.js'
import { DaemonClient } from './daemon-client.js'
import { getopt, wholeNumber } from './getopt.js'
import { errorOf, statusOf, type Terminal } from './tool.js'

const PROGRAM = 'corosync-cfgtool'
const NODE_ID_MAX = 0xffffffff
/** While the daemon is still synchronising, the shutdown request is retried once a second, up to this limit. */
const SHUTDOWN_TRIES = 30
const KILL_REASON = 'Killed by corosync-cfgtool'

const USAGE = `corosync-cfgtool [[-i <interface ip>] [-b] -s] [-R] [-L] [-k nodeid] [-a nodeid] [-h] [-H]

A tool for displaying and configuring active parameters within corosync.
options:
	-i	Finds only information about the specified interface IP address or link id when used with -s..
	-s	Displays the status of the current links on this node.
	-n	Displays the status of the connected nodes and their links.
	-b	Displays the brief status of the current links on this node when used with -s.
	-R	Tell all instances of corosync in this cluster to reload corosync.conf.
	-L	Tell corosync to reopen all logging files.
	-k	Kill a node identified by node id.
	-a	Display the IP address(es) of a node
	-h	Print basic usage.
	-H	Shutdown corosync cleanly on this node.
		--force will shut down corosync regardless of daemon vetos`

const LONG = {
  status: 's',
  nodes: 'n',
  brief: 'b',
  if: 'i',
  reload: 'R',
  reopen: 'L',
  kill: 'k',
  address: 'a',
  shutdown: 'H',
  force: 'force',
  json: 'json',
  help: 'help',
}

export async function cfgtool(args: readonly string[], terminal: Terminal): Promise<number> {
  let action: string | undefined
  let nodeId = 0
  let brief = false
  let force = false
  let json = false
  let address: string | undefined
  for (const option of getopt(PROGRAM, args, { short: 'i:snbrRLk:a:hH', long: LONG }).options) {
    switch (option.name) {
      case '?':
        terminal.err(option.value)
        return 1
      case 'b':
        brief = true
        break
      case 'force':
        force = true
        break
      case 'json':
        json = true
        break
      // The C tool of 3.x accepts -i but still shows all links.
      case 'i':
        address = option.value
        break
      // As in the C tool, -h neither selects an action nor cancels an earlier one.
      case 'h':
        break
      // Print the usage and exit immediately. The C tool also exits here, because it rejects --help as unknown.
      case 'help':
        terminal.out(USAGE)
        return 0
      case 'k':
      case 'a': {
        const id = wholeNumber(option.value, 1, NODE_ID_MAX)
        if (id === undefined) {
          terminal.err('The nodeid was not valid, try a positive number')
          return 1
        }
        nodeId = id
        action = option.name
        break
      }
      default:
        action = option.name
    }
  }
  if (action === undefined) {
    terminal.out(USAGE)
    return 0
  }
  const daemon = new DaemonClient()
  try {
    return await statusOf(act(action, daemon, terminal, { nodeId, brief, force, json, address }), terminal)
  } finally {
    daemon.close()
  }
}

interface Wishes extends StateWishes {
  readonly nodeId: number
  readonly force: boolean
}

async function act(action: string, daemon: DaemonClient, terminal: Terminal, wishes: Wishes): Promise<number> {
  if (action === 'R') terminal.out('Reloading corosync.conf...')
  if (action === 'k') terminal.out(`Killing node ${wishes.nodeId}`)
  if (action === 'r') terminal.out('Re-enabling all failed rings.')
  try {
    await daemon.cfg.connect()
    // Connect before the reload, which may revoke this user's access.
    if (action === 'R') await daemon.map.connect()
  } catch (error) {
    const { number, name } = errorOf(error)
    const said = action === 'R' || action === 'L' ? name : number
    terminal.err(`Could not initialize corosync configuration API error ${said}`)
    return 1
  }
  switch (action) {
    case 's':
    case 'n':
      return showState(action, daemon, terminal, wishes)
    case 'r':
      return (await wireOf(daemon.map)) === undefined ? lookForFaults(daemon, terminal) : reenable(daemon, terminal)
    case 'R':
      return reload(daemon, terminal)
    case 'L':
      return reopen(daemon, terminal)
    case 'k':
      return kill(daemon, terminal, wishes.nodeId)
    case 'a':
      return showAddresses(daemon, terminal, wishes.nodeId)
    default:
      return shutdown(daemon, terminal, wishes.force)
  }
}

/**
 * Handles -r on 3.x. Up to 2.x, -r re-enabled failed rings. Links now recover automatically, so this only reports links
 * to reachable nodes that are still down.
 */
async function lookForFaults(daemon: DaemonClient, terminal: Terminal): Promise<number> {
  const state = await readClusterState(daemon, terminal)
  if (state === undefined) return 1
  const failed = state.nodes.flatMap(({ nodeId, status }) =>
    status.links.flatMap((link, number) =>
      nodeId !== state.localNodeId && status.reachable && link?.enabled && !link.connected
        ? [
            `Link ${number} to node ${nodeId} is still down; it will recover automatically when the network works again.`,
          ]
        : [],
    ),
  )
  for (const line of failed) terminal.err(line)
  return failed.length === 0 ? 0 : 1
}

async function reenable({ cfg }: DaemonClient, terminal: Terminal): Promise<number> {
  try {
    await cfg.reenableRings()
    return 0
  } catch (error) {
    terminal.err(`Could not re-enable the rings (error = ${errorOf(error).name})`)
    return 1
  }
}

/**
 * Reloads the configuration. A C daemon may acknowledge a partly applied reload, so the map is checked for an error.
 */
async function reload({ cfg, map, stats }: DaemonClient, terminal: Terminal): Promise<number> {
  // Read this first, because the reload may end a node's wait. A C daemon has no such report.
  const sickness = await readJsonStat<SickReport>(stats, EXPLAIN_SICK).catch(() => undefined)
  const isLocal = (await wireOf(map)) === '1.4'
  let status = 0
  try {
    await cfg.reload()
  } catch (error) {
    const { number, name } = errorOf(error)
    terminal.err(`Could not reload configuration. Error ${name}`)
    // After any other error no reload took place, so an error message in the map would be from an earlier reload.
    if (name !== 'CS_ERR_INVALID_PARAM') return number
    status = number
  }
  const reason = await map.get(RELOAD_ERROR_KEY)
  if (reason?.type === 'str') {
    terminal.out(`ERROR from reload: ${reason.value} - see syslog for more information`)
    terminal.err('Errors in applying config, corosync.conf might not match the running system')
    return 1
  }
  const warning = isLocal ? LOCAL_RELOAD_NOTICE : sickness && missedReloadWarning(sickness)
  if (warning !== undefined) terminal.err(warning)
  if (status === 0) terminal.out('Done')
  return status
}

async function reopen({ cfg }: DaemonClient, terminal: Terminal): Promise<number> {
  try {
    await cfg.reopenLogFiles()
    return 0
  } catch (error) {
    const { number, name } = errorOf(error)
    terminal.err(`Could not reopen corosync logging files. Error ${name}`)
    return number
  }
}

async function kill({ cfg }: DaemonClient, terminal: Terminal, nodeId: number): Promise<number> {
  try {
    await cfg.kill(nodeId, KILL_REASON)
    return 0
  } catch (error) {
    terminal.err(`Could not kill node (error = ${errorOf(error).name})`)
    return 1
  }
}

async function showAddresses({ cfg }: DaemonClient, terminal: Terminal, nodeId: number): Promise<number> {
  try {
    terminal.out((await cfg.addresses(nodeId)).join(' '))
    return 0
  } catch (error) {
    errorOf(error)
    terminal.err(`Could not get node address for nodeid ${nodeId}`)
    return 1
  }
}

/** Asks the daemon to shut down. Returns 0 even if that fails, as existing scripts expect. */
async function shutdown({ cfg }: DaemonClient, terminal: Terminal, force: boolean): Promise<number> {
  terminal.out('Shutting down corosync')
  for (let attempt = 1; ; attempt++) {
    try {
      await cfg.tryShutdown(force ? 'regardless' : 'request')
      return 0
    } catch (error) {
      const { number, name } = errorOf(error)
      if (name === 'CS_ERR_TRY_AGAIN' && attempt < SHUTDOWN_TRIES) {
        await new Promise(resolve => setTimeout(resolve, 1000))
        continue
      }
      // A lost connection means that the daemon has shut down as requested.
      if (name !== 'CS_ERR_LIBRARY') terminal.err(`Could not shutdown (error = ${number})`)
      return 0
    }
  }
}
