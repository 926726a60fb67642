// The findings from the members' reports: links, settings and files. In: a view of the ring. Out: findings. A member
// without a report is unknown, never healthy.

import {
  ANY_VALUE,
  DIGEST_MARK,
  type FileChange,
  type FileState,
  type TroubledLink,
} from '../../../runtime/observe/member-report.js'
import { type ClusterView, nodesByText, nodesOf, unheardBy, wordFor } from './cluster-view.js'
import type { Finding } from './findings.js'

/** One finding names at most this many settings. */
const SETTINGS_NAMED = 4
const RELOAD = 'run corosync-cfgtool -R'

export function reportFindings(view: ClusterView, ownLinks: ReadonlyMap<number, readonly TroubledLink[]>): Finding[] {
  const linksOf = (field: 'links' | 'flappingLinks'): [number, readonly TroubledLink[]][] =>
    Array.from(view.reports, ([id, report]) => [id, report[field] ?? []])
  return [
    ...hostFindings(view),
    ...linkFindings(view, new Map([...ownLinks, ...linksOf('links')]), 'is down'),
    ...linkFindings(view, new Map(linksOf('flappingLinks')), 'has failed repeatedly in the last minutes'),
    ...unheardFindings(view),
    ...faultyRingFindings(view),
    ...settingFindings(view),
    ...fileFindings(view),
    ...uncheckedFindings(view),
  ]
}

function hostFindings(view: ClusterView): Finding[] {
  const all = [...view.reports].flatMap(([id, { faults = [] }]) => faults.map(fault => ({ id, ...fault })))
  return Array.from(nodesByText(all.map(({ id, summary }) => [id, summary])), ([text, nodeIds]) => {
    const { status, kind, remedy, isShared } = all.find(({ summary }) => summary === text)!
    const summary = isShared ? text : `on ${nodesOf(view, nodeIds)}: ${text}`
    return { status, kind, nodeIds: isShared ? [] : nodeIds, summary, remedy }
  })
}

/** `fault` describes a link that has no figure for its loss. */
function linkFindings(
  view: ClusterView,
  links: ReadonlyMap<number, readonly TroubledLink[]>,
  fault: string,
): Finding[] {
  // Both ends report one fault. A frozen node answers no ping, which says nothing about its links.
  const pairs = new Map<string, { ends: readonly [number, number]; link: number; loss: number | undefined }>()
  for (const [from, troubled] of links) {
    for (const { nodeId, link, loss } of troubled) {
      if (view.silent.includes(nodeId) || !view.members.includes(nodeId)) continue
      const ends = [Math.min(from, nodeId), Math.max(from, nodeId)] as const
      const key = `${ends} ${link}`
      if (loss === undefined || !pairs.has(key)) pairs.set(key, { ends, link, loss })
    }
  }
  const findings: Finding[] = []
  let rest = [...pairs.values()].sort((a, b) => a.link - b.link)
  while (rest[0] !== undefined) {
    const { link, loss, ends } = rest[0]
    const alike = rest.filter(one => one.link === link && (one.loss === undefined) === (loss === undefined))
    const of = (nodeId: number): typeof alike => alike.filter(one => one.ends.includes(nodeId))
    // The end that most faults have in common is named first.
    const common = of(ends[1]).length > of(ends[0]).length ? ends[1] : ends[0]
    const group = of(common)
    const others = group.flatMap(one => one.ends.filter(nodeId => nodeId !== common))
    const percent = Math.round(Math.max(...group.map(one => one.loss ?? 0)) / 10)
    const state = loss === undefined ? fault : `loses ${wordFor(group, '', 'up to ')}${percent} % of its pings`
    findings.push({
      status: 'warning',
      kind: 'link',
      nodeIds: [common, ...others],
      summary: `link ${link} ${state} between ${nodesOf(view, [common])} and ${nodesOf(view, others)}`,
      remedy: `check the interface, cable and firewall of that link; corosync-cfgtool -n on node ${common} shows its addresses`,
    })
    rest = rest.filter(one => !group.includes(one))
  }
  return findings
}

/** Only knet reports its links, and it needs some seconds to notice a failure. */
function unheardFindings(view: ClusterView): Finding[] {
  return [...view.reports].flatMap(([nodeId, { links }]): Finding[] => {
    const unheard = unheardBy(view, nodeId).filter(other => !links.some(link => link.nodeId === other))
    if (unheard.length === 0) return []
    const summary = `${nodesOf(view, [nodeId])} gets no packets from ${nodesOf(view, unheard)}, or not all kinds`
    const remedy = 'check the firewalls, routes and MTU between them, and multicast if the ring uses it'
    return [{ status: 'warning', kind: 'link', nodeIds: [nodeId, ...unheard], summary, remedy }]
  })
}

function faultyRingFindings(view: ClusterView): Finding[] {
  const faulty = [...view.reports].flatMap(([id, { faultyRings }]) => faultyRings.map(ring => [id, `${ring}`] as const))
  return Array.from(nodesByText(faulty), ([ring, nodeIds]) => ({
    status: 'warning',
    kind: 'link',
    nodeIds,
    summary: `ring ${ring} is FAULTY on ${nodesOf(view, nodeIds)}`,
    remedy: 'check its interface, cable and switch on every node; corosync-cfgtool -s shows its address',
  }))
}

