// `npm run lint:scripts` with the real linters, on a small repository.

import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { interopSkip } from '../support/testbed/testbed.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

const FAULTY = {
  'a.sh': '#!/bin/sh\nrm $1\n',
  launcher: '#!/usr/bin/env bash\nrm $1\n',
  'a.py': 'import os\n\nCOUNT: int = "one"\n',
  'a.go': 'package main\n\nvar count int = "one"\n',
  'a.mjs': 'export const twice = value => 2 * value\n',
}

function lint(t: TestContext, files: Record<string, string>, exempt: string[] = [], env = process.env) {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-lint-test-'))
  t.after(() => rmSync(folder, { recursive: true }))
  for (const file of [
    'scripts/lint-scripts.mjs',
    'dist/bench/go-environment.js',
    'package.json',
    'tsconfig.json',
    '.gitignore',
  ])
    cpSync(join(ROOT, file), join(folder, file))
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  for (const [file, text] of Object.entries({ ...files, 'scripts/lint-exempt.txt': exempt.join('\n') })) {
    mkdirSync(dirname(join(folder, file)), { recursive: true })
    writeFileSync(join(folder, file), text)
  }
  execFileSync('git', ['init', '--quiet', folder])
  return spawnSync(process.execPath, [join(folder, 'scripts/lint-scripts.mjs')], { encoding: 'utf8', env })
}

describe('the linters for shell, Python, Go and JavaScript files', { skip: interopSkip() }, () => {
  it('report errors in new files of each language', t => {
    const { status, stdout } = lint(t, FAULTY)
    for (const finding of [/In a\.sh line 2/, /In launcher line 2/, /a\.py:1:1: F401/, /a\.py:3: error/, /a\.mjs\(1,/])
      assert.match(stdout, finding)
    assert.deepEqual(stdout.match(/^\w+(?=: FAILED)/gm), ['shellcheck', 'flake8', 'mypy', 'go', 'tsc'])
    assert.equal(status, 1)
  })

  it('report a Go file that is only badly formatted', t => {
    const { stdout } = lint(t, { 'a.go': 'package main\n\nfunc  main() {}\n' })
    assert.match(stdout, /^\+func main\(\) \{\}$.*^go: FAILED/ms)
  })

  it('name the package of gofmt if that is missing', t => {
    const PATH = mkdtempSync(join(tmpdir(), 'corosync-lint-path-'))
    t.after(() => rmSync(PATH, { recursive: true }))
    symlinkSync(execFileSync('sh', ['-c', 'command -v git'], { encoding: 'utf8' }).trim(), join(PATH, 'git'))
    symlinkSync('/bin/true', join(PATH, 'go'))
    const { stdout } = lint(t, { 'a.go': 'package main\n' }, [], { PATH })
    assert.match(stdout, /^cannot run gofmt .*apt install golang-go\ngo: FAILED/m)
  })

  it('ignore exempt files even when a new file imports them, and require no types in tests', t => {
    const added = { 'b.mjs': "export * from './a.mjs'\n", 'test/c.mjs': FAULTY['a.mjs'] }
    const { status, stdout } = lint(t, { ...FAULTY, ...added }, Object.keys(FAULTY))
    assert.match(stdout, /^tsc: passed \(files: 2\)$/m)
    assert.equal(status, 0)
  })
})
