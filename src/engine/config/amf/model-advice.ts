// Finds settings in a model that are valid but probably unintended. In: a model, from a file or a client. Out:
// warnings.

import { OCF_PARAMETER, unitStoppedBy } from './component-types.js'
import { type AmfModel, allUnits, type Component, type ComponentCommand, type ServiceUnit } from './model.js'
import type { AmfProblem } from './object-reader.js'
import { isTarget } from './systemd-targets.js'

/** Command-line options that make common servers daemonize. */
const DAEMONIZES = /(?:^| )--(?:daemonize(?:[ =]yes|$)|(?:daemon|fork|background|detach)(?= |$))/

export function adviceOnModel(model: AmfModel): readonly AmfProblem[] {
  const units = allUnits(model)
  const components = units.flatMap(unit => unit.components)
  // The map removes duplicate warnings, because every service unit has its own copy of a component.
  const advice = new Map([
    ...components.flatMap(adviceOnComponent),
    ...units.flatMap(adviceOnMonitors),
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

/** The floating addresses of a unit that are among the arguments of a command. */
export function addressesUsedBy(command: ComponentCommand | undefined, { components }: ServiceUnit): readonly string[] {
  const text = command?.arguments.join(' ') ?? ''
  return components
    .flatMap(({ address, environment }) => address?.ip ?? environment[`${OCF_PARAMETER}ip`] ?? [])
    .filter(ip => text.split(ip.includes(':') ? /[^\w.:]+/ : /[^\w.]+/).includes(ip))
}

/** Warns about monitor commands. Only a component with a stop or cleanup command is probed on the standby. */
function adviceOnMonitors(unit: ServiceUnit): readonly Advice[] {
  return unit.components.flatMap(({ name, monitor, commands }) => {
    const used = commands.terminate || commands.cleanup ? addressesUsedBy(monitor, unit) : []
    const help = 'on a standby it then reaches the active node, so test a process or a local address'
    return used.map(
      (address): Advice => [`the monitor of component ${name} uses the floating address ${address}`, help],
    )
  })
}

function adviceOnFencing({ nodes, applications, fenceDelayMs }: AmfModel): readonly Advice[] {
  const hosts = allUnits({ applications }).map(({ node }) => node)
  const fenced = nodes.filter(({ fence, watchdog }) => fence !== undefined || watchdog !== undefined)
  const unfenced = nodes.filter(node => hosts.includes(node.name) && !fenced.includes(node))
  const advice = (fenced.length === 0 ? [] : unfenced).map(
    ({ name }): Advice => [`node ${name} has no fencing, unlike other nodes`, 'give it a fence agent or a watchdog'],
  )
  for (const { name } of fenced.filter(node => !hosts.includes(node.name))) {
    advice.push([`the fencing of node ${name} has no effect, because it runs no service`, 'check its name'])
  }
  if (fenceDelayMs !== undefined && nodes.every(({ fence }) => fence === undefined)) {
    advice.push(['fence_delay has no effect without a fence agent', 'remove it'])
  }
  return advice
}
