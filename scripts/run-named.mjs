// Runs the program that `npm run SCRIPT NAME -- OPTIONS` selects. The program is loaded into this process, so it gets
// signals and sets the exit status as if node had started it, and no extra process disturbs a measurement.
import { statSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const ROOT = new URL('../', import.meta.url)

/**
 * @typedef {object} Program
 * @property {string} name
 * @property {string} what One line for the list of names.
 * @property {string} file Relative to the root of the project.
 * @property {readonly string[]} [args] Passed before the arguments of the user.
 * @property {string} [usage] The arguments of a program that has no `--help` of its own; empty if it takes none.
 */

/**
 * Without a name, `fallback` runs. An unknown name sets exit status 2.
 * @param {string} script
 * @param {readonly Program[]} programs
 * @param {Pick<Program, 'file' | 'args'>} fallback
 */
export async function runNamed(script, programs, fallback) {
  const args = process.argv.slice(2)
  const [name, ...options] = args
  const wantsHelp = args.includes('--help') || args.includes('-h')
  const program = programs.find(each => each.name === name)
  if (name === undefined || (program === undefined && isArgument(name))) {
    if (wantsHelp) console.log(`${listOf(script, programs)}\n\nWithout a name:\n`)
    return load(fallback, args)
  }
  if (name === 'help') return console.log(listOf(script, programs))
  if (program === undefined) {
    console.error(`${script}: unknown name '${name}'; 'npm run ${script} help' lists all names`)
    process.exitCode = 2
  } else if (wantsHelp && program.usage !== undefined) {
    console.log(`usage: npm run ${script} ${name}${program.usage && ` -- ${program.usage}`}`)
  } else await load(program, options)
}

/** An option or a file, such as the state file in `npm run campaign -- other.json`. */
function isArgument(word) {
  return /^-|[./]/.test(word) || statSync(word, { throwIfNoEntry: false })?.isFile() === true
}

function listOf(script, programs) {
  const width = Math.max(...programs.map(({ name }) => name.length)) + 2
  return [
    `usage: npm run ${script} NAME -- [options]\n`,
    ...programs.map(({ name, what }) => `  ${name.padEnd(width)}${what}`),
    `\n'npm run ${script} NAME -- --help' lists the options of NAME.`,
  ].join('\n')
}

async function load({ file, args = [] }, options) {
  const url = new URL(file, ROOT)
  process.argv = [process.execPath, fileURLToPath(url), ...args, ...options]
  await import(url)
}
