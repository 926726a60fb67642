// Finds the components that a planned move could not stop gracefully. In: the events since the command, and the groups
// that it affects. Out: the lines of an error message.

import { type AmfOverview, nameInDn } from '../failover/manager/explanations/overview.js'
import { unitDnOf } from '../failover/manager/model/catalog.js'

export function killLines(events: AmfOverview['events'], groups: Iterable<string>): readonly string[] {
  // Other groups of the application may have stopped too, because their instances depend on these.
  const applications = Array.from(groups, dn => dn.slice(dn.indexOf(',safApp=')))
  return events
    .filter(({ what, isKillDue }) => what === 'refused' && isKillDue)
    .filter(({ name }) => applications.some(suffix => name.endsWith(suffix)))
    .flatMap(({ name, reason }) => [
      `Component ${nameInDn(name)} of ${nameInDn(unitDnOf(name))} did not stop gracefully: ${reason}.`,
      'The cleanup ends such processes with SIGKILL, which loses unsaved data. Check its log, its data and stop_timeout.',
    ])
}
