// corosync-explain: why the membership changed, why there is quorum or not, which timers are in use, why a node does
// not join, and whether the cluster is healthy. It prints a sentence and the evidence for it. In: data of this host's
// daemon, or a server's reply. With a C daemon only some topics are available.

import { printableJson } from '../base/printable.js'
import { ClusterError } from '../connection/core/errors.js'
import { ArgumentError } from '../connection/core/validation/arguments.js'
import { explainedHealth, HEALTH_EXIT_CODES, type HealthResult } from '../node/health/check/findings.js'
import { withDaemonClients } from '../node/health/explain/daemon-clients.js'
import {
  EXPLAIN_SCHEMA,
  EXPLAIN_TOPICS,
  EXPLAINED_CHANGES,
  type ExplainOptions,
  WATCHDOG_MAX_S,
} from '../node/health/explain/options.js'
import { ExplainError, type Explained, explainSession } from '../node/health/explain/session.js'
import { explainTopic } from '../node/health/explain/topics.js'
import { getopt, wholeNumber } from './getopt.js'
import { targetSettings, withServer } from './services/admin-connection.js'
import { chooseTarget, splitTargetOptions, TARGET_USAGE, type Target } from './services/target.js'
import { explainSilence } from './silent-daemon.js'
import { errorOf, Failure, type Terminal } from './tool.js'

const PROGRAM = 'corosync-explain'
const NODE_ID_MAX = 0xffffffff
const TIMEOUT_MAX_S = 3600

const USAGE = `usage: corosync-explain [--json] [WHAT]

  health [--without NODE] [-t SECONDS]
                           checks the whole cluster: nodes, quorum, links, configurations, coordination services and
                           failover; with NODE (an id, name or address), only whether that node may stop now; after
                           SECONDS (default 9, with NODE 20), it prints the findings so far
  membership [-n N]        the last N membership changes, newest first (default ${EXPLAINED_CHANGES}), each with its reason and the
                           evidence; also what currently prevents configured nodes from joining
  quorum                   why this partition has quorum or not, and what would change that
  timers [--watchdog SECONDS]
                           the timers in use, where each value comes from, advice, and proposed settings; SECONDS is
                           the time after which a watchdog reboots a host without quorum (default:
                           resources.watchdog_timeout, if resources.watchdog_device is set)
  why-not-joining [NODE]   why configured nodes, or only the one with the id NODE, are not members

${TARGET_USAGE}

Without WHAT: the last membership change, quorum, and whether encryption is off by mistake.
Exit status: 0, or 1 if the daemon cannot be queried or the arguments are invalid.
With health: 0 for OK, 1 for a warning, 2 for critical, 3 for unknown or invalid arguments.
If the daemon has died, its last membership changes are still printed, with status 0.`

export async function explain(all: readonly string[], terminal: Terminal): Promise<number> {
  try {
    return await run(all, terminal)
  } catch (error) {
    if (!(error instanceof Failure)) throw error
    if (!all.includes('health')) {
      terminal.err(error.message)
      return error.status
    }
    // A monitoring system reads only standard output, and would take 1 for a warning about the cluster.
    const { failedCheck } = await import('./explain-health.js')
    const problem = error.message.replace(/^corosync-\w+: |\n.*/gs, '')
    return printHealth(failedCheck(problem, `see ${PROGRAM} --help`), all.includes('--json'), terminal)
  }
}

function printHealth(health: HealthResult, json: boolean, terminal: Terminal): number {
  const answer = explainedHealth(health)
  terminal.out(json ? printableJson({ schema: EXPLAIN_SCHEMA, ...answer.json }, 2) : answer.text)
  return HEALTH_EXIT_CODES[health.status]
}

function refuse(problem: string): never {
  throw new Failure(`${PROGRAM}: ${problem}`)
}

