// corosync-quorumtool: shows quorum status and changes the votes of nodes. Its options, messages and exit codes match
// the C tool (spec: tools 6). `--json` prints machine-readable output (docs/reference/monitoring.md).

import { printableJson } from '../base/printable.js'
import { VOTES_MAX } from '../base/wire/votequorum-ipc.js'
import { ClusterError } from '../connection/core/errors.js'
import { Quorum } from '../connection/core/quorum.js'
import { VoteQuorum } from '../connection/core/votequorum.js'
import { DaemonClient } from './daemon-client.js'
import { getopt, wholeNumber } from './getopt.js'
import { type NodeNames, readReport } from './quorum-report.js'
import { extraInfoText, reportLines, voterLines } from './quorum-text.js'
import { errorOf, Failure, statusOf, type Terminal } from './tool.js'

const PROGRAM = 'corosync-quorumtool'
const VERSION = '3.1.7'
const NODE_ID_MAX = 0xffffffff
const NOT_QUORATE = 2
const VOTEQUORUM = 'corosync_votequorum'

const USAGE = `usage: 
corosync-quorumtool <options>

  options:

  -s             show quorum status
  -m             constantly monitor quorum status
  -l             list nodes
  -a             show all names or addresses for each node
  -p             when used with -s or -l, generates machine parsable output
  -v <votes>     change the number of votes for a node (*)
  -n <nodeid>    optional nodeid of node for -v
  -e <expected>  change expected votes for the cluster (*)
  -H             show nodeids in hexadecimal rather than decimal
  -i             show node IP addresses instead of the resolved name
  -o <a|n|i>     order by [a] IP address (default), [n] name, [i] nodeid
  -f             forcefully unregister a quorum device *DANGEROUS* (*)
  -W <q|x|qx>    watch changes of [q] quorum, [x] the quorum device's extra info (*)
  -X <string>    set the quorum device's extra info on this node (*)
  -C             clear the quorum device's extra info on this node (*)
  -h             show this help text
  -V             show version and exit

  (*) Starred items only work if votequorum is the quorum provider for corosync
`

interface Wishes {
  action: string
  votes: number
  nodeId: number
  order: 'a' | 'n' | 'i'
  names: NodeNames
  allNames: boolean
  hexadecimal: boolean
  deviceColumn: boolean
  json: boolean
  /** The letters of all -W options. */
  watched: string
  /** The argument of -X as a C string; empty for -C. */
  extraInfo: Uint8Array
}

export async function quorumtool(args: readonly string[], terminal: Terminal): Promise<number> {
  const wishes: Wishes = {
    action: 's',
    votes: 0,
    nodeId: 0,
    order: 'a',
    names: 'names',
    allNames: false,
    hexadecimal: false,
    deviceColumn: false,
    json: false,
    watched: '',
    extraInfo: new Uint8Array(0),
  }
  for (const { name, value } of getopt(PROGRAM, args, { short: 'smlapHifhVCv:n:e:o:W:X:', long: { json: 'json' } })
    .options) {
    const status = take(name, value, wishes, terminal)
    if (status !== undefined) return status
  }
  const daemon = new DaemonClient()
  const quorum = new Quorum(daemon.access)
  const votes = new VoteQuorum(daemon.access)
  try {
    return await statusOf(act(wishes, { daemon, quorum, votes }, terminal), terminal)
  } finally {
    votes.close()
    quorum.close()
    daemon.close()
  }
}