function settingFindings(view: ClusterView): Finding[] {
  const all = [...view.reports].flatMap(([id, { settings }]) => (settings ? [[id, settings] as const] : []))
  const names = [...new Set(all.flatMap(([, settings]) => Object.keys(settings)))].sort()
  const differences = names.flatMap(name => {
    const values = all.map(
      ([id, settings]) => [id, Object.hasOwn(settings, name) ? settings[name] : undefined] as const,
    )
    const known = values.find(([, value]) => value !== undefined && value !== ANY_VALUE)?.[1] ?? ANY_VALUE
    const groups = nodesByText(values.map(([id, value]) => [id, value === ANY_VALUE ? known : (value ?? '')]))
    return groups.size > 1 ? [{ name, groups: [...groups].sort(([, a], [, b]) => a.length - b.length) }] : []
  })
  if (differences.length === 0) return []
  const parts = differences.slice(0, SETTINGS_NAMED).map(({ name, groups }) => {
    const opaque = groups.filter(([value]) => isOpaque(value)).map(([value]) => value)
    const shown = (value: string): string => {
      if (!isOpaque(value)) return value || 'not set'
      return opaque.length === 1 ? 'set' : opaque[0] === value ? 'one value' : 'another value'
    }
    return `${name} is ${groups.map(([value, ids]) => `${shown(value)} on ${nodesOf(view, ids)}`).join(', and ')}`
  })
  const hasFiles = [...view.reports.values()].some(({ file }) => file.state !== 'none')
  return [
    {
      status: 'warning',
      kind: 'settings',
      nodeIds: [...new Set(differences.flatMap(({ groups }) => groups.slice(0, -1).flatMap(([, ids]) => ids)))],
      summary: `the nodes run different configurations: ${listOf(parts, differences.length)}`,
      remedy: hasFiles
        ? `make their files equal, and ${RELOAD}`
        : 'give the nodes the same options, and restart them one at a time',
    },
  ]
}

function fileFindings(view: ClusterView): Finding[] {
  const states = Array.from(view.reports, ([nodeId, { file }]) => [nodeId, JSON.stringify(file)] as const)
  return [...nodesByText(states).values()].flatMap((nodeIds): Finding[] => {
    const file: FileState = view.reports.get(nodeIds[0]!)!.file
    const [kind, subject] = ['file', `the configuration file of ${nodesOf(view, nodeIds)}`] as const
    switch (file.state) {
      case 'same':
      case 'none':
        return []
      case 'invalid': {
        const summary = `${subject} is not valid, or its host names no longer fit that host, so a restart would fail`
        return [{ status: 'warning', kind, nodeIds, summary, remedy: 'run corosync -t there' }]
      }
      case 'differs': {
        const summary = `${subject} differs from what runs: ${listOf(file.changes.map(changeText), file.count)}`
        const apply = file.needsRestart
          ? 'restart the daemon there, because a reload cannot apply all of it'
          : `make it on every node and ${RELOAD}`
        return [{ status: 'warning', kind, nodeIds, summary, remedy: `undo the change, or ${apply}` }]
      }
      default: {
        const summary = `${subject} could not be read in time; a name server or a disk may be slow`
        return [{ status: 'unknown', kind, nodeIds, summary, remedy: 'run corosync -t there' }]
      }
    }
  })
}

function changeText({ name, inUse, inFile }: FileChange): string {
  if (inUse !== undefined && inFile !== undefined && (isOpaque(inUse) || isOpaque(inFile))) return `${name} has changed`
  const shown = (value: string | undefined): string =>
    value === undefined ? 'not set' : isOpaque(value) ? 'set' : value
  return `${name} is ${shown(inFile)} in the file, and ${shown(inUse)} in use`
}

function uncheckedFindings(view: ClusterView): Finding[] {
  const { members, reports, silent, localNodeId } = view
  const unknown = (nodeIds: readonly number[], summary: string, remedy: string): Finding[] =>
    nodeIds.length === 0 ? [] : [{ status: 'unknown', kind: 'node_unchecked', nodeIds, summary, remedy }]
  const nodeIds = members.filter(nodeId => !reports.has(nodeId) && !silent.includes(nodeId))
  const subject = `the links and configuration of ${nodesOf(view, nodeIds)} were not checked`
  const older = 'C corosync, or corosync-ts before 0.5.0'
  if (localNodeId === undefined) {
    return unknown(nodeIds, `${subject}, because this node runs ${older}`, 'run this check on an upgraded node')
  }
  const large = [...reports].filter(([, { settings }]) => settings === undefined).map(([nodeId]) => nodeId)
  return [
    ...unknown(
      nodeIds,
      `${subject}, because ${wordFor(nodeIds, 'it sends', 'they send')} no report, as with transport iba, ${older}`,
      'run corosync-cfgtool -s there, and compare the files',
    ),
    ...unknown(large, `the configuration of ${nodesOf(view, large)} is too large to be compared`, 'compare the files'),
  ]
}

function isOpaque(value: string): boolean {
  return value === ANY_VALUE || value.startsWith(DIGEST_MARK)
}

function listOf(parts: readonly string[], count: number): string {
  return [...parts, ...(count > parts.length ? [`and ${count - parts.length} more`] : [])].join('; ')
}
