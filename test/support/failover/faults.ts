// The faults of the failover campaign. Each one says whether it may interrupt the service. The campaign repairs the
// hosts afterwards, and gives no administrative command for that.

import type { Prng } from '../../../src/sim/prng.js'
import { pause, until } from '../testbed/testbed.js'
import type { ProcessRole } from './redis-site.js'
import { hasSessions, type Trial, type TrialSetup } from './trial.js'

/** Some faults end during the takeover. Infinity: the fault lasts until the service is back. */
const DURATIONS_MS = [500, 3000, 8000, Infinity, Infinity, Infinity]
/** Longer than every lease. */
const LASTING_MS = 18_000
const LOAD = 'load /etc/corosync/amf.conf'

export interface Turn {
  readonly trial: Trial
  readonly prng: Prng
  readonly active: number
  /** A node that is not active. */
  readonly standby: number
  /** The target: one of those two. */
  readonly node: number
  /** Records a random choice. */
  note(text: string): void
}

export interface Fault {
  readonly name: string
  readonly weight: number
  readonly interrupts: 'never' | 'on the active node' | 'always'
  readonly applies?: (setup: TrialSetup) => boolean
  /** Session servers have no maintenance mode, and their writes wait for the state disks. */
  readonly suitsSessions?: true
  run(turn: Turn): Promise<unknown>
}

type Step = (turn: Turn) => Promise<unknown>

const steps =
  (...all: readonly Step[]): Step =>
  async turn => {
    for (const step of all) await step(turn)
  }

const oneOf =
  (choices: Readonly<Record<string, Step>>): Step =>
  turn => {
    const name = turn.prng.pick(Object.keys(choices))
    turn.note(name)
    return choices[name]!(turn)
  }

const onAll =
  (step: Step): Step =>
  turn =>
    Promise.all(turn.trial.site.nodes.map(node => step({ ...turn, node })))
const onActive =
  (step: Step): Step =>
  turn =>
    step({ ...turn, node: turn.active })
const amf =
  (command: string): Step =>
  ({ trial, standby }) =>
    trial.site.sh(standby, `corosync-amf ${command}`)

const cut: Step = async ({ trial, node }) => trial.site.host(node).cut()
const heal: Step = async ({ trial, node }) => trial.site.host(node).heal()
const powerOff: Step = ({ trial, node }) => trial.site.power.off(node)
const pauseHost: Step = ({ trial, node }) => trial.site.pause(node)
const terminate: Step = async ({ trial, node }) => trial.site.host(node).daemon!.signal('SIGTERM')
const kill: Step = ({ trial, node }) => trial.site.signal(node, { daemon: 'KILL', agent: 'KILL' })
const fill: Step = ({ trial, node }) => trial.stateDisks.get(node)!.fill()
const hang: Step = ({ trial, node }) => trial.stateDisks.get(node)!.hang()
const thaw: Step = ({ trial, node }) => trial.stateDisks.get(node)!.repair()
const repair: Step = ({ trial }) => trial.repair()
const serving: Step = ({ trial }) => trial.site.serving()
const outlastLease: Step = () => pause(LASTING_MS)
const swap = amf('swap --timeout 0 db')

const exited: Step = ({ trial, node }) => {
  const { child } = trial.site.host(node).daemon!
  return until('corosync to exit', 180_000, () => child.exitCode ?? child.signalCode ?? undefined)
}

/** On two nodes, the next fault could otherwise hit the only disk that is up to date. */
const disksCaughtUp: Step = ({ trial }) => {
  const { site } = trial
  const isWell = (node: number): boolean => {
    const log = site.host(node).log()
    return log.lastIndexOf("'amf' writes to") >= log.lastIndexOf("'amf' cannot write to")
  }
  return until('the disks to be used again', 180_000, () => site.nodes.every(isWell) || undefined, undefined, 500)
}

const signals: Step = ({ trial, prng, node, note }) => {
  const roles: readonly ProcessRole[] = ['component', 'agent', 'daemon', trial.setup.hasFencing ? 'guard' : 'keeper']
  const chosen = roles.filter(() => prng.chance(0.5))
  const given = (chosen.length > 0 ? chosen : [prng.pick(roles)]).map(role => [role, prng.pick(['KILL', 'STOP'])])
  for (const [role, signal] of given) note(`${signal === 'KILL' ? 'kill' : 'freeze'} ${role}`)
  return trial.site.signal(node, Object.fromEntries(given))
}

const someTime: Step = async turn => {
  const durationMs = turn.prng.pick(DURATIONS_MS)
  turn.note(durationMs === Infinity ? 'until the service is back' : `for ${durationMs} ms`)
  await pause(Math.min(durationMs, LASTING_MS))
  if (durationMs === Infinity) await serving(turn)
}

const breakStop = oneOf({
  fails: ({ trial, node }) => trial.site.breakStop(node, 'fails'),
  hangs: ({ trial, node }) => trial.site.breakStop(node, 'hangs'),
})

const edit =
  (change: (turn: Turn) => Partial<Trial['settings']>): Step =>
  async turn => {
    Object.assign(turn.trial.settings, change(turn))
    turn.trial.describe()
  }
