// Replays recorded tool transcripts on a cluster: runs their commands, performs the actions noted between them, and
// collects the differences in output.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ServiceCluster } from '../testbed/service-cluster.js'
import { type CommandResult, type HostProcess, pause, until } from '../testbed/testbed.js'
import { type Block, commandWords, loadToolTranscript, masked } from './tool-transcript.js'

/** Marks a standard input that stays open. */
export const OPEN = 'open'
/** How long a tool may take. */
const TOOL_MS = 20_000

/** The recorder waited a second before reading logs, so that the effects of a change had finished. */
const RECORDER_PAUSE_MS = 600
/** How long a line may take to the log file. */
const LOG_MS = 3000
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
  readonly #logged: number[]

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
      this.#forgetLogs()
      let afterLog = false
      for (const item of loadToolTranscript(file)) {
        // The recorder read all logs together, one section after the other.
        if (item.kind === 'remark' && afterLog) this.#forgetLogs()
        if (item.kind === 'log' && !afterLog) await pause(RECORDER_PAUSE_MS)
        afterLog = item.kind === 'log'
        if (item.kind === 'remark') {
          await this.#remark(item.text)
        } else if (item.kind === 'log') {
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
    await until('programs to be ready', TOOL_MS, () =>
      started.every((program, i) => (program.stdout + program.stderr).includes(programs[i]![1])) ? true : undefined,
    )
  }

  /** Runs a command line of the record on a node; its input ends after these bytes, or stays open. */
  command(node: number, words: readonly string[], stdin: string = ''): Promise<CommandResult> {
    const [name, ...args] = [...this.#path, ...words]
    const program = this.cluster.host(node).spawn(name!, args)
    if (stdin !== OPEN) program.child.stdin!.end(Buffer.from(stdin, 'latin1'))
    const late = setTimeout(() => program.signal('SIGKILL'), TOOL_MS)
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
    const got = await (rule?.run?.(this, want) ?? this.command(want.node, commandWords(want.command), stdinOf(want)))
    this.repeated++
    const show = (exit: string, stdout: string, stderr: string) =>
      `exit ${exit}\n${this.#masked(stdout)}--- on stderr\n${this.#masked(stderr)}`
    this.differ(
      `[node${want.node}] $ ${want.command}`,
      show(want.exit, want.stdout, want.stderr),
      show(String(got.code), got.stdout, got.stderr),
    )
  }

  #forgetLogs(): void {
    for (const node of this.cluster.nodes) this.#logged[node - 1] = this.cluster.host(node).log().length
  }

  async #compareLog(node: number, recorded: string): Promise<void> {
    const { logLines } = this.scenario
    if (logLines === undefined) return
    const chosen = (text: string) =>
      text
        .split('\n')
        .map(line => line.replace(LOG_PREFIX, ''))
        .filter(line => logLines.test(line))
    const want = chosen(recorded)
    const since = () =>
      chosen(
        this.cluster
          .host(node)
          .log()
          .slice(this.#logged[node - 1]),
      )
    // Other nodes may write their logs with a delay.
    await until('lines of a log', LOG_MS, () => (since().length >= want.length ? true : undefined)).catch(() => {})
    const got = since().map(line => this.#masked(line))
    const masked = want.map(line => this.#masked(line))
    // The C daemon loses lines that it logs while it configures its log.
    const there = this.cluster.kinds[node - 1] === 'c' ? masked.filter(line => got.includes(line)) : masked
    this.differ(`log of node ${node}`, there.join('\n'), got.join('\n'))
    this.#logged[node - 1] = this.cluster.host(node).log().length
  }

  #masked(text: string): string {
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
