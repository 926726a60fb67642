// The code blocks of a page of docs/, for tests that run them.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'

/** The blocks of one language by section title, in their order. Blocks in lists lose their indentation. */
export function codeBySection(page: string, language: string): Map<string, string[]> {
  const sections = new Map<string, string[]>()
  for (const section of textOf(page).split(/^## /m)) {
    const blocks = [...section.matchAll(/^( *)```(\w*)\n(.*?)\n\1```$/gms)]
      .filter(([, , found]) => found === language)
      .map(([, indent, , code]) => code!.replaceAll(new RegExp(`^${indent}`, 'gm'), ''))
    if (blocks.length > 0) sections.set(section.split('\n', 1)[0]!, blocks)
  }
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
