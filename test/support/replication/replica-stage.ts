// Replicas that acknowledge on commit, on the simulator's idealised ring. A test scripts rings, processes and commands
// step by step, and compares each replica's state as text.

import { FIRST_WITNESS, type ReplicaAddress } from '../../../src/replication/consensus/replica-id.js'
import { Prng } from '../../../src/sim/prng.js'
import { type BusHost, SafeBus } from '../../../src/sim/replicas/bus.js'
import { CommitChecker } from '../../../src/sim/replicas/checker.js'
import { SimDirectory } from '../../../src/sim/replicas/disk.js'
import { CommittingProgram, type SimDelivery } from '../../../src/sim/replicas/replica.js'

/** Enough turns for all pending work to finish. */
const TURNS = 300
/** Small enough that a state transfer takes several turns. */
const CHUNK_BYTES = 20
const TURNS_PER_SECOND = 50
const TURNS_PER_COMMAND = 5
const MESSAGES_PER_TURN = 8

interface StartOptions {
  readonly pid?: number
  readonly backlogBytes?: number
  readonly stateBytes?: number
  /** On a durable stage, start in a new, empty directory. */
  readonly isEmpty?: boolean
  readonly delivery?: SimDelivery
}

export class ReplicaStage {
  /** The default delivery mode of new processes. */
  static delivery: SimDelivery = 'direct'
  readonly checker = new CommitChecker(() => this.#programs)
  readonly #bus: SafeBus
  readonly #voters: readonly number[]
  /** Messages sent so far, by type. */
  readonly sent = new Map<number, number>()
  #incarnations = 0
  #turns = 0
  /** The nodes that miss some messages, with the first message that they receive again. */
  readonly #skipped = new Map<BusHost, number>()
  /** The nodes that currently receive messages. */
  #reached: readonly number[]
  readonly #isDurable: boolean
  readonly #witness: number
  /** The directories of each node, newest last. */
  readonly #directories = new Map<number, readonly SimDirectory[]>()
  #stoppedDisks: readonly number[] = []

  /** A replica on each node, and one ring. The first `voters` nodes vote. Node `witness` keeps no state. */
  constructor(nodes: number, voters = nodes, isSettled = true, isDurable = false, witness = 0) {
    this.#isDurable = isDurable
    this.#witness = witness
    this.#bus = new SafeBus(new Prng(1, 'stage'), nodes)
    const ids = this.#bus.hosts.map(({ nodeId }) => nodeId)
    this.#voters = ids.slice(0, voters)
    this.#reached = ids
    for (const id of ids) this.#join(id)
    this.reform(ids)
    if (isSettled) this.settle()
  }

  get #programs(): readonly CommittingProgram[] {
    return this.#bus.hosts.flatMap(({ programs }) => programs as CommittingProgram[])
  }

