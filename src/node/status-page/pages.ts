// The pages of the status server. scripts/bundle.mjs replaces this module with one that contains them.

import { readFileSync } from 'node:fs'

/** The text of conf/NAME.html. */
export function pageText(name: string): string {
  return readFileSync(new URL(`../../../../conf/${name}.html`, import.meta.url), 'utf8')
}
