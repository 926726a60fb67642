// Replays recorded tool transcripts on a cluster: runs their commands, performs the actions noted between them, and
// collects the differences in output.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, WAIT_MS } from '../processes/eventually.js'
import type { ServiceCluster } from '../testbed/service-cluster.js'
import type { CommandResult, HostProcess } from '../testbed/testbed.js'
import { withEffects } from './tool-effects.js'
import { type Block, commandWords, loadToolTranscript, masked } from './tool-transcript.js'

/** Matches the optional time, process and host of a log line. */
const LOG_PREFIX = /^.*?(?=(?:debug|info|notice|warning|error|crit|alert) +\[)/

/** How to treat a block: skip it with a reason, or override some of its fields. */
export type Verdict = { readonly leftOut: string } | Partial<Pick<Block, 'command' | 'exit' | 'stdout' | 'stderr'>>

export interface Rule {
  /** Matches the whole command line, or its beginning. */
  readonly command: string | RegExp
  readonly verdict: Verdict | ((block: Block, run: ToolRun) => Verdict)
  /** Replaces running the command, for background commands. Returns their output. */
  readonly run?: (run: ToolRun, block: Block) => Promise<CommandResult>
  /** For a block that shows a state which a timer of the daemons ends. If it has ended, the block is left out. */
  readonly isTooLate?: (run: ToolRun, block: Block) => Promise<boolean>
}

export interface ToolScenario {
  /** Transcripts, one after the other on one cluster. */
  readonly files: readonly string[]
  readonly rules?: readonly Rule[]
  /** The action for each transcript note that starts with these words. An unknown note is an error. */
  readonly remarks?: Readonly<Record<string, (run: ToolRun) => Promise<void> | void>>
  /** Setup to run before the first command of each file. */
  readonly before?: Readonly<Record<string, (run: ToolRun) => Promise<void>>>
  /** Removes, from both sides, output that depends on more than the daemon. */
  readonly mask?: (text: string) => string
  /** Lines of logs that are compared; none by default. */
  readonly logLines?: RegExp
  /** A line at which the recorder read a log, while the daemon continued. */
  readonly logEnd?: RegExp
}

export class ToolRun {
  readonly cluster: ServiceCluster
  readonly scenario: ToolScenario
  readonly differences: string[] = []
  /** The number of skipped blocks, by reason. */
  readonly leftOut = new Map<string, number>()
  repeated = 0
  /** The tools are ours, and write every line at once. */
  readonly ours: boolean
  readonly #path: readonly string[]
  /** The text of the last transcript note. */
  #section = ''
  /** Programs that run beside the others. */
  beside: readonly HostProcess[] = []
  /** How much of each node's log has been compared or skipped. */
  readonly #logged: number[]
  /** The lines of all recorded logs so far. */
  readonly #recordedLines = new Set<string>()

  /** `path`: where our tools are, if they are to be used. */
  constructor(cluster: ServiceCluster, scenario: ToolScenario, path = '') {
    this.ours = path !== ''
    this.#path = path === '' ? [] : ['env', `PATH=${path}:${process.env.PATH}`]
    this.cluster = cluster
    this.scenario = scenario
    this.#logged = cluster.nodes.map(() => 0)
  }

  async run(): Promise<void> {
    for (const file of this.scenario.files) {
      await this.scenario.before?.[file]?.(this)
      this.#skipLogs(this.cluster.nodes)
      let compared: number[] = []
      for (const item of loadToolTranscript(file)) {
        if (item.kind === 'remark') {
          // The recorder read all logs together, and kept some. In those, a surplus line fails the next comparison.
          if (compared.length > 0) this.#skipLogs(this.cluster.nodes.filter(node => !compared.includes(node)))
          compared = []
          await this.#remark(item.text)
        } else if (item.kind === 'log') {
          compared.push(item.node)
          await this.#compareLog(item.node, item.text)
        } else {
          await this.#repeat(item)
        }
      }
    }
  }

  /** Starts background programs on node 1, and waits until each has printed its `ready` text. */
  async startBeside(programs: readonly (readonly [command: string, ready: string])[]): Promise<void> {
    const host = this.cluster.host(1)
    const started = programs.map(([command]) => {
      const script = `hostname node1; exec stdbuf -oL ${command}`
      const [name, ...args] = [...this.#path, 'unshare', '--uts', 'sh', '-c', script]
      return host.spawn(name!, args)
    })
    this.beside = started
    await eventually('programs to be ready', () =>
      started.every((program, i) => (program.stdout + program.stderr).includes(programs[i]![1])),
    )
  }

  /** Runs a command line of the record on a node; its input ends after these bytes. */
  command(node: number, words: readonly string[], stdin: string = ''): Promise<CommandResult> {
    const [name, ...args] = [...this.#path, ...words]
    const program = this.cluster.host(node).spawn(name!, args)
    program.child.stdin!.end(Buffer.from(stdin, 'latin1'))
    const late = setTimeout(() => program.signal('SIGKILL'), WAIT_MS)
    return program.exited.then(result => {
      clearTimeout(late)
      return { code: typeof result === 'number' ? result : null, stdout: program.stdout, stderr: program.stderr }
    })
  }

  /** Changes the configuration file of these nodes. */
  edit(nodes: readonly number[], change: (text: string) => string): void {
    for (const node of nodes) {
      const { configFile } = this.cluster.host(node)
      const was = readFileSync(configFile, 'utf8')
      const now = change(was)
      if (now === was) throw new Error(`the configuration of node ${node} did not change:\n${was}`)
      writeFileSync(configFile, now)
    }
  }

  /** A file on every node under its host's own run directory. */
  file(name: string, content: string | Uint8Array): void {
    for (const node of this.cluster.nodes) writeFileSync(join(this.cluster.host(node).directory, 'run', name), content)
  }

  differ(what: string, want: string, got: string): void {
    if (want !== got)
      this.differences.push(`${what}, after "${this.#section}"\n${difference(want.split('\n'), got.split('\n'))}`)
  }

  /** Waits for output that is compared next, which reports a timeout better. A run that has failed waits no more. */
  async awaitOutput(isComplete: () => boolean): Promise<void> {
    if (this.differences.length === 0) await eventually(isComplete).catch(() => {})
  }

  async #remark(text: string): Promise<void> {
    this.#section = text
    const known = Object.entries(this.scenario.remarks ?? {}).find(([start]) => text.startsWith(start))
    if (known === undefined) throw new Error(`nobody knows what to do about "${text}"`)
    await known[1](this)
  }

  async #repeat(recorded: Block): Promise<void> {
    const rule = this.scenario.rules?.find(({ command }) =>
      typeof command === 'string' ? command === recorded.command : command.test(recorded.command),
    )
    const verdict = typeof rule?.verdict === 'function' ? rule.verdict(recorded, this) : rule?.verdict
    if (verdict !== undefined && 'leftOut' in verdict) {
      this.#leave(verdict.leftOut)
      return
    }
    const want: Block = { ...recorded, ...verdict }
    const got = await withEffects(
      this.cluster,
      want,
      () => rule?.run?.(this, want) ?? this.command(want.node, commandWords(want.command), stdinOf(want)),
    )
    if (await rule?.isTooLate?.(this, want)) {
      this.#leave('the recorded state had ended')
      return
    }
    this.repeated++
    const show = (exit: string, stdout: string, stderr: string) =>
      `exit ${exit}\n${this.masked(stdout)}--- on stderr\n${this.masked(stderr)}`
    this.differ(
      `[node${want.node}] $ ${want.command}`,
      show(want.exit, want.stdout, want.stderr),
      // The recorded files lack this line, which makes corosync 3.1 and our daemon agree.
      show(String(got.code), got.stdout.replace('totem.secauth (str) = off\n', ''), got.stderr),
    )
  }

  #skipLogs(nodes: readonly number[]): void {
    for (const node of nodes) this.#logged[node - 1]! += this.#unread(node).length
  }

  /** Complete lines only. */
  #unread(node: number): string {
    const log = this.cluster.host(node).log()
    return log.slice(this.#logged[node - 1], log.lastIndexOf('\n') + 1)
  }

  async #compareLog(node: number, recorded: string): Promise<void> {
    const { logLines, logEnd } = this.scenario
    if (logLines === undefined) return
    const chosen = (text: string): string[] =>
      text
        .slice(0, logEnd?.exec(text)?.index)
        .split('\n')
        .map(line => line.replace(LOG_PREFIX, ''))
        .filter(line => logLines.test(line))
        .map(line => this.masked(line))
    const want = chosen(recorded)
    for (const line of want) this.#recordedLines.add(line)
    // The C daemon loses its lines in about one of ten reloads. They cannot be awaited, so they may also come late.
    const isC = this.cluster.kinds[node - 1] === 'c'
    if (!isC) await this.awaitOutput(() => chosen(this.#unread(node)).length >= want.length)
    const text = this.#unread(node)
    this.#logged[node - 1]! += text.length
    const got = chosen(text)
    const expected = isC ? got.filter(line => this.#recordedLines.has(line)) : want
    this.differ(`log of node ${node}`, expected.join('\n'), got.join('\n'))
  }

  masked(text: string): string {
    return masked(this.scenario.mask?.(text) ?? text)
  }

  #leave(reason: string): void {
    this.leftOut.set(reason, (this.leftOut.get(reason) ?? 0) + 1)
  }
}

/** The rule for the block of a background program that has exited by now. */
export function ofBeside(command: string, index: number, verdict: Rule['verdict'] = {}): Rule {
  return {
    command,
    verdict,
    run: async run => {
      const program = run.beside[index]!
      const code = await program.exited
      return { code: typeof code === 'number' ? code : null, stdout: program.stdout, stderr: program.stderr }
    },
  }
}

/** Like `ofBeside`, for a corosync-cmapctl that still tracks keys. It quits when it has printed enough lines. */
export function ofTracker(command: string, index: number, verdict: Rule['verdict'] = {}): Rule {
  return {
    command,
    verdict,
    run: async (run, block) => {
      const program = run.beside[index]!
      const lines = (text: string): number => run.masked(text).split('\n').length
      await run.awaitOutput(() => lines(program.stdout) >= lines(block.stdout))
      program.child.stdin!.write('q\n')
      return ofBeside(command, index).run!(run, block)
    },
  }
}

/** The differing lines, without the common prefix and suffix. */
function difference(want: readonly string[], got: readonly string[]): string {
  let start = 0
  while (start < want.length && start < got.length && want[start] === got[start]) start++
  let end = 0
  while (end < want.length - start && end < got.length - start && want.at(-1 - end) === got.at(-1 - end)) end++
  const part = (mark: string, lines: readonly string[]) =>
    lines.slice(start, lines.length - end).map(line => `${mark} ${line}`)
  return [`  ${start} equal lines`, ...part('-', want), ...part('+', got), `  ${end} equal lines`].join('\n')
}

/** As the recorder wrote it: b'...' with the escapes of a byte string. */
function stdinOf(block: Block): string | undefined {
  const text = /^b'(.*)'$/.exec(block.stdin ?? '')?.[1]
  return text
    ?.replace(/\\x([0-9a-f]{2})/g, (_, byte) => String.fromCharCode(Number.parseInt(byte, 16)))
    .replaceAll('\\n', '\n')
}
