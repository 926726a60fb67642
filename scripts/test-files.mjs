// Finds test files by the names that users type. The name of a test is the path of its source without the extension,
// such as test/unit/engine/totem/membership/absent.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { TIERS, tierOf } from './test-tiers.mjs'

/** Names of all tests that are compiled. */
function allTests(root) {
  const folder = join(root, 'dist', 'test')
  if (!existsSync(folder)) return []
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.test.js'))
    .map(file => join('test', file.replace(/\.test\.js$/, '')))
    .sort()
}

/** Converts the path of a source or compiled file to the name of a test. */
function withoutEnds(root, name) {
  return relative(root, resolve(root, name))
    .replace(/^dist\//, '')
    .replace(/(\.test)?(\.[jt]s)?$/, '')
}

function within(folder) {
  return test => test === folder || test.startsWith(`${folder}/`)
}

/** The files that a compiled file imports by a relative path. */
function importsOf(file) {
  return [...readFileSync(file, 'utf8').matchAll(/\bfrom '(\.[^']+)'/g)].map(match => resolve(dirname(file), match[1]))
}

/** Whether TEST_SEED changes what the test does. */
export function usesSeed(root, test) {
  const reached = new Set([join(root, 'dist', `${test}.test.js`)])
  for (const file of reached) {
    if (file.startsWith(join(root, 'dist/test')) && existsSync(file))
      for (const each of importsOf(file)) reached.add(each)
  }
  return reached.has(join(root, 'dist/test/support/seed.js'))
}

/** The tests of a file or folder of src/: those of the same name and those that import it, else those of its folder. */
function testsOfSource(root, source, tests) {
  const mirrors = path => test => within(path)(test.replace(/^test\/[^/]+/, 'src'))
  const compiled = join(root, 'dist', `${source}.js`)
  const imports = test => importsOf(join(root, 'dist', `${test}.test.js`)).includes(compiled)
  const own = tests.filter(test => mirrors(source)(test) || (existsSync(compiled) && imports(test)))
  if (own.length > 0 || !existsSync(compiled)) return own
  return tests.filter(mirrors(dirname(source)))
}

/**
 * The tests that `name` means, by their names: a tier, a file or folder below test/ or of src/, else whole words of a
 * path (totem, engine/totem/membership/absent), else any part of it. Interoperation tests need root and minutes, so
 * they are found only by a name that no other test has.
 */
export function findTests(root, name) {
  const tests = allTests(root)
  if (Object.hasOwn(TIERS, name)) return tests.filter(test => tierOf(test) === name)
  const quick = tests.filter(test => tierOf(test) !== 'interop')
  const path = withoutEnds(root, name)
  if (path === 'src' || path.startsWith('src/')) return testsOfSource(root, path, quick)
  const ways = [
    [tests, within(path)],
    [tests, within(`test/${path}`)],
    [quick, test => `/${test}/`.includes(`/${path}/`)],
    [tests, test => `/${test}/`.includes(`/${path}/`)],
    [quick, test => test.includes(path)],
    [tests, test => test.includes(path)],
  ]
  for (const [from, matches] of ways) {
    const found = from.filter(matches)
    if (found.length > 0) return found
  }
  return []
}
