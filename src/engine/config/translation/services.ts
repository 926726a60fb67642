// Translates the sections that only corosync 1.x has: services that the daemon loaded or started, and openais settings.

import type { LoadOptions } from '../load.js'
import { createReadState, readServiceFile } from '../read.js'
import { BUILT_IN_SERVICES } from '../refusals.js'
import type { TranslationDraft } from './draft.js'
import type { FileSection } from './lines.js'

/** Sections that have no meaning in corosync 3, with the reason to print. */
const SECTIONS: Readonly<Record<string, string>> = {
  aisexec: 'Corosync 3 runs as root and always has its built-in services.',
  amf: 'It was disabled, as it is without the section.',
}

/** Removes the 1.x-only sections, and returns whether one started Pacemaker. With `options`, also reads service.d. */
export function dropServices(draft: TranslationDraft, file: FileSection, options: LoadOptions | undefined): boolean {
  const { edits, notes } = draft
  for (const { key, value, line } of file.items) {
    if (key !== 'compatibility') continue
    edits.drop(line)
    notes.push({ kind: 'dropped', line, text: `compatibility: ${value}. Corosync 3 has one way to synchronise.` })
  }
  const names: { name: string; line?: number }[] = []
  for (const { name, line, end, items } of file.sections) {
    // Keep an enabled amf section. Its applications are in a separate file, which needs no translation.
    if (name === 'amf' && items.some(({ key, value }) => key === 'mode' && value === 'enabled')) continue
    const why = SECTIONS[name]
    if (why !== undefined) notes.push({ kind: 'dropped', line, text: `${name}. ${why}` })
    else if (name !== 'service') continue
    edits.drop(line, end)
    const service = items.filter(({ key }) => key === 'name').at(-1)
    if (name === 'service' && service !== undefined) names.push({ name: service.value, line })
  }
  names.push(...(options === undefined ? [] : filesOfServices(options)).map(name => ({ name })))
  for (const { name, line } of names) {
    notes.push({
      kind: 'dropped',
      text: `service ${name}. ${reasonFor(name)}`,
      ...(line === undefined ? {} : { line }),
    })
  }
  return names.some(({ name }) => name === 'pacemaker')
}

function reasonFor(name: string): string {
  if (name === 'pacemaker') return 'Start it with the system: systemctl enable pacemaker'
  if (BUILT_IN_SERVICES.includes(name)) return 'It is built into corosync 3.'
  if (name.startsWith('openais_')) return 'corosync-services provides the SA Forum services.'
  return 'Corosync 3 does not load services.'
}

function filesOfServices({ path, list, read }: LoadOptions): string[] {
  const directory = `${path.slice(0, path.lastIndexOf('/') + 1)}service.d`
  const state = createReadState()
  for (const name of list(directory)) {
    const file = `${directory}/${name}`
    try {
      readServiceFile(state, file, read(file))
    } catch {
      // Skip unreadable files, as corosync 1.x does.
    }
  }
  return state.services.map(({ name }) => name)
}
