// The results of the periodic tests of fence devices. In: the reports of agents. Out: the results that still count.
// No decision depends on them: a device that has failed its test is still used.

import type { ManagerContext } from './context.js'
import { nodeDnOf } from './model/catalog.js'
import { type AmfOwner, type FenceTestResult, isSameOwner } from './state.js'

export interface FenceTest extends FenceTestResult {
  /** The node whose device was tested, and the node that has run the test. */
  readonly node: string
  readonly from: string
}

/** Records the sender's result for the device of `node`. Without a result, the device is no longer tested. */
export function noteFenceTest(
  { state }: ManagerContext,
  owner: AmfOwner,
  node: string,
  result: FenceTestResult | undefined,
): void {
  for (const tester of state.nodes.values()) {
    if (!isSameOwner(owner, tester.owner)) continue
    const results = Object.entries({ ...tester.fenceTests, [nodeDnOf(node)]: result })
    tester.fenceTests = Object.fromEntries(
      results.flatMap(([dn, each]) => (each && state.nodes.has(dn) ? [[dn, each]] : [])),
    )
  }
}

/** The results of the nodes that could fence now. */
export function fenceTestsOf({ state, catalog }: ManagerContext): readonly FenceTest[] {
  return [...state.nodes].flatMap(([fromDn, { owner, fenceTests = {} }]) =>
    Object.entries(fenceTests).flatMap(([dn, result]) => {
      const target = catalog.nodes.get(dn)
      if (owner === undefined || target?.fence === undefined) return []
      return { node: target.name, from: catalog.nodes.get(fromDn)!.name, ...result }
    }),
  )
}

/** Describes the failed tests of the node's device, if there are any. */
export function fenceTestLines(context: ManagerContext, nodeDn: string): readonly string[] {
  const failed = fenceTestsOf(context).filter(({ node, problem }) => nodeDnOf(node) === nodeDn && problem !== undefined)
  const [first] = failed
  if (first === undefined) return []
  return [
    `The fence device of node ${first.node} fails its test on ${failed.map(({ from }) => from).join(', ')}: ${first.problem}`,
    'A takeover may wait for that device. Repair it, or correct amf.conf and run: corosync-amf load FILE',
  ]
}
