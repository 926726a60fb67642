// Produces advice for a key that is unknown in its section. In: the key's path in the file. Out: a warning that
// suggests the right section or spelling, if there is one. Other unknown keys cause no warning, because other programs
// also read the file.

import { findKey, meantKey } from './keys.js'

const NODE = 'nodelist.node'
/** Sections whose keys are often put in the wrong one. */
const SECTIONS = ['totem', 'totem.interface', 'quorum', 'logging', 'system', 'nodelist', NODE]

export function unknownKeyWarning(path: string): string | undefined {
  if (isKnown(path)) return undefined
  const dot = path.lastIndexOf('.')
  const name = path.slice(dot + 1)
  const meant = meantKey(path)
  const sections = meant?.endsWith(`.${name}`) ? [] : rightSections(path.slice(0, Math.max(dot, 0)), name)
  if (sections.length > 0) return `${path} is ignored: ${name} belongs in the ${sections.join(' or ')} section.`
  // No other program uses this prefix, and a missed key may leave the status server without a credential.
  if (meant === undefined && path.startsWith('system.status_')) return `${path} is not a known key and is ignored.`
  if (meant === undefined) return undefined
  const link = /\d+/.exec(name)?.[0] ?? '0'
  return `${path} is not a known key and is ignored. Did you mean ${meant.replace('ring0', `ring${link}`)}?`
}

function isKnown(path: string): boolean {
  return findKey(path)?.path.endsWith('**') === false
}

/** Returns the sections that have a key `name`. `section` is where it was found, or '' for the top level. */
function rightSections(section: string, name: string): string[] {
  if (section !== '' && !SECTIONS.includes(section)) return []
  // A key with a common name may be user-defined, especially in a node section.
  if (name === 'name' || (section === NODE && !/_|^token$|^mcast/.test(name))) return []
  return SECTIONS.filter(other => isKnown(`${other}.${name}`))
}
