// Writes the nodelist of a translated file: either builds it from 1.x interface sections, or extends a 2.x nodelist
// with the keys that corosync 3 requires.

import { resolveAddress } from '../addresses.js'
import { integer } from '../keys.js'
import { findByName, type HostInfo } from '../localnode.js'
import { SectionKeys, type TranslationDraft } from './draft.js'
import type { FileSection } from './lines.js'
import { chooseIds, type FoundNode, hostNameOf, NODE_ID_MAX } from './nodes.js'

interface NodelistPlan {
  readonly nodes: readonly FoundNode[]
  /** True if the old file has a member list, so all nodes are known. */
  readonly isComplete: boolean
  readonly links: number
  /** The old file's quorum.votes, which applies to this node only. */
  readonly votes: string | undefined
}

/** Inserts a nodelist section after `line`. */
export function writeNodelist(draft: TranslationDraft, line: number, plan: NodelistPlan): void {
  const { nodes, isComplete, links, votes } = plan
  const lines = ['', 'nodelist {']
  const indented = (texts: readonly string[], mark = '') => texts.map(text => `\t${mark}${text}`)
  const todo = (text: string) => draft.notes.push({ kind: 'todo', text })
  for (const node of nodes) {
    const unknown = Array.from({ length: links }, (_, i) => i).filter(i => node.addresses[i] === undefined)
    const name = node.name ?? (links > 1 ? `name-of-node-${node.nodeId}` : undefined)
    const address = node.addresses[0]
    const section = [
      'node {',
      ...(name === undefined ? [] : [`\tname: ${name}`]),
      `\tnodeid: ${node.nodeId}`,
      ...node.addresses.map((text, i) => `\tring${i}_addr: ${text ?? ''}`),
      ...(node.isLocal && votes !== undefined ? [`\tquorum_votes: ${votes}`] : []),
      '}',
    ]
    lines.push(...indented(section, unknown.length === 0 ? '' : '# '))
    if (unknown.length > 0) {
      const keys = unknown.map(i => `ring${i}_addr`).join(' and ')
      todo(`Node ${address}: complete ${keys} in its node section, and uncomment the section.`)
    }
    if (node.name === undefined) {
      const what = name === undefined ? 'add "name: " and' : `replace ${name} by`
      todo(`Node ${address}: ${what} its host name, as "uname -n" prints it there.`)
    }
  }
  if (!isComplete) {
    const addresses = Array.from({ length: links }, (_, i) => `\tring${i}_addr: <its address>`)
    const sample = ['node {', '\tname: <its host name>', '\tnodeid: <another number>', ...addresses, '}']
    lines.push(...indented(['Every other node of the cluster needs a section like this:', ...sample], '# '))
    todo('Add a node section for every other node of the cluster. The old file does not list them.')
  }
  if (votes !== undefined && nodes.length + Number(!isComplete) > 1) {
    todo('The votes of the other nodes are in their files. Add quorum_votes to their node sections.')
  }
  draft.edits.insertBefore(line + 1, [...lines, '}'])
}

/**
 * Adapts a 2.x nodelist to knet, which needs small node ids, and names if there are several links. Returns the link
 * count.
 */
export function translateNodelist(draft: TranslationDraft, lists: readonly FileSection[], host: HostInfo): number {
  const sections = lists.flatMap(list => list.sections.filter(({ name }) => name === 'node'))
  const nodes = sections.map(section => new SectionKeys(draft, 'nodelist.node', [section]))
  const links = Math.max(0, ...nodes.map(node => LINKS.filter(i => node.value(`ring${i}_addr`) !== undefined).length))
  const resolve = (text: string) => resolveAddress(text, 'ipv4-6', name => host.resolve(name))?.address ?? text
  const addresses = nodes.map(node => resolve(node.value('ring0_addr') ?? ''))
  const local = findByName(
    nodes.map((node, position) => ({ position, text: node.value('ring0_addr') ?? '' })),
    host,
  )
  const ids = chooseIds(
    nodes.map((node, i) => ({
      address: addresses[i]!,
      given: integer(node.value('nodeid') ?? '', 1, NODE_ID_MAX),
    })),
    host.interfaces.find(({ address }) => address === addresses[local ?? -1]),
  )
  nodes.forEach((node, i) => {
    const old = node.value('nodeid')
    const why = old === undefined ? 'knet needs an id.' : `It was ${old}. knet needs an id up to ${NODE_ID_MAX}.`
    node.set('nodeid', String(ids[i]), why)
    if (links < 2 || node.value('name') !== undefined) return
    const ring0 = node.value('ring0_addr') ?? ''
    const name = i === local ? host.hostname : hostNameOf({ text: ring0, numeric: addresses[i]! }, host)
    node.set('name', name ?? `name-of-node-${ids[i]}`)
    if (name !== undefined) return
    const text = `Node ${ring0}: replace name-of-node-${ids[i]} by its host name, as "uname -n" prints it there.`
    draft.notes.push({ kind: 'todo', text })
  })
  return links
}

const LINKS = [0, 1, 2, 3, 4, 5, 6, 7]
