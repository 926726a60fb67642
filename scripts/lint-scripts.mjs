// `npm run lint:scripts`: checks the files in shell, Python, Go and plain JavaScript, committed or not, except those of
// lint-exempt.txt and test/data/. Shell gets ShellCheck, Python flake8, and Go gofmt and vet; Biome lints all
// JavaScript. Outside test/, mypy and tsc also check the types. Prints the findings, and exits with 1 if there are any,
// or if a tool is missing.
import { execFileSync, spawnSync } from 'node:child_process'
import { lstatSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** @typedef {'shell' | 'python' | 'go' | 'javascript'} Language */

/** @type {{ goEnvironment(): NodeJS.ProcessEnv }} */
const { goEnvironment } = await import(new URL('../dist/bench/go-environment.js', import.meta.url).href)
const root = fileURLToPath(new URL('..', import.meta.url))
const exempt = new Set(readFileSync(join(root, 'scripts/lint-exempt.txt'), 'utf8').split('\n'))

/** @type {Record<string, Language>} */
const EXTENSIONS = {
  '.sh': 'shell',
  '.bash': 'shell',
  '.py': 'python',
  '.go': 'go',
  '.js': 'javascript',
  '.mjs': 'javascript',
  '.cjs': 'javascript',
}

/**
 * @param {string} file
 * @returns {Language | undefined}
 */
function languageOf(file) {
  const known = EXTENSIONS[extname(file)]
  if (known !== undefined || extname(file) === '.ts') return known
  const [firstLine = ''] = readFileSync(join(root, file), 'latin1').split('\n', 1)
  if (/^#!.*\b(ba|da)?sh\b/.test(firstLine)) return 'shell'
  return /^#!.*\bpython/.test(firstLine) ? 'python' : undefined
}

/**
 * @param {string} program
 * @param {string[]} args
 * @param {{ debianPackage?: string, env?: NodeJS.ProcessEnv, isQuiet?: boolean }} options `isQuiet`: any output is a
 * finding, whatever the exit status
 * @returns {string} its output if it fails, else an empty string
 */
function findingsOf(program, args, { debianPackage = program, env = process.env, isQuiet = false } = {}) {
  const { error, status, stdout, stderr } = spawnSync(program, args, { cwd: root, encoding: 'utf8', env })
  if (error !== undefined) return `cannot run ${program} (${error.message}); on Debian: apt install ${debianPackage}\n`
  if (status === 0) return isQuiet ? stdout : ''
  return stdout + stderr || `${program} failed without output\n`
}

/**
 * @param {string[]} files
 * @returns {string} the findings of tsc, with the options of the TypeScript sources
 */
function typeErrorsOf(files) {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-lint-'))
  const project = {
    extends: join(root, 'tsconfig.json'),
    compilerOptions: {
      allowJs: true,
      checkJs: true,
      noEmit: true,
      declaration: false,
      incremental: false,
      tsBuildInfoFile: null,
      typeRoots: [join(root, 'node_modules/@types')],
    },
    include: [],
    files: files.map(file => join(root, file)),
  }
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(project))
  const output = findingsOf(process.execPath, ['node_modules/typescript/bin/tsc', '--pretty', 'false', '-p', folder])
  rmSync(folder, { recursive: true })
  // tsc also reports the exempt files that the others import. The further lines of a finding are indented.
  return output
    .split(/^(?=\S)/m)
    .filter(finding => !exempt.has(/^[^(\n]+(?=\(\d)/.exec(finding)?.[0] ?? 'no file'))
    .join('')
}

/**
 * @param {string[]} files programs of one file each, which import Debian's Go libraries
 * @returns {string} the findings of vet, which also checks the types, or else of gofmt
 */
function goFindingsOf(files) {
  const options = { debianPackage: 'golang-go', env: goEnvironment() }
  const findings = files.map(file => findingsOf('go', ['vet', file], options)).join('')
  return findings || findingsOf('gofmt', ['-d', ...files], { ...options, isQuiet: true })
}

/** @type {(file: string) => boolean} */
const isSource = file => !file.startsWith('test/')

/** @type {{ name: string, language: Language, applies?: typeof isSource, check: (files: string[]) => string }[]} */
const CHECKS = [
  { name: 'shellcheck', language: 'shell', check: files => findingsOf('shellcheck', ['--external-sources', ...files]) },
  { name: 'flake8', language: 'python', check: files => findingsOf('flake8', ['--max-line-length=120', ...files]) },
  {
    name: 'mypy',
    language: 'python',
    applies: isSource,
    // One run takes no two modules of the same name.
    check: files =>
      files
        .map(file =>
          findingsOf('mypy', ['--strict', '--follow-imports=silent', '--cache-dir=/dev/null', file], {
            env: { ...process.env, MYPYPATH: 'examples/languages' },
          }),
        )
        .join(''),
  },
  { name: 'go', language: 'go', check: goFindingsOf },
  { name: 'tsc', language: 'javascript', applies: isSource, check: typeErrorsOf },
]

const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {
  cwd: root,
  encoding: 'utf8',
})
const files = listed
  .split('\0')
  .filter(file => !exempt.has(file) && !file.startsWith('test/data/'))
  .filter(file => lstatSync(join(root, file), { throwIfNoEntry: false })?.isFile())
const languages = Object.fromEntries(files.map(file => [file, languageOf(file)]))

for (const { name, language, applies, check } of CHECKS) {
  const chosen = files.filter(file => languages[file] === language && (applies?.(file) ?? true))
  const findings = chosen.length === 0 ? '' : check(chosen)
  console.log(`${findings}${name}: ${findings === '' ? 'passed' : 'FAILED'} (files: ${chosen.length})`)
  if (findings !== '') process.exitCode = 1
}
