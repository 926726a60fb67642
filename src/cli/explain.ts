// corosync-explain: why the membership changed, why there is quorum or not, which timers are in use, why a node does
// not join, and whether the cluster is healthy. It prints a sentence and the evidence for it. In: data of this host's
// daemon, or a server's reply. With a C daemon only some topics are available.

import { printableJson } from '../base/printable.js'
import { ClusterError } from '../connection/core/errors.js'
import { ArgumentError } from '../connection/core/validation/arguments.js'
import { explainedHealth, HEALTH_EXIT_CODES } from '../node/health/check/findings.js'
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

const USAGE = `usage: corosync-explain [--json] [WHAT]

  health [--without NODE]  checks the whole cluster: nodes, quorum, links, configurations and coordination services;
                           with NODE (an id, name or address), only whether that node may stop now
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
  const { args, given } = splitTargetOptions(all)
  const long = { json: 'json', help: 'h', number: 'n' }
  const { options, operands } = getopt(PROGRAM, args, { short: 'n:h', long, longWithArgument: ['watchdog', 'without'] })
  const isHealth = operands[0] === 'health'
  // To a monitoring system, 1 would mean a warning about the cluster.
  const invalid = all.includes('health') ? HEALTH_EXIT_CODES.unknown : 1
  let without: number | string | undefined
  let count = EXPLAINED_CHANGES
  let watchdogSeconds: number | undefined
  let json = false
  for (const { name, value } of options) {
    if (name === '?') {
      terminal.err(value)
      terminal.err(USAGE)
      return invalid
    }
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    if (name === 'json') json = true
    if (name === 'n') {
      const wanted = wholeNumber(value, 1, Number.MAX_SAFE_INTEGER)
      if (wanted === undefined) {
        terminal.err(`${PROGRAM}: '${value}' is not a number of changes`)
        return invalid
      }
      count = wanted
    }
    if (name === 'watchdog') {
      watchdogSeconds = wholeNumber(value, 1, WATCHDOG_MAX_S)
      if (watchdogSeconds === undefined) {
        terminal.err(`${PROGRAM}: --watchdog takes whole seconds from 1 to ${WATCHDOG_MAX_S}, not '${value}'`)
        return invalid
      }
    }
    if (name === 'without') {
      if (without !== undefined || value === '') {
        terminal.err(`${PROGRAM}: --without takes one node`)
        return invalid
      }
      without = wholeNumber(value, 1, NODE_ID_MAX) ?? value
    }
  }
  if (watchdogSeconds !== undefined && operands[0] !== 'timers') {
    terminal.err(`${PROGRAM}: --watchdog applies only to the topic 'timers'`)
    return invalid
  }
  if (without !== undefined && !isHealth) {
    terminal.err(`${PROGRAM}: --without applies only to the topic 'health'`)
    return 1
  }
  if (isHealth) {
    if (operands.length > 1) {
      terminal.err(`${PROGRAM}: unexpected argument: '${operands[1]}'`)
      return invalid
    }
    const { healthOfTarget } = await import('./explain-health.js')
    const health = await healthOfTarget(given, without)
    const answer = explainedHealth(health)
    terminal.out(json ? printableJson({ schema: EXPLAIN_SCHEMA, ...answer.json }, 2) : answer.text)
    return HEALTH_EXIT_CODES[health.status]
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
