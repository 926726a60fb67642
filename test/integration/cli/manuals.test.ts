// Every program has a manual page, which knows every option that the program's own usage text names.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
/** A prefix that no daemon has, so that a program without options cannot act on a real one. */
const NO_DAEMON = { ...process.env, COROSYNC_IPC_PREFIX: 'manuals-test-' }

/** Files with an extension are shared helpers, not programs. */
const programs = readdirSync(join(ROOT, 'bin')).filter(name => !name.includes('.'))
const pages = readdirSync(join(ROOT, 'man')).filter(name => !name.endsWith('_overview.8'))

/** `--long` and, of several letters behind one dash, each. */
function options(words: Iterable<string>): Set<string> {
  return new Set(
    [...words].flatMap(word => (word.startsWith('--') ? [word] : [...word.slice(1)].map(each => `-${each}`))),
  )
}

function usageOptions(program: string): Set<string> {
  const { stdout, stderr } = spawnSync(join(ROOT, 'bin', program), ['-h'], { encoding: 'utf8', env: NO_DAEMON })
  return options((stdout + stderr).match(/(?<![\w-])--?[A-Za-z][\w-]*/g) ?? [])
}

describe('the --version option', () => {
  function run(program: string, option: string) {
    const { status, stdout, stderr } = spawnSync(join(ROOT, 'bin', program), [option], {
      encoding: 'utf8',
      env: NO_DAEMON,
    })
    return { status, stdout, stderr }
  }

  it('is an abbreviation of --versions in corosync-services', () => {
    assert.deepEqual(run('corosync-services', '--version'), run('corosync-services', '--versions'))
  })

  it('works without a cluster in every program other than corosync-services', () => {
    for (const program of programs.filter(name => name !== 'corosync-services')) {
      const { status, stdout, stderr } = run(program, '--version')
      assert.deepEqual([status, stderr], [0, ''], program)
      assert.match(stdout, /corosync-ts\)? \d+\.\d+\.\d+/)
    }
  })
})

describe('the manual pages', () => {
  it('cover every program and corosync.conf', () => {
    const names = pages.map(page => page.replace(/\.[158]$/, ''))
    for (const program of programs) assert.ok(names.includes(program), `${program} has no page in man/`)
    assert.ok(pages.includes('corosync.conf.5'))
  })

  it('exist for every program that npm installs', () => {
    const { bin } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { bin: Record<string, string> }
    for (const [name, path] of Object.entries(bin)) assert.equal(path, `bin/${name}`)
    assert.deepEqual(
      Object.keys(bin).filter(name => !programs.includes(name)),
      [],
    )
  })

  it('include a section 8 alias for each overview page', () => {
    for (const page of pages.filter(name => name.endsWith('_overview.7')))
      assert.equal(readFileSync(join(ROOT, 'man', page.replace(/7$/, '8')), 'utf8'), `.so man7/${page}\n`)
  })

  it('are all referenced from corosync_overview(7)', () => {
    const text = readFileSync(join(ROOT, 'man/corosync_overview.7'), 'utf8')
    const named = new Set([...text.matchAll(/\bXr (\S+) (\d)/g)].map(([, name, section]) => `${name}.${section}`))
    assert.deepEqual([...named, 'corosync_overview.7'].sort(), [...pages].sort())
  })

  for (const program of programs) {
    it(`document every option of ${program}`, () => {
      const page = pages.find(name => name.replace(/\.[18]$/, '') === program)
      assert.ok(page)
      const text = readFileSync(join(ROOT, 'man', page), 'utf8')
      const known = options([...text.matchAll(/\bFl (-?[\w-]+)/g)].map(match => `-${match[1]}`))
      assert.deepEqual(
        [...usageOptions(program)].filter(option => !known.has(option)),
        [],
      )
    })
  }
})
