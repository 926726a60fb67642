// testcpg: sends each typed line to a group and prints it on every member (spec: tools 10). Its output matches the C
// engine's test program.

import { hostname } from 'node:os'
import { createInterface } from 'node:readline'
import { escapeControls } from '../base/printable.js'
import type { GroupEvent, Member, MemberChange } from '../connection/core/events.js'
import { CpgReason } from '../engine/services/cpg/types.js'
import { ringText } from '../engine/totem/types.js'
import { connect } from '../node/startup/connect.js'
import { getopt } from './getopt.js'
import { errorOf, statusOf, type Terminal } from './tool.js'

/** The default group name includes the trailing NUL, as in the C tool. */
const GROUP = 'GROUP\0'
const NUL = new Uint8Array(1)

const USAGE = `usage: testcpg [-i] [GROUP]

Joins the group, sends each line that you type, and prints the messages and membership changes of the group.
Type EXIT to finish.
  -i  print node ids as IPv4 addresses`

export function testcpg(args: readonly string[], terminal: Terminal): Promise<number> {
  return statusOf(run(args, terminal), terminal)
}

async function run(args: readonly string[], terminal: Terminal): Promise<number> {
  const { options, operands } = getopt('testcpg', args, { short: 'ih', long: { help: 'h' } })
  const wrong = options.find(option => option.name === '?')
  if (wrong !== undefined) {
    terminal.err(wrong.value)
    return 1
  }
  if (options.some(option => option.name === 'h')) {
    terminal.out(USAGE)
    return 0
  }
  const dotted = options.some(option => option.name === 'i')
  const name = operands[0] ?? GROUP
  const cluster = await connect()
  const out = new Callbacks(terminal, name, cluster.nodeId, dotted)
  terminal.out('Type EXIT to finish')
  terminal.out(`Local node id is ${out.node(cluster.nodeId)}`)
  terminal.out('membership list')
  for (const { nodeId, pid } of await cluster.cpg.members(name)) terminal.out(`node id ${out.node(nodeId)} pid ${pid}`)
  let ended: (error: Error | undefined) => void = () => {}
  const end = new Promise<Error | undefined>(resolve => {
    ended = resolve
  })
  const group = await cluster.cpg.join(name, { onEvent: event => out.show(event), onEnd: ended })
  const lines = createInterface({ input: process.stdin })
  const typed = (async () => {
    for await (const line of lines) {
      if (line.startsWith('EXIT')) break
      await group.send(Buffer.concat([Buffer.from(`${line}\n`), NUL]))
    }
    await group.leave()
  })()
  const error = await Promise.race([typed.then(() => undefined), end])
  // An open standard input would keep the process alive.
  process.stdin.destroy()
  await cluster.close()
  terminal.out(`Finalize  result is ${error === undefined ? 1 : errorOf(error).number} (should be 1)`)
  return error === undefined ? 0 : 1
}

/** Prints events as the callbacks of the C program do. */
class Callbacks {
  readonly #terminal: Terminal
  readonly #group: string
  readonly #nodeId: number
  readonly #dotted: boolean

  constructor(terminal: Terminal, group: string, nodeId: number, dotted: boolean) {
    this.#terminal = terminal
    this.#group = group
    this.#nodeId = nodeId
    this.#dotted = dotted
  }

  node(nodeId: number): string {
    return this.#dotted ? dottedId(nodeId) : String(nodeId)
  }

  show(event: GroupEvent): void {
    const { out } = this.#terminal
    if (event.type === 'ring') {
      out(`\n${stamp()}`)
      out(`TotemConfchgCallback: ringid (${ringText(event.ring)})`)
      out(`active processors ${event.members.length}: ${event.members.map(member => `${member} `).join('')}`)
      return
    }
    out(stamp())
    if (event.type === 'message') {
      const text = new TextDecoder().decode(event.data).replace(/\0$/, '')
      // The C program sends each line with its newline.
      const shown = text.endsWith('\n') ? `${escapeControls(text.slice(0, -1))}\n` : escapeControls(text)
      const from = `${this.node(event.nodeId)}/${event.pid}`
      out(`DeliverCallback: message (len=${event.data.length})from node/pid ${from}: '${shown}'`)
      return
    }
    out(`ConfchgCallback: group '${this.#group}'`)
    out(`Local node id is ${dottedId(this.#nodeId)}/${this.#nodeId} result 1`)
    for (const member of event.left) out(`left ${this.#change(member)}`)
    for (const member of event.joined) out(`joined ${this.#change(member)}`)
    out(`nodes in group now ${event.members.length}`)
    for (const member of event.members) out(`node/pid ${this.#member(member)}`)
  }

  #member({ nodeId, pid }: Member): string {
    return `${this.node(nodeId)}/${pid}`
  }

  #change(change: MemberChange): string {
    const reason = CpgReason[change.reason.toUpperCase() as keyof typeof CpgReason] ?? 0
    return `node/pid ${this.#member(change)} reason: ${reason}`
  }
}

/** Formats a node id as an IPv4 address, least significant byte first. */
function dottedId(nodeId: number): string {
  return [nodeId, nodeId >>> 8, nodeId >>> 16, nodeId >>> 24].map(byte => byte & 0xff).join('.')
}

function stamp(): string {
  const now = new Date()
  const local = new Date(now.getTime() - now.getTimezoneOffset() * 60_000).toISOString()
  return `${hostname().split('.')[0]}:${process.pid} ${local.slice(0, 10)} ${local.slice(11, 23)}`
}