/** Applies one option. Returns an exit status if the tool must exit, otherwise undefined. */
function take(name: string, value: string, wishes: Wishes, terminal: Terminal): number | undefined {
  const number = (min: number, max: number, problem: string): number | undefined => {
    const found = wholeNumber(value, min, max)
    if (found === undefined) terminal.err(problem)
    return found
  }
  switch (name) {
    case '?':
      terminal.err(value)
      terminal.out(USAGE)
      return 1
    case 'h':
      terminal.out(USAGE)
      return 0
    case 'V':
      terminal.out(`corosync-quorumtool version: ${VERSION}`)
      return 0
    case 'a':
      wishes.allNames = true
      return undefined
    case 'i':
      wishes.names = 'addresses'
      return undefined
    case 'H':
      wishes.hexadecimal = true
      return undefined
    case 'p':
      wishes.deviceColumn = true
      return undefined
    case 'json':
      wishes.json = true
      return undefined
    case 'o':
      if (value !== 'a' && value !== 'n' && value !== 'i') {
        terminal.err('Invalid ordering option. valid orders are a(address), i(node ID) or n(name)')
        return 1
      }
      wishes.order = value
      return undefined
    case 'W':
      wishes.watched += value
      if (/[qx]/.test(wishes.watched)) break
      terminal.err('Invalid watch option. valid watch options are q(quorum) or x(qdevice extra info)')
      return 1
    case 'X':
    case 'C':
      wishes.extraInfo = Buffer.from(name === 'X' ? `${value}\0` : '')
      break
    case 'n': {
      const id = number(1, NODE_ID_MAX, 'The nodeid was not valid, try a positive number')
      if (id === undefined) return 1
      wishes.nodeId = id
      return undefined
    }
    case 'e':
    case 'v': {
      const problem =
        name === 'e'
          ? 'New expected votes value was not valid, try a positive number'
          : 'New votes value was not valid, try a positive number or zero'
      const votes = number(name === 'e' ? 1 : 0, VOTES_MAX, problem)
      if (votes === undefined) return 1
      wishes.votes = votes
    }
  }
  wishes.action = name
  return undefined
}

interface Services {
  readonly daemon: DaemonClient
  readonly quorum: Quorum
  readonly votes: VoteQuorum
}

async function act(wishes: Wishes, services: Services, terminal: Terminal): Promise<number> {
  const provider = await connect(services)
  const votes = provider === VOTEQUORUM ? services.votes : undefined
  const { action } = wishes
  if (action === 'v' || action === 'e' || action === 'f') return change(action, wishes, services, votes)
  if (action === 'X' || action === 'C') return setExtraInfo(wishes.extraInfo, votes)
  if (action === 'W') return watch(wishes, services.quorum, votes, terminal)
  // Without votequorum, the C tool prints no status and fails. With --json, the available data is still printed.
  if (action === 'm' && votes === undefined) terminal.out('\nQuorum is not configured - cannot monitor')
  if (action !== 'l' && votes === undefined && !wishes.json) {
    throw new Failure('Unable to start votequorum status tracking: CS_ERR_BAD_HANDLE')
  }
  if (action === 'm') return monitor(wishes, services, votes, provider, terminal)
  const report = await readReport({ ...services, votes, provider }, wishes)
  for (const { nodeId, addresses } of report.voters) {
    if (addresses.length === 0) terminal.err(`Unable to get node address for nodeid ${nodeId}: CS_ERR_NOT_EXIST`)
  }
  if (wishes.json) terminal.out(printableJson({ schema: 'corosync-quorumtool/1', ...report }, 2))
  else if (action === 'l') terminal.out(voterLines(report, wishes).join('\n'))
  else terminal.out(reportLines(report, wishes).join('\n'))
  if (action === 'l') return 0
  return report.quorate ? 0 : NOT_QUORATE
}

/**
 * Connects to the services and returns the quorum provider ('' if none). Errors have the C tool's order and spelling.
 */
async function connect({ daemon, quorum, votes }: Services): Promise<string> {
  // Connect concurrently, because each connection takes the daemon several milliseconds.
  const [map, own, cfg, counted] = await Promise.all(
    [daemon.map, quorum, daemon.cfg, votes].map(service =>
      service.connect().then(
        () => undefined,
        (error: unknown) => ({ error }),
      ),
    ),
  )
  const check = (failed: { readonly error: unknown } | undefined, problem: string): void => {
    if (failed === undefined) return
    errorOf(failed.error)
    throw new Failure(problem)
  }
  check(map, 'Cannot initialize CMAP service')
  check(own, 'Cannot initialize QUORUM service')
  check(cfg, 'Cannot initialise CFG service')
  const given = await daemon.map.get('quorum.provider')
  const provider = given?.type === 'str' ? given.value : ''
  if (provider === VOTEQUORUM) check(counted, 'Cannot initialise VOTEQUORUM service')
  return provider
}

