// Advice for a key that the table does not have in its section. In: its path in the file. Out: a warning that names
// the right section or spelling, if there is one. Other keys are left alone, because other programs read the file too.

import { findKey, meantKey } from './keys.js'

const NODE = 'nodelist.node'
/** Sections whose keys are mistaken for each other. */
const SECTIONS = ['totem', 'totem.interface', 'quorum', 'logging', 'system', 'nodelist', NODE]

export function unknownKeyWarning(path: string): string | undefined {
  if (isKnown(path)) return undefined
  const dot = path.lastIndexOf('.')
  const name = path.slice(dot + 1)
  const meant = meantKey(path)
  const homes = meant?.endsWith(`.${name}`) ? [] : rightSections(path.slice(0, Math.max(dot, 0)), name)
  if (homes.length > 0) return `${path} is ignored: ${name} belongs in the ${homes.join(' or ')} section.`
  if (meant === undefined) return undefined
  const link = /\d+/.exec(name)?.[0] ?? '0'
  return `${path} is not a known key and is ignored. Did you mean ${meant.replace('ring0', `ring${link}`)}?`
}

function isKnown(path: string): boolean {
  return findKey(path)?.path.endsWith('**') === false
}

/** `section` is empty outside all sections. */
function rightSections(section: string, name: string): string[] {
  if (section !== '' && !SECTIONS.includes(section)) return []
  // Common words may be the user's own, above all in a node.
  if (name === 'name' || (section === NODE && !/_|^token$|^mcast/.test(name))) return []
  return SECTIONS.filter(other => isKnown(`${other}.${name}`))
}
