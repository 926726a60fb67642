// Code examples of the documentation, for tests that run them. A code fence is tagged after its language:
// ```ts example=NAME. Markdown renderers ignore the tag, and the text and headings around it can change freely.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'

const ROOT = new URL('../../../../', import.meta.url)

/** The code of all fences of `page` that are tagged with `name`, in the order of the page. */
export function exampleOf(page: string, name: string): string {
  const fences = readFileSync(new URL(page, ROOT), 'utf8').matchAll(/^```\S+ example=(\S+)\n(.*?)^```$/gms)
  const blocks = [...fences].flatMap(([, tag, code = '']) => (tag === name ? [code] : []))
  assert.ok(blocks.length > 0, `${page} has no code fence tagged example=${name}`)
  return blocks.join('\n')
}
