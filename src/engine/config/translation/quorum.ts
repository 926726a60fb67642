// Translates the quorum section. Corosync 1.x used other provider names, and needed no provider for Pacemaker, which
// counted votes itself.

import { SectionKeys, type TranslationDraft } from './draft.js'
import type { FileSection } from './lines.js'

const PROVIDER = 'corosync_votequorum'
const OLD_YKD = 'corosync_quorum_ykd'
const UNUSED = ['disallowed', 'quorumdev_poll', 'leaving_timeout']

interface QuorumPlan {
  /** True if a service section in the old file starts Pacemaker. */
  readonly pacemaker: boolean
  /** The number of nodes in the cluster, if the file lists them. */
  readonly nodes: number | undefined
  /** The line after which a new quorum section is inserted. */
  readonly line: number
}

export function translateQuorum(draft: TranslationDraft, sections: readonly FileSection[], facts: QuorumPlan): void {
  const { pacemaker, nodes, line } = facts
  const keys = sections.length === 0 ? undefined : new SectionKeys(draft, 'quorum', sections)
  const provider = keys?.value('provider')
  for (const key of UNUSED) keys?.drop(key, 'Corosync 3 does not support it.')
  keys?.drop('votes')
  if (provider === OLD_YKD) {
    keys?.set(
      'provider',
      'corosync_ykd',
      `This is its name since 2.0. ${PROVIDER} is safer: with ykd, both halves keep quorum.`,
    )
    return
  }
  if (provider === 'testquorum') {
    keys?.drop('provider', 'It was meant for tests.')
    return
  }
  if (provider !== undefined || !pacemaker) return
  const why = 'Pacemaker needs it, and counted the votes itself before.'
  const twoNode = nodes === 2 && keys?.value('two_node') === undefined
  if (keys !== undefined) {
    keys.set('provider', PROVIDER, why)
    if (twoNode) keys.set('two_node', '1', TWO_NODES)
    return
  }
  draft.edits.insertBefore(line + 1, [
    '',
    'quorum {',
    `\tprovider: ${PROVIDER}`,
    ...(twoNode ? ['\ttwo_node: 1'] : []),
    '}',
  ])
  draft.notes.push({ kind: 'changed', text: `quorum.provider: ${PROVIDER}. ${why}` })
  if (twoNode) draft.notes.push({ kind: 'changed', text: `quorum.two_node: 1. ${TWO_NODES}` })
  if (nodes === undefined) {
    draft.notes.push({ kind: 'todo', text: 'If the cluster has two nodes, add "two_node: 1" to the quorum section.' })
  }
}

const TWO_NODES = 'One of two nodes keeps quorum when the other fails. After a start, each waits for the other.'
