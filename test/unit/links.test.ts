// Links between the pages for readers lead somewhere, in the repository and in the package that npm installs.
// The manual describes this release and the previous one (CONTRIBUTING.md, "Documentation").

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { brokenLinks, pagesBelow } from '../support/tools/page-links.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

const pages = [
  ...readdirSync(ROOT).filter(name => name.endsWith('.md')),
  ...['docs', 'spec', 'test/data'].flatMap(folder => pagesBelow(join(ROOT, folder)).map(page => join(folder, page))),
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

describe('the manual', () => {
  const ON_OLDER_DATA = [
    'CHANGELOG.md',
    'docs/how-to/upgrade.md',
    'docs/internals/replication/feature-levels.md',
    'spec/stored-state.md',
  ]
  /** A row of the table of stored formats in CONTRIBUTING.md. */
  const STORED_FORMATS = /^\| `[0-9a-f]{7,}` \|/
  /** These also have levels of escalation, flow control or compression. */
  const WITH_OTHER_LEVELS = ['ais', 'ipc', 'knet', 'stream-socket'].map(name => `spec/${name}.md`)
  const OLD_RELEASE = /(?<![\d.])0\.[1-4]\.0(?!\.?\d)|\b(?:release|version|corosync-ts) 0\.[1-4]\b/i
  const OLD_LEVEL = /\blevels? [1-7]\b/i
  const OLD_FEATURE_LEVEL = /feature[ _]levels?[:= ]+[1-7]\b/i

  it('names no release before 0.5.0 and no feature level below 8, except for older data', () => {
    const others = ['man', 'c/include', 'examples/languages', 'packaging/client'].flatMap(folder =>
      readdirSync(join(ROOT, folder), { recursive: true }).map(name => join(folder, String(name))),
    )
    const manual = [...pages, ...others.filter(file => /\.(\d|h|py|md)$/.test(file))]
    const found = manual
      .filter(file => !file.startsWith('test/') && !ON_OLDER_DATA.includes(file))
      .flatMap(file => {
        const patterns = [OLD_RELEASE, OLD_FEATURE_LEVEL, ...(WITH_OTHER_LEVELS.includes(file) ? [] : [OLD_LEVEL])]
        return readFileSync(join(ROOT, file), 'utf8')
          .split('\n')
          .flatMap((line, i) => {
            const [words] = STORED_FORMATS.test(line) ? [] : patterns.flatMap(pattern => pattern.exec(line) ?? [])
            return words === undefined ? [] : [`${file}:${i + 1}: ${words}`]
          })
      })
    assert.deepEqual(found, [])
  })
})