  #host(node: number): BusHost {
    return this.#bus.hosts[node - 1]!
  }

  program(node: number, pid = 1): CommittingProgram {
    const program = this.#host(node).programs.find(other => other.pid === pid) as CommittingProgram | undefined
    if (program === undefined) throw new Error(`no program ${pid} on node ${node}`)
    return program
  }

  start(node: number, options: StartOptions = {}): this {
    this.#join(node, options)
    return this.settle()
  }

  #join(
    node: number,
    { pid = 1, backlogBytes = 100_000, stateBytes, isEmpty = false, delivery }: StartOptions = {},
  ): void {
    const { hosts } = this.#bus
    const incarnation = ++this.#incarnations + (node === this.#witness ? FIRST_WITNESS : 0)
    const directories = this.#directories.get(node) ?? []
    const isNew = isEmpty || directories.length === 0
    const directory = isNew ? new SimDirectory({ nodeId: node, pid, incarnation }) : directories.at(-1)!
    if (isNew) this.#directories.set(node, [...directories, directory])
    const program = new CommittingProgram({
      nodeId: node,
      pid,
      incarnation,
      ...(this.#isDurable && { directory, isDurable: true }),
      configured: hosts.map(({ nodeId }) => nodeId),
      voters: this.#voters,
      chunkBytes: CHUNK_BYTES,
      backlogBytes,
      ...(stateBytes !== undefined && { stateBytes }),
      delivery: delivery ?? ReplicaStage.delivery,
      checker: this.checker,
    })
    this.#bus.join(this.#host(node), program)
  }

  kill(node: number, pid = 1): this {
    const program = this.program(node, pid)
    program.directory?.close()
    this.#bus.leave(this.#host(node), program)
    return this
  }

  /** On a durable stage, kills these nodes, discards their unsynced data, and restarts them. */
  cutPower(...nodes: readonly number[]): this {
    for (const node of nodes) {
      const host = this.#host(node)
      for (const { directory } of host.programs as CommittingProgram[]) directory?.close()
      this.#bus.crash(host)
      host.isUp = true
      this.#join(node)
    }
    return this
  }

  /** From here on, only these nodes cannot write. */
  stopDisks(...nodes: readonly number[]): this {
    this.#stoppedDisks = nodes
    return this
  }

  /** The last directory of a node is thrown away, and the one before is used again. */
  findOldDirectory(node: number): this {
    this.#directories.set(node, (this.#directories.get(node) ?? []).slice(0, -1))
    return this
  }

  /** Suspends or resumes the process, without its node noticing. */
  stop(node: number, isStopped = true): this {
    this.program(node).isStopped = isStopped
    return this
  }

  /** Joins a process that never sends anything. */
  listen(node: number, pid: number): this {
    this.#join(node, { pid })
    this.program(node, pid).isStopped = true
    return this
  }

  /** The program dies and comes back without memory, under the same address. */
  restart(...nodes: readonly number[]): this {
    for (const node of nodes) this.kill(node).settle().start(node)
    return this
  }

  /** New rings of these nodes; others stay as they are. */
  rings(...groups: readonly (readonly number[])[]): this {
    return this.reform(...groups).settle()
  }

  /** Like `rings`, but without letting the replicas settle. */
  reform(...groups: readonly (readonly number[])[]): this {
    this.#bus.reform(groups.map(nodes => nodes.map(node => this.#host(node))))
    this.#reached = this.#bus.hosts.map(({ nodeId }) => nodeId)
    this.#skipped.clear()
    return this
  }

  /** Forces a recovery with the replicas that are reachable. */
  forceRecovery(node: number): this {
    this.checker.recoveryForced()
    if (!this.program(node).core.forceRecovery()) throw new Error('the replicas continue already')
    return this.settle()
  }

  /** Deletes the ring sequence files of these nodes, or of all nodes. */
  forgetRings(...nodes: readonly number[]): this {
    for (const host of this.#bus.hosts) if (nodes.length === 0 || nodes.includes(host.nodeId)) host.ringSeq = 1
    return this
  }

  /** What was sent last never reaches these nodes on this ring; what comes next can. */
  skip(...nodes: readonly number[]): this {
    for (const node of nodes) {
      const host = this.#host(node)
      this.#skipped.set(host, host.ring!.messages.length)
    }
    return this
  }

  /** From here to the next ring, only these nodes get what is sent. */
  reach(...nodes: readonly number[]): this {
    this.#reached = nodes
    return this
  }

  submit(node: number, ...commands: readonly string[]): this {
    for (const command of commands) this.program(node).submit(command)
    return this.settle()
  }

  voters(node: number, ...voters: readonly number[]): this {
    const answer = this.program(node).core.changeVoters(voters)
    if (answer !== 'proposed') throw new Error(`the voters cannot change: ${answer}`)
    return this.settle()
  }

  settle(): this {
    for (let i = 0; i < TURNS; i++) this.#turn()
    return this
  }

  /** Runs turns until the condition holds. `meanwhile` is called every few turns. */
  until(condition: () => boolean, meanwhile: () => void = () => {}): this {
    for (let i = 0; i < TURNS; i++) {
      if (condition()) return this
      if (i % TURNS_PER_COMMAND === 0) meanwhile()
      this.#turn()
    }
    throw new Error('this does not happen')
  }

  #receive(host: BusHost): void {
    const skipped = this.#skipped.get(host)
    if (skipped === undefined) this.#bus.receive(host)
    else for (let i = skipped; i < (host.ring?.messages.length ?? 0); i++) host.receive(i)
  }

  #turn(): void {
    for (const host of this.#bus.hosts) {
      for (let i = 0; i < MESSAGES_PER_TURN; i++) {
        if (this.#reached.includes(host.nodeId)) this.#receive(host)
        this.#bus.tell(host)
        this.#bus.number(host)
      }
      for (const program of host.programs as CommittingProgram[]) {
        if (program.isStopped) continue
        for (let i = 0; i < MESSAGES_PER_TURN; i++) program.handleNext()
        program.finishSnapshot()
        if (!this.#stoppedDisks.includes(host.nodeId)) program.directory?.write(MESSAGES_PER_TURN)
        const bytes = program.take()
        if (bytes === undefined) continue
        this.sent.set(bytes[3]!, (this.sent.get(bytes[3]!) ?? 0) + 1)
        this.#bus.send(host, program, bytes)
      }
    }
    if (++this.#turns % TURNS_PER_SECOND === 0) for (const program of this.#programs) program.timeOut()
  }

  /** True if a message of that type is queued at the node, not yet ordered. */
  isSending(node: number, type: number): boolean {
    return this.#host(node).queue.some(message => message.kind === 'message' && message.bytes[3] === type)
  }

  /** What each node's replica has applied, and what it waits for: `1 2: a b` and `3: a, waits for voters 1 2`. */
  get shown(): string[] {
    const lines = new Map<string, string[]>()
    for (const program of this.#programs) {
      const commands = this.checker.upTo(program.length).filter(words => !words.includes(' in '))
      const { follows, blockingReason } = program.core
      const waits =
        blockingReason === undefined ? 'waits' : `waits for ${blockingReason.kind} ${blockingReason.nodes.join(' ')}`
      const line = [commands.join(' ') || 'nothing', ...(follows ? [] : [waits])].join(', ')
      lines.set(line, [...(lines.get(line) ?? []), nameOf(program)])
    }
    return [...lines].map(([line, names]) => `${names.join(' ')}: ${line}`)
  }
}

function nameOf({ nodeId, pid }: ReplicaAddress): string {
  return pid === 1 ? `${nodeId}` : `${nodeId}/${pid}`
}