const newInterval = edit(({ trial }) => ({ monitorMs: trial.settings.monitorMs + 1 }))
const newRelease = edit(({ trial }) => ({ release: trial.settings.release + 1 }))
const withoutStandby = edit(({ trial, standby }) => ({ nodes: trial.site.nodes.filter(node => node !== standby) }))
const withAllNodes = edit(({ trial }) => ({ nodes: trial.site.nodes }))

const sickDisk = (step: Step): Step =>
  steps(oneOf({ 'one node': step, 'all nodes': onAll(step) }), outlastLease, serving, repair, disksCaughtUp)
const inMaintenance = (...all: readonly Step[]): Step =>
  steps(amf('maintenance on'), ...all, repair, amf('maintenance off'))
const stop = steps(terminate, exited)
const signalServer =
  (signal: NodeJS.Signals): Step =>
  async ({ trial, node }) =>
    trial.site.coordinationServers.get(node)!.signal(signal)
const hasData = ({ server }: TrialSetup): boolean => server !== 'redis'
const ONLY_SESSIONS = { applies: hasSessions, suitsSessions: true } as const

export const FAULTS: readonly Fault[] = [
  { name: 'signals', weight: 7, interrupts: 'on the active node', suitsSessions: true, run: steps(signals, someTime) },
  { name: 'cut', weight: 3, interrupts: 'on the active node', suitsSessions: true, run: steps(cut, someTime) },
  {
    name: 'power off',
    weight: 2,
    interrupts: 'on the active node',
    suitsSessions: true,
    run: steps(powerOff, someTime),
  },
  {
    name: 'stop corosync',
    weight: 1,
    interrupts: 'on the active node',
    suitsSessions: true,
    run: steps(stop, someTime),
  },
  { name: 'reboot all', weight: 1, interrupts: 'always', suitsSessions: true, run: onAll(powerOff) },
  { ...ONLY_SESSIONS, name: 'pause', weight: 3, interrupts: 'on the active node', run: steps(pauseHost, someTime) },
  {
    ...ONLY_SESSIONS,
    name: 'kill the coordination server',
    weight: 1,
    interrupts: 'on the active node',
    run: signalServer('SIGKILL'),
  },
  {
    ...ONLY_SESSIONS,
    name: 'freeze the coordination server',
    weight: 1,
    interrupts: 'on the active node',
    run: steps(signalServer('SIGSTOP'), someTime, signalServer('SIGCONT')),
  },
  { ...ONLY_SESSIONS, name: 'swap', weight: 1, interrupts: 'always', run: amf('swap sessions') },
  {
    name: 'broken stop',
    weight: 2,
    interrupts: 'on the active node',
    applies: ({ hasFencing }) => hasFencing,
    run: steps(breakStop, oneOf({ cut, signals }), someTime),
  },
  {
    name: 'broken stop in a swap',
    weight: 1,
    interrupts: 'always',
    applies: ({ hasFencing }) => hasFencing,
    run: steps(breakStop, swap, someTime),
  },
  { name: 'full state disk', weight: 2, interrupts: 'never', run: sickDisk(fill) },
  { name: 'hung state disk', weight: 2, interrupts: 'never', run: sickDisk(hang) },
  {
    name: 'hung state disk and cut',
    weight: 1,
    interrupts: 'always',
    run: steps(onAll(hang), () => pause(5000), onActive(cut), onAll(thaw), outlastLease, repair, disksCaughtUp),
  },
  {
    name: 'full data disk in a swap',
    weight: 1,
    interrupts: 'always',
    applies: hasData,
    run: steps(({ trial }) => trial.dataDisk!.fill(), swap, outlastLease),
  },
  {
    name: 'hung data disk in a swap',
    weight: 1,
    interrupts: 'always',
    applies: hasData,
    run: steps(({ trial }) => trial.dataDisk!.hang(), swap, outlastLease),
  },
  { name: 'load an interval', weight: 1, interrupts: 'never', run: steps(newInterval, amf(LOAD)) },
  {
    name: 'load a standby',
    weight: 1,
    interrupts: 'never',
    run: steps(withoutStandby, amf(LOAD), withAllNodes, amf(LOAD)),
  },
  {
    name: 'load a release',
    weight: 2,
    interrupts: 'always',
    run: steps(newRelease, amf(`${LOAD} --timeout 0`), oneOf({ cut, kill, 'power off': powerOff }), someTime),
  },
  {
    name: 'maintenance with a restart',
    weight: 2,
    interrupts: 'never',
    run: inMaintenance(
      oneOf({ stop, kill, cut, 'stop all': onAll(stop), 'kill all': onAll(kill) }),
      outlastLease,
      // The service must not move, so a client cannot reach it through a cut cable.
      heal,
      serving,
    ),
  },
  { name: 'maintenance with a power cut', weight: 1, interrupts: 'on the active node', run: inMaintenance(powerOff) },
  {
    name: 'maintenance ends without the active node',
    weight: 1,
    interrupts: 'always',
    run: inMaintenance(onActive(stop), amf('maintenance off --timeout 0'), outlastLease, outlastLease),
  },
  {
    name: 'maintenance begins during a fault',
    weight: 1,
    interrupts: 'on the active node',
    run: steps(amf('maintenance on --timeout 0'), oneOf({ cut, kill }), outlastLease, repair, amf('maintenance off')),
  },
]
