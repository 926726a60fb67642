// The code blocks of a page of docs/, for tests that run them.

import { readFileSync } from 'node:fs'

/** The blocks of one language by section title, in their order. Blocks in lists lose their indentation. */
export function codeBySection(page: string, language: string): Map<string, string[]> {
  const text = readFileSync(new URL(`../../../../docs/${page}`, import.meta.url), 'utf8')
  const sections = new Map<string, string[]>()
  for (const section of text.split(/^## /m)) {
    const blocks = [...section.matchAll(/^( *)```(\w*)\n(.*?)\n\1```$/gms)]
      .filter(([, , found]) => found === language)
      .map(([, indent, , code]) => code!.replaceAll(new RegExp(`^${indent}`, 'gm'), ''))
    if (blocks.length > 0) sections.set(section.split('\n', 1)[0]!, blocks)
  }
  return sections
}
