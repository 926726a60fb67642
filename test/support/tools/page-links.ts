// Links between pages for readers: relative ones lead to a file, and an anchor to a heading of it.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'

/** Pages below a folder, relative to it. */
export function pagesBelow(root: string): string[] {
  return readdirSync(root, { recursive: true })
    .map(String)
    .filter(name => name.endsWith('.md'))
}

/** Removes code blocks and inline code, in which brackets are not links. */
function prose(text: string): string {
  return text.replace(/^( *)```.*?^\1```$/gms, '').replace(/`[^`\n]*`/g, '')
}

/** The anchors of a page's headings, as GitHub makes them. */
function anchors(text: string): Set<string> {
  const found = new Set<string>()
  const withoutCode = text.replace(/^( *)```.*?^\1```$/gms, '')
  for (const [, heading = ''] of withoutCode.matchAll(/^#{1,6} +(.*?) *$/gm)) {
    const plain = heading.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase()
    const anchor = plain.replace(/[^\p{L}\p{N}\p{M}_ -]/gu, '').replaceAll(' ', '-')
    let unique = anchor
    for (let i = 1; found.has(unique); i++) unique = `${anchor}-${i}`
    found.add(unique)
  }
  return found
}

/** What is wrong with the links of a page. `isThere` may narrow down the files that count. */
export function brokenLinks(root: string, page: string, isThere: (file: string) => boolean = () => true): string[] {
  const text = readFileSync(join(root, page), 'utf8')
  const problems: string[] = []
  for (const [, target = ''] of prose(text).matchAll(/\]\(([^)\s]+)\)/g)) {
    if (/^[a-z]+:/.test(target)) continue
    const [path = '', anchor] = target.split('#')
    const file = path === '' ? join(root, page) : resolve(root, dirname(page), path)
    const name = relative(root, file)
    if (!existsSync(file) || !isThere(name)) problems.push(`${target}: no such file`)
    else if (anchor !== undefined && !anchors(readFileSync(file, 'utf8')).has(anchor))
      problems.push(`${target}: no such heading in ${name}`)
  }
  return problems
}
