// The code blocks of a page of docs/, for tests that run them.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { blocksOf } from './page-examples.js'

/** The untagged blocks of one language by section title, in their order. */
export function codeBySection(page: string, language: string): Map<string, string[]> {
  const sections = new Map<string, string[]>()
  for (const { section, code, tag, language: found } of blocksOf(`docs/${page}`))
    if (found === language && tag === undefined)
      sections.set(section, [...(sections.get(section) ?? []), code.trimEnd()])
  return sections
}

/** The first code span in the text of a page that starts with `start`. */
export function inlineCode(page: string, start: string): string {
  const spans = [...textOf(page).matchAll(/`([^`\n]+)`/g)].map(([, code]) => code!)
  return spans.find(code => code.startsWith(start)) ?? assert.fail(`${page} does not mention \`${start}\``)
}

function textOf(page: string): string {
  return readFileSync(new URL(`../../../../docs/${page}`, import.meta.url), 'utf8')
}
