// Finds test files by the names that users type. The name of a test is the path of its source without the extension,
// such as test/unit/engine/totem/membership/absent.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { similarNames } from './similar-names.mjs'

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

/** The tests of a file or folder of src/: those of the same name and those that import it, else those of its folder. */
function testsOfSource(root, source, tests) {
  const sameName = source.replace(/^src/, 'test/unit')
  const compiled = join(root, 'dist', `${source}.js`)
  const imports = test => {
    const file = join(root, 'dist', `${test}.test.js`)
    return [...readFileSync(file, 'utf8').matchAll(/\bfrom '(\.[^']+)'/g)].some(
      match => resolve(dirname(file), match[1]) === compiled,
    )
  }
  const own = tests.filter(test => within(sameName)(test) || (existsSync(compiled) && imports(test)))
  if (own.length > 0 || !existsSync(compiled)) return own
  return tests.filter(within(dirname(sameName)))
}

/**
 * The tests that `name` means, by their names: a file or folder below test/ or of src/, else whole words of a path
 * (totem, engine/totem/membership/absent), else any part of it. Interoperation tests need root and minutes, so they are
 * found only by a name that no other test has.
 */
export function findTests(root, name) {
  const tests = allTests(root)
  const quick = tests.filter(test => !test.startsWith('test/interop/'))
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

/** The five tests whose names are most similar to `name`. */
export function namesLike(root, name) {
  return similarNames(withoutEnds(root, name), allTests(root), 5)
}