async function run(all: readonly string[], terminal: Terminal): Promise<number> {
  const { args, given } = splitTargetOptions(all)
  const { options, operands } = getopt(PROGRAM, args, {
    short: 'n:t:h',
    long: { json: 'json', help: 'h', number: 'n', timeout: 't' },
    longWithArgument: ['watchdog', 'without'],
  })
  const isHealth = operands[0] === 'health'
  let without: number | string | undefined
  let count = EXPLAINED_CHANGES
  let watchdogSeconds: number | undefined
  let timeoutS: number | undefined
  let json = false
  for (const { name, value } of options) {
    const seconds = (option: string, max: number): number =>
      wholeNumber(value, 1, max) ?? refuse(`${option} takes whole seconds from 1 to ${max}, not '${value}'`)
    if (name === '?') throw new Failure(`${value}\n${USAGE}`)
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    if (name === 'json') json = true
    if (name === 'n')
      count = wholeNumber(value, 1, Number.MAX_SAFE_INTEGER) ?? refuse(`'${value}' is not a number of changes`)
    if (name === 'watchdog') watchdogSeconds = seconds('--watchdog', WATCHDOG_MAX_S)
    if (name === 't') timeoutS = seconds('-t', TIMEOUT_MAX_S)
    if (name === 'without') {
      if (without !== undefined || value === '') refuse('--without takes one node')
      without = wholeNumber(value, 1, NODE_ID_MAX) ?? value
    }
  }
  if (watchdogSeconds !== undefined && operands[0] !== 'timers') refuse("--watchdog applies only to the topic 'timers'")
  if (without !== undefined && !isHealth) refuse("--without applies only to the topic 'health'")
  if (timeoutS !== undefined && !isHealth) refuse("-t applies only to the topic 'health'")
  if (isHealth) {
    if (operands.length > 1) refuse(`unexpected argument: '${operands[1]}'`)
    const { healthOfTarget } = await import('./explain-health.js')
    return printHealth(await healthOfTarget(given, without, timeoutS), json, terminal)
  }
  try {
    const answer = await answerTo(terminal, chooseTarget(given), operands, { count, watchdogSeconds })
    terminal.out(json ? printableJson({ schema: EXPLAIN_SCHEMA, ...answer.json }, 2) : answer.text)
    return 0
  } catch (error) {
    if (error instanceof Failure || error instanceof ExplainError) terminal.err(error.message)
    else if (error instanceof ArgumentError) terminal.err(`${PROGRAM}: ${error.message}`)
    else if (error instanceof ClusterError) return explainSilence(terminal, error, { topic: operands[0], count, json })
    else terminal.err(`${PROGRAM}: cannot query the daemon: ${errorOf(error).name}`)
    return 1
  }
}

async function answerTo(
  terminal: Terminal,
  target: Target | undefined,
  operands: readonly string[],
  options: ExplainOptions,
): Promise<Explained> {
  const [what, about] = operands
  const surplus = operands[what === 'why-not-joining' ? 2 : 1]
  if (surplus !== undefined) throw new Failure(`${PROGRAM}: unexpected argument: '${surplus}'`)
  const topic = EXPLAIN_TOPICS.filter(known => known !== 'health').find(known => known === what)
  if (topic !== what) throw new Failure(`${PROGRAM}: unknown topic '${what}'\n${USAGE}`)
  const nodeId = about === undefined ? undefined : wholeNumber(about, 1, NODE_ID_MAX)
  if (about !== undefined && nodeId === undefined) throw new Failure(`${PROGRAM}: '${about}' is not a node id`)
  if (target !== undefined) {
    const count = topic === 'membership' ? options.count : undefined
    return askServer(terminal, target, { ...options, topic, count, nodeId })
  }
  return withDaemonClients({}, clients =>
    explainTopic(explainSession(clients, `${PROGRAM}: `), topic, { ...options, nodeId }),
  )
}

async function askServer(terminal: Terminal, target: Target, args: object): Promise<Explained> {
  const settings = await targetSettings(target)
  return withServer(settings, server => {
    if (settings.servers.length > 1) terminal.err(`${PROGRAM}: as seen by ${server.name}; choose a node with --server`)
    return server.call<Explained>('node.explain', args)
  }).catch(error => {
    throw error instanceof ClusterError ? new Failure(`${PROGRAM}: ${error.message}`) : error
  })
}
