// Testbed hosts that run replica processes under faults: with an embedded node or as clients of our daemon, beside C
// daemons that are only ring members. In: a kind per host. Out: hosts whose processes can be killed, frozen, asked to
// settle, and checked.

import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { type Host, type HostProcess, type RingConfig, Testbed, until } from '../testbed/testbed.js'
import { type CheckResult, checkRecords } from './replica-process-checker.js'
import { readRecords } from './replica-process-records.js'

/** `client` is a client of our daemon. `c` is a C daemon without a replica process. */
export type ReplicaHostKind = 'inside' | 'client' | 'c' | 'c client'

const PROGRAM = fileURLToPath(new URL('./replica-process.js', import.meta.url))
const DAEMON = fileURLToPath(new URL('../../../../bin/corosync', import.meta.url))

/** The timeout for any request to a process, long enough for a busy machine. */
const ANSWER_MS = 120_000

export class ReplicaHost {
  readonly host: Host
  readonly kind: ReplicaHostKind
  program: HostProcess | undefined
  /** True if the replica has obtained the state since it started. */
  remembers = false
  readonly #cluster: ReplicaCluster

  constructor(cluster: ReplicaCluster, host: Host, kind: ReplicaHostKind) {
    this.#cluster = cluster
    this.host = host
    this.kind = kind
  }

  get node(): number {
    return this.host.index
  }

  startDaemon(): void {
    if (this.kind === 'client') this.host.start([process.execPath, DAEMON])
    if (this.kind === 'c' || this.kind === 'c client') this.host.start()
  }

  startProgram(): void {
    if (this.kind === 'c') return
    const { file, start } = this.#cluster.newRecords()
    const engine = this.kind === 'c client' ? 'client' : this.kind
    const args = [PROGRAM, engine, this.host.configFile, file, String(start)]
    if (this.#cluster.isOnDisk) args.push(join(this.host.directory, 'state'))
    this.program = this.host.spawn(process.execPath, args)
    // Save the whole log, because the process object keeps only its tail.
    this.program.child.stderr!.on('data', (text: string) => appendFileSync(`${file}.log`, text))
    createInterface({ input: this.program.child.stdout! }).on('line', line => {
      if (line === 'lost') this.remembers = false
      if (line === 'holds') this.remembers = this.processes.every(({ running }) => running)
    })
  }

  /** The processes of this host that can be killed or frozen. */
  get processes(): readonly HostProcess[] {
    return [this.program, this.host.daemon].filter(process => process !== undefined)
  }

  async ask(word: 'settle' | 'quiet' | 'end'): Promise<void> {
    const { program } = this
    if (program === undefined) return
    const line = `${word} ${this.#cluster.newQuestion()}`
    program.child.stdin!.write(`${line}\n`)
    await until(
      `node ${this.node} to ${word}`,
      ANSWER_MS,
      () => {
        this.assertAlive()
        return program.stdout.includes(`${line}\n`) ? true : undefined
      },
      () => program.stderr.slice(-2000),
      10,
    )
  }

  assertAlive(): void {
    for (const process of this.processes) {
      if (process.running) continue
      const log = `${process.stderr.slice(-2000)}\n${this.host.log().slice(-2000)}`
      throw new Error(`a program on node ${this.node} ended unasked (${process.result}): ${log}`)
    }
  }
}

export interface ReplicaClusterOptions {
  readonly isOnDisk?: boolean
  /** A directory for the processes' records, if they are to be kept. */
  readonly records?: string | undefined
}

export class ReplicaCluster {
  readonly testbed: Testbed
  readonly hosts: readonly ReplicaHost[]
  /** True if the state is on disk, so that a killed replica loses nothing. */
  readonly isOnDisk: boolean
  readonly #files: string[] = []
  readonly #directory: string
  #questions = 0

  private constructor(testbed: Testbed, kinds: readonly ReplicaHostKind[], options: ReplicaClusterOptions) {
    this.testbed = testbed
    this.hosts = kinds.map((kind, i) => new ReplicaHost(this, testbed.host(i + 1), kind))
    this.isOnDisk = options.isOnDisk ?? false
    this.#directory = options.records ?? testbed.directory
  }

  /** Resolves when every process has had a command acknowledged. */
  static async create(
    kinds: readonly ReplicaHostKind[],
    ring: RingConfig,
    options: ReplicaClusterOptions = {},
  ): Promise<ReplicaCluster> {
    const testbed = await Testbed.create({ hosts: kinds.length })
    const cluster = new ReplicaCluster(testbed, kinds, options)
    try {
      testbed.configure(ring)
      for (const host of cluster.hosts) host.startDaemon()
      cluster.startPrograms()
      await cluster.settle()
    } catch (error) {
      await testbed.down()
      throw error
    }
    return cluster
  }

  newRecords(): { readonly file: string; readonly start: number } {
    const start = this.#files.length + 1
    const file = join(this.#directory, `records-${start}`)
    // The program may be killed before it begins.
    writeFileSync(file, '')
    this.#files.push(file)
    return { file, start }
  }

  newQuestion(): number {
    return ++this.#questions
  }

  startPrograms(): void {
    for (const host of this.hosts) host.startProgram()
  }

  async killPrograms(): Promise<void> {
    await Promise.all(this.hosts.map(({ program }) => program?.stop('SIGKILL')))
  }

  /** Resolves when every process has had a new command acknowledged. */
  async settle(): Promise<void> {
    await Promise.all(this.hosts.map(host => host.ask('settle')))
  }

  /** Stops all calls, and checks them. The network must not be partitioned. */
  async verify(): Promise<CheckResult> {
    await this.settle()
    for (const word of ['quiet', 'end'] as const) await Promise.all(this.hosts.map(host => host.ask(word)))
    return checkRecords(this.#files.map(readRecords))
  }
}
