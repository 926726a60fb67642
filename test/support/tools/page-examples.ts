// Code examples of the documentation, for tests that run them. A code fence is tagged after its language:
// ```ts example=NAME. Markdown renderers ignore the tag, and the text and headings around it can change freely.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'

const ROOT = new URL('../../../../', import.meta.url)

export interface CodeBlock {
  readonly line: number
  /** The title of the last second-level heading. */
  readonly section: string
  readonly language: string
  readonly tag: string | undefined
  /** Without the indentation of a list. Of a `console` block, only the commands, without their prompts. */
  readonly code: string
}

export function blocksOf(page: string): CodeBlock[] {
  const text = readFileSync(new URL(page, ROOT), 'utf8')
  const fences = [...text.matchAll(/^( *)```(\S*)(?: example=(\S+))?\n(.*?)^\1```$/gms)]
  assert.equal(text.match(/```|~~~/g)?.length ?? 0, 2 * fences.length, `${page} has a fence of an unknown form`)
  return fences.map(({ 1: indent, 2: language = '', 3: tag, 4: body = '', index }) => {
    const above = text.slice(0, index).split('\n')
    const section = above.findLast(line => line.startsWith('## '))?.slice(3) ?? ''
    const lines = body.replaceAll(new RegExp(`^${indent}`, 'gm'), '')
    const code = language === 'console' ? (lines.match(/(?<=^[#$] ).*\n/gm) ?? []).join('') : lines
    return { line: above.length, section, language, tag, code }
  })
}

/** The code of all fences of `page` that are tagged with `name`, in the order of the page. */
export function exampleOf(page: string, name: string): string {
  const blocks = blocksOf(page).filter(({ tag }) => tag === name)
  assert.ok(blocks.length > 0, `${page} has no code fence tagged example=${name}`)
  return blocks.map(({ code }) => code).join('\n')
}
