// Runs a stage of examples/containers/Containerfile on a testbed host, without a container engine. The root has the
// stage's COPY lines from this build, and this machine's /usr in place of the base image. It is read-only, and the
// program runs as the stage's user with its environment, in a PID namespace of its own and without capabilities.

import assert from 'node:assert/strict'
import { chownSync, mkdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { CommandResult, Host, HostProcess } from '../testbed/testbed.js'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
export const RECIPES = join(ROOT, 'examples/containers')
const BASE_PATH = '/node:/usr/sbin:/usr/bin'
const COMMAND_MS = 60_000

/** Arguments: root, host name, SOURCE TARGET of each read-only mount, `--`, those of the volume, a command. */
const SETUP = `root=$1; hostname "$2"; shift 2
  mount -t tmpfs -o mode=755 root "$root"; cd "$root"
  mkdir -p proc dev run tmp etc var; chmod 1777 tmp; ln -s /run var/run
  for name in bin sbin lib lib64; do ln -s "usr/$name" "$name"; done
  while [ "$1" != -- ]; do
    if [ -d "$1" ]; then mkdir -p ".$2"; else install -D /dev/null ".$2"; fi
    mount --bind -o ro "$1" ".$2"; shift 2
  done
  echo hosts: files $(test ! -e etc/resolv.conf || echo dns) >etc/nsswitch.conf
  mkdir -p ".$3"; mount --bind "$2" ".$3"; shift 3
  mount -t proc proc proc; mount --rbind /dev dev
  mount -o remount,ro "$root"
  exec chroot . "$@"`

/** The instructions of a stage, after those of the stages that it is based on. */
function instructionsOf(stage: string): readonly (readonly [keyword: string, rest: string])[] {
  const stages = readFileSync(join(RECIPES, 'Containerfile'), 'utf8').split(/^(?=FROM )/m)
  const text = stages.find(each => /^FROM \S+ AS (\S+)/.exec(each)?.[1] === stage)
  if (text === undefined) return []
  const own = [...text.matchAll(/^([A-Z]+) (.*)$/gm)].map(([, keyword, rest]) => [keyword!, rest!] as const)
  return [...instructionsOf(text.split(' ')[1]!), ...own]
}

export interface ContainerOptions {
  readonly stage: 'daemon' | 'app' | 'standalone'
  readonly hostname: string
  /** Files of this machine, by their paths in the container. */
  readonly files: Readonly<Record<string, string>>
  /** By default, a folder of the host at the stage's VOLUME. */
  readonly volume?: { readonly source: string; readonly target: string }
  readonly environment?: Readonly<Record<string, string>>
}

export class Container {
  readonly #host: Host
  readonly #options: ContainerOptions
  #main: HostProcess | undefined

  constructor(host: Host, options: ContainerOptions) {
    this.#host = host
    this.#options = options
  }

  /** Starts the stage's command. The volume is kept between starts. */
  start(): void {
    this.#main = this.#host.spawn('unshare', this.#arguments(JSON.parse(this.#only('CMD'))))
  }

  /** The output of the latest start. */
  get log(): string {
    return this.#main === undefined ? '' : this.#main.stdout + this.#main.stderr
  }

  /** Sends SIGTERM to the container's first process, and returns its exit status. */
  stop(): Promise<number | string | null> {
    const unshare = this.#main!.pid()
    const first = Number(readFileSync(`/proc/${unshare}/task/${unshare}/children`, 'utf8'))
    assert.ok(first > 0, `the container does not run: ${this.log}`)
    process.kill(first, 'SIGTERM')
    return this.#main!.exited
  }

  /** Runs a command with the same files, network and shared memory. */
  run(...command: string[]): Promise<CommandResult> {
    return this.#host.run('unshare', this.#arguments(command), COMMAND_MS)
  }

  #all(keyword: string): string[] {
    return instructionsOf(this.#options.stage).flatMap(([each, rest]) => (each === keyword ? [rest] : []))
  }

  #only(keyword: string): string {
    const found = this.#all(keyword)
    assert.equal(found.length, 1, keyword)
    return found[0]!
  }

  #arguments(command: readonly string[]): string[] {
    const { hostname, files, environment = {} } = this.#options
    const [uid, gid] = this.#only('USER').split(':').map(Number)
    const root = join(this.#host.directory, 'root')
    const volume = this.#options.volume?.source ?? join(this.#host.directory, 'volume')
    for (const folder of [root, volume]) mkdirSync(folder, { recursive: true })
    chownSync(volume, uid!, gid!)
    const copies = this.#all('COPY').flatMap(line => {
      const [, ...sources] = line.split(' ')
      const target = sources.pop()!
      return sources.flatMap(source => [
        source.replace(/^\/src\//, ROOT),
        target.endsWith('/') ? target + basename(source) : target,
      ])
    })
    const given = Object.entries(files).flatMap(([target, source]) => [source, target])
    const mounts = ['/usr', '/usr', process.execPath, '/node/node', ...copies, ...given]
    const variables = [
      ...this.#all('ENV').map(line => line.replace('$PATH', BASE_PATH)),
      ...Object.entries(environment).map(([name, value]) => `${name}=${value}`),
    ]
    return [
      ...['--mount', '--uts', '--pid', '--fork', '--kill-child', 'sh', '-ec', SETUP, 'sh', root, hostname],
      ...[...mounts, '--', volume, this.#options.volume?.target ?? this.#only('VOLUME')],
      ...['setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--clear-groups', '--bounding-set=-all', '--no-new-privs'],
      ...['--pdeathsig=KILL', 'env', '-i', ...variables, ...command],
    ]
  }
}
