// Finds the sections that a file repeats, such as `service` or an application's own. The configuration map merges them,
// but confdb shows each as an object (spec: confdb 2.1). In: parser events. Out: the items of those sections.

import type { ConfigEvent } from './grammar.js'
import { SCHEMA } from './schema.js'

export interface RepeatedItem {
  /** The key in the map, which has the value of the last item. */
  readonly key: string
  /** The key with a tag on each repetition: the name in the second `service` section is service#2.name. */
  readonly path: string
  readonly text: string
}

/** Returns the items in file order. The daemon's own sections are left out: it uses only their merged values. */
export function repeatedItemsOf(events: readonly ConfigEvent[]): RepeatedItem[] {
  const counts = new Map<string, number>()
  const sections: { readonly key: string; readonly path: string }[] = []
  const items = new Map<string, RepeatedItem>()
  const repeating = new Set<string>()
  for (const event of events) {
    const { key = '', path = '' } = sections.at(-1) ?? {}
    if (event.kind === 'close') sections.pop()
    else if (event.kind === 'item') {
      items.set(path + event.key, { key: key + event.key, path: path + event.key, text: event.value })
    } else {
      const count = (counts.get(path + event.name) ?? 0) + 1
      counts.set(path + event.name, count)
      if (count > 1) repeating.add(topSection(key + event.name))
      sections.push({ key: `${key}${event.name}.`, path: `${path}${event.name}${count > 1 ? `#${count}` : ''}.` })
    }
  }
  repeating.delete('network')
  for (const { path } of SCHEMA) if (!path.startsWith('service.')) repeating.delete(topSection(path))
  return [...items.values()].filter(({ key }) => repeating.has(topSection(key)))
}

function topSection(key: string): string {
  return key.split('.', 1)[0]!
}