async function change(
  action: 'v' | 'e' | 'f',
  wishes: Wishes,
  { daemon }: Services,
  votes: VoteQuorum | undefined,
): Promise<number> {
  if (votes === undefined) {
    const what = { v: 'change node votes', e: 'change expected votes', f: 'unregister quorum device' }[action]
    throw new Failure(`You cannot ${what}, corosync is not using votequorum`)
  }
  const nodeId = wishes.nodeId === 0 ? await daemon.cfg.localNodeId() : wishes.nodeId
  try {
    if (action === 'v') await votes.setVotes(nodeId, wishes.votes)
    else if (action === 'e') await votes.setExpected(wishes.votes)
    else {
      const { device } = await votes.info()
      if (device.registered) await votes.device.unregister(device.name)
    }
    return 0
  } catch (error) {
    const { name } = errorOf(error)
    if (action === 'v') throw new Failure(`Unable to set votes ${wishes.votes} for nodeid: ${nodeId}: ${name}`)
    if (action === 'e') throw new Failure(`Unable to set expected votes: ${name}`)
    throw new Failure(`Unable to unregister quorum device: ${name}`)
  }
}

async function setExtraInfo(data: Uint8Array, votes: VoteQuorum | undefined): Promise<number> {
  if (votes === undefined)
    throw new Failure('You cannot set quorum device extra info, corosync is not using votequorum')
  try {
    await votes.device.setExtraInfo(data)
    return 0
  } catch (error) {
    throw new Failure(`Failed to set extra info ${codeAndCause(error)}`)
  }
}

/** The C tool prints only the code. The cause, if it is known, follows on a line of its own. */
function codeAndCause(error: unknown): string {
  if (!(error instanceof ClusterError)) throw error
  return error.limit === undefined ? error.code : `${error.code}\nCause: ${error.limit}`
}

/** Prints one line for the current state and for each change, until the daemon exits. */
async function watch(
  { watched, json }: Wishes,
  quorum: Quorum,
  votes: VoteQuorum | undefined,
  terminal: Terminal,
): Promise<number> {
  if (votes === undefined) {
    terminal.out('\nQuorum is not configured - cannot monitor')
    return 1
  }
  const decisions = watched.includes('q') ? await quorum.track() : []
  const extraInfos = watched.includes('x')
    ? await votes.trackExtraInfo().catch((error: unknown) => {
        throw new Failure(`Unable to start votequorum status tracking: ${codeAndCause(error)}`)
      })
    : []
  const print = (text: string, fields: object): void =>
    terminal.out(json ? printableJson({ schema: 'corosync-quorumtool-watch/1', ...fields }) : text)
  const printDecisions = async (): Promise<void> => {
    for await (const event of decisions) {
      if (event.type === 'quorum') print(event.quorate ? 'Quorate' : 'Not quorate', { quorate: event.quorate })
    }
  }
  const printExtraInfos = async (): Promise<void> => {
    for await (const { nodeId, data } of extraInfos) {
      const extraInfo = Buffer.from(data).toString('hex')
      print(`${String(nodeId).padStart(10)} ${extraInfoText(data)}`, { nodeId, extraInfo })
    }
  }
  if (!json) terminal.out('Watching for updates:')
  try {
    await Promise.all([printDecisions(), printExtraInfos()])
  } catch (error) {
    throw new Failure(`Unable to dispatch quorum status: ${errorOf(error).name}`)
  }
  return 1
}

/** Prints the status at the start and after each change, until the daemon exits. */
async function monitor(
  wishes: Wishes,
  services: Services,
  votes: VoteQuorum | undefined,
  provider: string,
  terminal: Terminal,
): Promise<number> {
  const events = await services.quorum.track()
  try {
    for await (const event of events) {
      if (event.type !== 'quorum') continue
      const report = await readReport({ ...services, votes, provider }, wishes)
      if (wishes.json) terminal.out(printableJson({ schema: 'corosync-quorumtool/1', ...report }))
      else terminal.out(`${reportLines(report, wishes).join('\n')}\n`)
    }
  } catch (error) {
    throw new Failure(`Unable to dispatch quorum status: ${errorOf(error).name}`)
  }
  return 1
}
