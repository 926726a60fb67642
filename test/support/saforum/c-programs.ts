// Builds and installs the C libraries in a directory, and compiles programs against them.

import { execFile } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { type Host, type HostProcess, until } from '../testbed/testbed.js'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const run = promisify(execFile)
const OUTPUT_MS = 60_000
export const SANITIZERS = ['-O1', '-g', '-fsanitize=address,undefined', '-fno-sanitize-recover=all']

export class CLibraries {
  readonly #prefix: string
  readonly #flags: readonly string[]

  constructor(prefix: string, flags: readonly string[]) {
    this.#prefix = prefix
    this.#flags = flags
  }

  /** Installs the SA Forum libraries with EVS, or those on the daemon's stream socket. */
  async install(family: 'sa' | 'ipc' = 'sa'): Promise<this> {
    const variables = [`BUILD=${this.#prefix}/build`, `PREFIX=${this.#prefix}`, `CFLAGS=${this.#flags.join(' ')}`]
    await run('make', ['-j2', '-C', 'c', `install-${family}`, ...variables], { cwd: ROOT })
    return this
  }

  /** The compiler's arguments for a program that uses the internals of the libraries. */
  get internals(): readonly string[] {
    return ['src', 'generated'].flatMap(name => {
      const folder = join(this.#prefix, 'build', name)
      const objects = readdirSync(folder).filter(file => file.endsWith('.o'))
      return [`-Ic/${name}`, ...objects.map(file => join(folder, file))]
    })
  }

  /** The compiler's arguments for libraries on the stream socket, such as `cpg`. */
  async flagsOf(...names: readonly string[]): Promise<readonly string[]> {
    const env = { ...process.env, PKG_CONFIG_PATH: join(this.#prefix, 'lib/pkgconfig') }
    const { stdout } = await run('pkg-config', ['--cflags', '--libs', ...names.map(name => `corosync-ts-${name}`)], {
      env,
    })
    return stdout.trim().split(' ')
  }

  /** `source` is relative to the repository. Returns the path of the program. */
  async compile(source: string, ...more: readonly string[]): Promise<string> {
    const prefix = this.#prefix
    const program = join(prefix, basename(source, '.c'))
    const paths = [`-I${prefix}/include`, `-I${prefix}/include/openais`, `-L${prefix}/lib`, `-Wl,-rpath,${prefix}/lib`]
    // With some kernels' address randomization, ASan cannot start a position-independent program.
    const flags = [...this.#flags, '-Wall', '-Wextra', '-Werror', '-pthread', '-no-pie']
    await run('cc', [...flags, ...paths, '-o', program, source, ...more], { cwd: ROOT })
    return program
  }
}

/** Waits for a match in the program's standard output. */
export function printed(program: HostProcess, pattern: RegExp): Promise<RegExpExecArray> {
  const seen = (): string => program.stdout.slice(-500) + program.stderr
  return until(`the output ${pattern}`, OUTPUT_MS, () => pattern.exec(program.stdout) ?? undefined, seen)
}

/** Starts the coordination server as soon as the host's daemon is ready. */
export async function startServerOn(host: Host, ...options: readonly string[]): Promise<HostProcess> {
  const isReady = (): true | undefined => host.log().includes('ready to provide service') || undefined
  await until('the daemon', OUTPUT_MS, isReady, () => `${host.daemon?.stderr}${host.log()}`)
  const server = host.spawn(process.execPath, [join(ROOT, 'bin/corosync-services'), 'serve', ...options])
  await printed(server, / at \/run\//)
  return server
}
