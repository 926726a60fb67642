// corosync-notifyd: reports changes of members, quorum, programs and links to the log, D-Bus or SNMP. Its
// options, messages and exit codes match the C tool (spec: tools 7).

import { hostname } from 'node:os'
import { ClusterConfiguration } from '../connection/core/cfg.js'
import { ConfigurationMap } from '../connection/core/cmap.js'
import { ClusterError } from '../connection/core/errors.js'
import { Quorum } from '../connection/core/quorum.js'
import { startInBackground } from '../daemon/background.js'
import { ServiceManager } from '../daemon/service-manager.js'
import { nameOfAddress } from '../runtime/executive/name-service.js'
import { getopt } from './getopt.js'
import { DbusSignals } from './notifyd/dbus-signals.js'
import { eventLine, type WayOut } from './notifyd/events.js'
import { NotifydLog } from './notifyd/log.js'
import { readManager, SnmpTraps } from './notifyd/snmp-traps.js'
import { ClusterWatch, WatchError } from './notifyd/watch.js'
import { Failure, type Terminal, toolAccess } from './tool.js'

const PROGRAM = 'corosync-notifyd'

const END_SIGNALS = ['SIGTERM', 'SIGINT', 'SIGQUIT'] as const
/** At shutdown, how long to wait for notifications that are blocked on name lookups. */
const LAST_WORDS_MS = 3000
/** The timeout for looking up a node's name. After it, the notification uses the address. */
const NAME_MS = 2000
/** The community that the installation guide of corosync 1.x configures. The C tool sends an empty one. */
const DEFAULT_COMMUNITY = 'public'

const USAGE = `usage:
        -c     : SNMP Community name.
        -f     : Start application in foreground.
        -l     : Log all events.
        -o     : Print events to stdout (turns on -l).
        -s     : Send SNMP traps on all events.
        -m     : Set the SNMP Manager IP address (defaults to localhost).
        -n     : No reverse DNS lookup on cmap member change events.
        -d     : Send DBUS signals on all events.
        -h     : Print this help.
`

interface Wishes {
  readonly foreground: boolean
  readonly log: boolean
  readonly print: boolean
  readonly dbus: boolean
  readonly snmp: boolean
  readonly manager: string
  readonly community: string
  readonly lookUpNames: boolean
}

export async function notifyd(args: readonly string[], terminal: Terminal): Promise<number> {
  const { options } = getopt(PROGRAM, args, { short: 'c:floshdnm:' })
  const wrong = options.find(({ name }) => name === '?' || name === 'h')
  if (wrong !== undefined) {
    if (wrong.name === '?') terminal.err(wrong.value)
    terminal.err(USAGE)
    return 1
  }
  const given = new Map(options.map(({ name, value }) => [name, value]))
  const wishes: Wishes = {
    foreground: given.has('f'),
    log: given.has('l') || given.has('o'),
    print: given.has('o'),
    dbus: given.has('d'),
    snmp: given.has('s') || given.has('m'),
    manager: given.get('m') ?? 'localhost',
    community: given.get('c') ?? DEFAULT_COMMUNITY,
    lookUpNames: !given.has('n'),
  }
  const log = new NotifydLog(wishes.print ? line => terminal.err(line) : undefined)
  try {
    return await run(wishes, args, log)
  } catch (error) {
    if (!(error instanceof Failure || error instanceof WatchError)) throw error
    log.say('error', error.message)
    return 1
  } finally {
    log.close()
  }
}

async function run(wishes: Wishes, args: readonly string[], log: NotifydLog): Promise<number> {
  if (!wishes.log && !wishes.dbus && !wishes.snmp) {
    throw new Failure('no event type enabled, see corosync-notifyd -h, exiting.')
  }
  if (wishes.print && !wishes.foreground) {
    throw new Failure('configured to print to stdout and run in the background, exiting')
  }
  const ways = waysOut(wishes, log)
  if (!wishes.foreground) {
    if (!startInBackground([process.argv[1] ?? '', '-f', ...args], '/')) {
      throw new Failure('Cannot start a process in the background.')
    }
    return 0
  }
  if (wishes.dbus && wishes.snmp) {
    log.say('error', 'configured to send snmp traps and dbus signals - are you sure?.')
  }
  const end = new EndSignals()
  try {
    return await follow(wishes, ways, log, end.came)
  } finally {
    await Promise.all(ways.map(way => way.close()))
    end.dispose()
  }
}

class EndSignals {
  readonly came: Promise<void>
  #listener = () => {}
  #timer: NodeJS.Timeout | undefined

  constructor() {
    this.came = new Promise(resolve => {
      this.#listener = () => {
        this.#timer ??= setTimeout(() => process.exit(0), LAST_WORDS_MS)
        resolve()
      }
    })
    for (const signal of END_SIGNALS) process.on(signal, this.#listener)
  }

  dispose(): void {
    clearTimeout(this.#timer)
    for (const signal of END_SIGNALS) process.off(signal, this.#listener)
  }
}

function waysOut(wishes: Wishes, log: NotifydLog): readonly WayOut[] {
  const ways: WayOut[] = []
  if (wishes.snmp) {
    const manager = readManager(wishes.manager)
    if (manager === undefined)
      throw new Failure(`-m needs an address or a name, optionally with :PORT: ${wishes.manager}`)
    ways.push(new SnmpTraps(manager, wishes.community, log))
  }
  if (wishes.dbus) {
    try {
      ways.push(new DbusSignals(log))
    } catch (error) {
      throw new Failure(`-d needs the D-Bus library: ${(error as Error).message}`)
    }
  }
  if (wishes.log) ways.push({ send: event => log.say('notice', eventLine(event)), close: async () => {} })
  return ways
}

async function follow(
  { lookUpNames }: Wishes,
  ways: readonly WayOut[],
  log: NotifydLog,
  ended: Promise<void>,
): Promise<number> {
  const access = toolAccess()
  const names = new NodeNames(log)
  const watch = new ClusterWatch({
    services: {
      map: new ConfigurationMap('default', access),
      stats: new ConfigurationMap('stats', access),
      quorum: new Quorum(access),
      cfg: new ClusterConfiguration(access),
    },
    hostName: hostname(),
    nameOf: address => (lookUpNames ? names.of(address) : Promise.resolve(address)),
    tell: event => {
      for (const way of ways) way.send(event)
    },
  })
  const untilLost = async () => {
    await watch.start()
    new ServiceManager(process.env, process.pid).ready()
    await watch.lost
  }
  try {
    await Promise.race([untilLost(), ended])
    return 0
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error
    throw new Failure(`Could not dispatch cmap events. Error ${error.number}`)
  } finally {
    await watch.close()
  }
}

/** Resolves node names independently, so that one slow lookup does not delay the others. */
class NodeNames {
  readonly #log: NotifydLog
  readonly #asked = new Map<string, Promise<string>>()

  constructor(log: NotifydLog) {
    this.#log = log
  }

  /**
   * Returns the name, or the address if the lookup fails or times out. Concurrent requests for one address share a
   * lookup.
   */
  of(address: string): Promise<string> {
    let name = this.#asked.get(address)
    if (name === undefined) {
      name = this.#lookUp(address).finally(() => this.#asked.delete(address))
      this.#asked.set(address, name)
    }
    return name
  }

  async #lookUp(address: string): Promise<string> {
    const began = performance.now()
    const name = await nameOfAddress(address, { timeoutMs: NAME_MS })
    if (name === undefined && performance.now() - began >= NAME_MS)
      this.#log.say('error', `error looking up ${address} : no answer within ${NAME_MS / 1000} s`)
    return name ?? address
  }
}
