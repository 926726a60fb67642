// Links between the pages for readers lead somewhere, in the repository and in the package that npm installs.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { brokenLinks, pagesBelow } from '../support/tools/page-links.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

const pages = [
  ...readdirSync(ROOT).filter(name => name.endsWith('.md')),
  ...['docs', 'test/data'].flatMap(folder => pagesBelow(join(ROOT, folder)).map(page => join(folder, page))),
]
const { files } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { files: readonly string[] }

function isPackaged(file: string): boolean {
  return files.some(entry => file === entry || file.startsWith(`${entry}/`))
}

describe('the documentation in the repository', () => {
  for (const page of pages) {
    it(`has no broken links in ${page}`, () => assert.deepEqual(brokenLinks(ROOT, page), []))
  }
})

describe('the documentation in the npm package', () => {
  for (const page of pages.filter(isPackaged)) {
    it(`has no broken links in ${page}`, () => assert.deepEqual(brokenLinks(ROOT, page, isPackaged), []))
  }
})
