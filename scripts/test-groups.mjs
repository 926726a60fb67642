// Lets test files of one area share a process. Most of them would otherwise spend more time on loading and
// compiling src/ than on their tests. A file that touches the state of its process keeps a process of its own.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

/** Code that needs its own process, in a test or in the support files that it imports. */
const PROCESS_STATE = [
  /'node:(module|v8)'/,
  /\bprocess(, '|\.(on(ce)?(?!\('exit')|chdir|exit|cpuUsage|memoryUsage)\b|\.env(,|\S* = ))/,
  /\bglobalThis[.,]|\bmock\.timers\b|\bmock\.\w+\((Date|performance)\b|\/proc\/self/,
  // The fuzzer measures the heap.
  /\/fuzz\.js'/,
]
/** Tests that mostly wait for other processes would make their group too long. */
const STARTS_PROCESSES = /'node:child_process'|\/(child|single-daemon)\.js'/
/** These replace the clocks and restore them. That is safe beside each other, where no test leaves a real timer. */
const VIRTUAL_TIME_MODULES = /\/support\/.*\/(stage|globals)\.js$/
const AREA = /^test\/(sim|unit\/(library\/(replication|coordination|saforum|embedded|backup)|[^/]+))\//
const SEED_MODULE = 'test/support/seed.js'

/** The compiled test, and the files below test/ that it imports, directly or not: their texts by path. */
function modulesOf(root, test) {
  const modules = new Map()
  const add = file => {
    if (modules.has(file) || !file.startsWith(join(root, 'dist/test')) || !existsSync(file)) return
    modules.set(file, readFileSync(file, 'utf8'))
    for (const [, name] of modules.get(file).matchAll(/\bfrom '(\.[^']+)'/g)) add(resolve(dirname(file), name))
  }
  add(join(root, 'dist', `${test}.test.js`))
  return modules
}

/** Whether TEST_SEED changes what the test does. */
export function usesSeed(root, test) {
  return modulesOf(root, test).has(join(root, 'dist', SEED_MODULE))
}

/** Tests with the same key share a process. */
function keyOf(root, test) {
  const modules = [...modulesOf(root, test)]
  const texts = modules.filter(([file]) => !VIRTUAL_TIME_MODULES.test(file)).map(([, text]) => text)
  if (STARTS_PROCESSES.test(texts[0]) || PROCESS_STATE.some(pattern => texts.some(text => pattern.test(text))))
    return test
  return texts.length < modules.length ? 'virtual time' : (AREA.exec(test)?.[0] ?? test)
}

/** Splits tests into lists that each run in one process. */
export function groupsOf(root, tests) {
  const groups = new Map()
  for (const test of tests) {
    const key = keyOf(root, test)
    groups.set(key, [...(groups.get(key) ?? []), test])
  }
  return [...groups.values()]
}

/** A module that runs the files one after the other. Each is a suite, which confines its top-level hooks. */
export function groupModule(root, tests) {
  const suites = tests.map(test => {
    const url = pathToFileURL(join(root, 'dist', `${test}.test.js`))
    return `await describe(${JSON.stringify(`${test}.test.ts`)}, () => import(${JSON.stringify(url)}))\n`
  })
  return `import { describe } from 'node:test'\n${suites.join('')}`
}
