// Plays one script on a ring of C daemons and on one of ours, side by side. After each step it compares the result,
// every node's settled state, and the changes of quorum in between. It stops at the first difference.

import { pause } from '../testbed/testbed.js'
import { type Script, WINDOW_MS } from './script.js'
import { ScriptedRing } from './scripted-ring.js'

/** States count as settled if both rings show the same ones twice, this far apart. */
const QUIET_MS = 120
/** How long one ring may lag behind the other. */
const LAG_MS = 10_000
const LOG_CHARS = 5000

export interface Comparison {
  /** For each step in which the rings agreed, the changes of quorum, such as `node 1 gained`. */
  readonly agreed: readonly (readonly string[])[]
  /** The first difference or failure, with the steps before it. */
  readonly difference?: string
  /**
   * True if the difference follows a `regroup` step in which the rings went through different memberships. Timing
   * decides whether a node forms a ring of its own in between, so the states cannot be compared.
   */
  readonly hasDiverged?: boolean
  /** The end of each daemon's log, if there is a difference. */
  readonly logs?: string
}

class Difference extends Error {}

export async function compareWithC(script: Script, tokenMs: number): Promise<Comparison> {
  const rings: ScriptedRing[] = []
  const agreed: string[][] = []
  try {
    for (const kind of ['c', 'ours'] as const) rings.push(await ScriptedRing.create(kind, script, tokenMs))
    for (const step of script.steps) {
      const results = await Promise.all(rings.map(ring => ring.play(step)))
      if ('last_man_standing' in script.file.quorum) await pause(WINDOW_MS)
      requireEqual('the result', results)
      const [states, changes] = await settle(rings, step.do === 'reload')
      const quorum = changes.map(each => each.join(', ') || 'no change')
      requireEqual(
        'the quorum',
        quorum.map((text, i) => `${text}\n    ${states[i]}`),
      )
      agreed.push(changes[0]!)
    }
    return { agreed }
  } catch (error) {
    const steps = script.steps.slice(0, agreed.length + 1).map((step, i) => `  ${i + 1}. ${JSON.stringify(step)}`)
    const logs = rings.flatMap(({ cluster }) =>
      cluster.nodes.map(id => `--- node ${id} (${cluster.kinds[0]})\n${cluster.host(id).log().slice(-LOG_CHARS)}`),
    )
    const [ofC, ours] = rings.map(ring => ring.memberships())
    return {
      agreed,
      difference: [...steps, (error as Error).message, `rings of C: ${ofC}`, `our rings: ${ours}`].join('\n'),
      hasDiverged: error instanceof Difference && script.steps[agreed.length]?.do === 'regroup' && ofC !== ours,
      logs: logs.join('\n'),
    }
  } finally {
    await Promise.all(rings.map(ring => ring.down()))
  }
}

/** Returns each ring's states and changes of quorum, once they are equal and stable, or after `LAG_MS`. */
async function settle(
  rings: readonly ScriptedRing[],
  isReload: boolean,
): Promise<[states: string[], changes: string[][]]> {
  const seen = rings.map(() => new Set<string>())
  const deadline = performance.now() + LAG_MS
  let before = ''
  for (;;) {
    const states = await Promise.all(rings.map(async ring => (await ring.states()).join('\n    ')))
    const changes = rings.map((ring, i) => {
      for (const change of ring.takeChanges()) seen[i]!.add(change)
      return [...seen[i]!].filter(change => !isReload || !isBriefLoss(change, seen[i]!, states[i]!)).sort()
    })
    const [ofC, ours] = states.map((state, i) => `${state} ${changes[i]}`)
    if ((ofC === ours && ofC === before) || performance.now() > deadline) return [states, changes]
    before = ofC === ours ? ofC! : ''
    await pause(QUIET_MS)
  }
}

/** In a reload, both daemons can lose quorum for a moment, depending on which node announces its votes first. */
function isBriefLoss(change: string, changes: ReadonlySet<string>, states: string): boolean {
  const node = change.replace(/ \w+$/, '')
  return changes.has(`${node} lost`) && changes.has(`${node} gained`) && states.includes(`${node}: quorate=true`)
}

function requireEqual(what: string, [ofC, ours]: readonly string[]): void {
  if (ofC !== ours) throw new Difference(`${what} differs\n  C: ${ofC}\n  ours: ${ours}`)
}
