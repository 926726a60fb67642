// Finds settings in a model that are valid but probably unintended. In: a model, from a file or a client. Out:
// warnings.

import { builtInMonitor, unitStoppedBy } from './component-types.js'
import { type AmfModel, allUnits, type Component, type ServiceUnit } from './model.js'
import type { AmfProblem } from './object-reader.js'
import { reasonNotToProbe } from './probe-default.js'
import { isTarget } from './systemd-targets.js'

/** Command-line options that make common servers daemonize. */
const DAEMONIZES = /(?:^| )--(?:daemonize(?:[ =]yes|$)|(?:daemon|fork|background|detach)(?= |$))/

export function adviceOnModel(model: AmfModel): readonly AmfProblem[] {
  const units = allUnits(model)
  const components = units.flatMap(unit => unit.components)
  // The map removes duplicate warnings, because every service unit has its own copy of a component.
  const advice = new Map([
    ...components.flatMap(adviceOnComponent),
    ...units.flatMap(unit => unit.components.flatMap(component => adviceOnMonitor(component, unit))),
    ...adviceOnFencing(model),
  ])
  return Array.from(advice, ([message, help]) => ({ line: 0, message, help }))
}

type Advice = readonly [message: string, help: string]

function adviceOnComponent({ name, category, commands, monitor }: Component): readonly Advice[] {
  const { instantiate, terminate, startMonitor } = commands
  if (category !== 'local' || instantiate === undefined) return []
  const unit = unitStoppedBy(terminate)
  if (unit !== undefined && isTarget(unit)) {
    const message = `component ${name} is a systemd target: units without PartOf=${unit} keep running after a failover, and a unit that fails may go unnoticed`
    return [[message, 'make each unit a component, or give each PartOf= and add a monitor']]
  }
  const isMonitored = monitor !== undefined || startMonitor !== undefined
  if (terminate !== undefined) {
    const message = `component ${name} keeps running after its start command and has no monitor, so a failure goes unnoticed`
    return isMonitored ? [] : [[message, 'add monitor = COMMAND, which exits with 0 while it runs on this host']]
  }
  const words = instantiate.arguments.join(' ')
  const isNginx = instantiate.path.endsWith('/nginx') && !words.includes('daemon off')
  const [option] = isNginx ? ['nginx without "daemon off;"'] : (DAEMONIZES.exec(words) ?? [])
  if (option === undefined) return []
  const message = `component ${name} daemonizes (${option.trim()}), so it can be neither watched nor stopped`
  return [[message, 'keep it in the foreground, or write start, stop and monitor']]
}

function adviceOnMonitor(component: Component, unit: ServiceUnit): readonly Advice[] {
  const { name, category, commands, monitor, probe, monitorStoppedCodes } = component
  if (monitor === undefined || builtInMonitor(component) !== undefined || probe === false) return []
  const reason = probe === undefined ? reasonNotToProbe(monitor, unit) : undefined
  if (reason !== undefined) {
    const message = `the monitor of component ${name} ${reason}, so the default is probe = no, and it neither finds copies nor confirms stops`
    return [[message, 'test a process or a local address, or write probe = no']]
  }
  if (category !== 'local' || (monitorStoppedCodes ?? monitor.stoppedCodes) !== undefined) return []
  const message = `component ${name} has no monitor_stopped_codes, so after a crash, the exit of its processes may be the only evidence that it has stopped`
  const cleanup = commands.terminate || commands.cleanup ? '' : ', and add a cleanup command'
  const help = `a daemon that the guard tracks needs none; if it runs outside those processes, as a container does, list the monitor's exit codes that mean "stopped"${cleanup}`
  return [[message, help]]
}

function adviceOnFencing({ nodes, applications, fenceDelayMs }: AmfModel): readonly Advice[] {
  const hosts = allUnits({ applications }).map(({ node }) => node)
  const fenced = nodes.filter(({ fence, watchdog }) => fence !== undefined || watchdog !== undefined)
  const unfenced = nodes.filter(node => hosts.includes(node.name) && !fenced.includes(node))
  const advice = (fenced.length === 0 ? [] : unfenced).map(
    ({ name }): Advice => [`node ${name} has no fencing, unlike other nodes`, 'give it a fence agent or a watchdog'],
  )
  for (const { name } of fenced.filter(node => !hosts.includes(node.name))) {
    advice.push([`node ${name} has fencing, but runs no service`, 'check its name'])
  }
  if (fenceDelayMs !== undefined && nodes.every(({ fence }) => fence === undefined)) {
    advice.push(['fence_delay has no effect without a fence agent', 'remove it'])
  }
  return advice
}
