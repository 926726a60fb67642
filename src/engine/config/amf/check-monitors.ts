// Checks the settings of monitor-keys.ts against each other, and against the type of their component. In: a model, from
// a file or a client. Out: problems.

import { builtInMonitor } from './component-types.js'
import { type AmfModel, allUnits, type Component, type ServiceUnit } from './model.js'
import { isOrdinaryExitCode, MONITOR_KEYS, type MonitorSettings, STOPPED_CODES_HELP } from './monitor-keys.js'
import type { AmfProblem } from './object-reader.js'
import { cannotFail, reasonNotToProbe } from './probe-default.js'

type Problem = readonly [message: string, help: string]

export function checkMonitors(model: AmfModel, isStoppedCode = isOrdinaryExitCode): readonly AmfProblem[] {
  const problems = allUnits(model).flatMap(unit =>
    unit.components.flatMap(each => [
      ...valueProblems(each, isStoppedCode),
      ...typeProblems(each),
      ...conflicts(each, unit),
    ]),
  )
  // The map removes duplicates, because every service unit has its own copy of a component.
  return Array.from(new Map(problems), ([message, help]) => ({ line: 0, message, help }))
}

/** Only the long object form can have these. The reader of a file reports them with their line. */
function* valueProblems(
  { name, monitorStoppedCodes: codes, monitorFailures = 1 }: Component,
  isStoppedCode: (code: number) => boolean,
): Generator<Problem> {
  if (codes !== undefined && (codes.length === 0 || !codes.every(isStoppedCode)))
    yield [`monitorStoppedCodes of component ${name} is ${JSON.stringify(codes)}`, STOPPED_CODES_HELP]
  if (!Number.isSafeInteger(monitorFailures) || monitorFailures < 1)
    yield [`monitorFailures of component ${name} is ${monitorFailures}`, 'write a whole number of at least 1']
}

function* typeProblems(component: Component): Generator<Problem> {
  const { name, address, monitor } = component
  for (const [field, key] of Object.entries(MONITOR_KEYS)) {
    if (component[field as keyof MonitorSettings] === undefined) continue
    const message = `component ${name} cannot have ${key}`
    if (address !== undefined) yield [`${message}, because it is an address`, 'remove it; the kernel reports the state']
    else if (monitor === undefined) yield [`${message} without a monitor`, 'add monitor = COMMAND, or remove the key']
    else if (key !== MONITOR_KEYS.monitorFailures && builtInMonitor(component) !== undefined)
      yield [`${message} with ocf or systemd`, 'remove it; the resource agent or systemd reports the state']
  }
}

function* conflicts(component: Component, unit: ServiceUnit): Generator<Problem> {
  const { name, monitor, monitorStoppedCodes, probe } = component
  if (monitor === undefined || builtInMonitor(component) !== undefined) return
  if (probe === true && cannotFail(monitor))
    yield [
      `component ${name} has probe = yes, but its monitor cannot fail`,
      'such a monitor cannot confirm a stop: write probe = no',
    ]
  if (monitorStoppedCodes === undefined) return
  const message = `component ${name} has monitor_stopped_codes`
  const reason = probe === undefined ? reasonNotToProbe(monitor, unit) : undefined
  if (probe === false)
    yield [`${message} and probe = no`, 'keep one; a monitor that does not test this host cannot confirm a stop']
  if (reason !== undefined)
    yield [`${message}, but its monitor ${reason}`, 'test only this host; if the monitor does, write probe = yes']
  if (monitor.stoppedCodes !== undefined) yield [`${message} and monitor.stoppedCodes`, 'keep one of them']
}
