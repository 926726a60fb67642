// `corosync-sim replay`: describes a scenario, runs it with its events as text or as an HTML timeline, and prints the
// result. The exit status is 1 if a property was violated.

import { readFileSync } from 'node:fs'
import { durationText } from '../../base/duration.js'
import { packageFile } from '../../base/sys/package-files.js'
import { describeRate } from '../../sim/clock.js'
import { describeFault, type Trigger } from '../../sim/faults.js'
import type { KnetPlan } from '../../sim/knet-plan.js'
import { describeMisconfiguration } from '../../sim/misconfiguration.js'
import { runScenario } from '../../sim/run.js'
import type { Scenario, WorkloadPlan } from '../../sim/scenario.js'
import type { RunResult } from '../../sim/simulation.js'
import { Narrator, type StoryDetail } from '../../sim/story.js'
import { TimelineCollector } from '../../sim/timeline/collect.js'
import { timelineHtml } from '../../sim/timeline/html.js'
import type { TimelineData, TimelineHead } from '../../sim/timeline/page/data.js'
import { formatFailure, formatStoryLine } from '../../sim/trace.js'
import { replaceFile } from '../replace-file.js'
import { UsageError } from '../usage-error.js'

export type Print = (line: string) => void

/** If `html` names a file, a timeline is written to it instead of printing the events. */
export function replay(scenario: Scenario, detail: StoryDetail, html: string | undefined, print: Print): number {
  const plan = describeScenario(scenario)
  for (const line of plan) print(line)
  print('')
  const result = html === undefined ? tell(scenario, detail, print) : draw(scenario, detail, plan, html, print)
  printResult(result, print)
  return result.violations.length === 0 ? 0 : 1
}

function tell(scenario: Scenario, detail: StoryDetail, print: Print): RunResult {
  const narrator = new Narrator((now, nodeId, text) => print(formatStoryLine(now, nodeId, text)), detail)
  const result = runScenario(scenario, { observe: narrator.observe, explains: true })
  print('')
  return result
}

function draw(scenario: Scenario, detail: StoryDetail, plan: readonly string[], file: string, print: Print): RunResult {
  const collector = new TimelineCollector(scenario.nodeIds, detail)
  const result = runScenario(scenario, { observe: collector.observe, explains: true })
  try {
    const bytes = writeTimeline(file, collector.finish(timelineHead(result, plan)))
    print(`${file}: ${Math.ceil(bytes / 1000)} kB`)
  } catch (error) {
    throw new UsageError(`--html ${file}: ${error instanceof Error ? error.message : error}`)
  }
  return result
}

export function printResult(result: RunResult, print: Print): void {
  print(
    `${(result.virtualMs / 1000).toFixed(3)} s, ${result.events} events, ${result.packetsDelivered} packets delivered, ` +
      `${result.installations} installations; trace ${result.hash}`,
  )
  for (const violation of result.violations) print(formatFailure({ seed: result.seed, violations: [violation] }))
  if (result.violations.length === 0) print(formatFailure(result))
}

export function describeScenario(scenario: Scenario): string[] {
  const { conditions, totem, workload } = scenario
  const hosts = scenario.nodeIds.map(nodeId => ({ nodeId }))
  const percent = (value: number) => `${(100 * value).toFixed(1)} %`
  return [
    `seed ${scenario.seed}: ${scenario.engine === 'ring' ? 'single rings' : 'whole nodes'} ${scenario.nodeIds
      .map((nodeId, index) => `${nodeId}${scenario.bigEndian[index] ? ' (big endian)' : ''}`)
      .join(', ')}; rings count from ${scenario.firstSeq.toString(16)}`,
    `token ${totem.tokenTimeoutMs} ms, consensus ${totem.consensusMs} ms; delay ${conditions.delayMs.toFixed(2)} + ` +
      `${conditions.jitterMs.toFixed(2)} ms, loss ${percent(conditions.loss)}, duplicates ${percent(conditions.duplicate)}, ` +
      `reordered ${percent(conditions.reorder)} by ${conditions.reorderMs.toFixed(1)} ms`,
    ...(totem.usesFastPath ? ['the fast path is on'] : []),
    ...(scenario.knet === undefined ? [] : [describeKnet(scenario.knet)]),
    ...(scenario.rings === undefined ? [] : [`two redundant rings, ${scenario.rings.mode}`]),
    ...(scenario.clockRates === undefined ? [] : [`clocks run at ${scenario.clockRates.map(describeRate).join(', ')}`]),
    ...(scenario.misconfigured ?? []).map(
      different => `${describeMisconfiguration(scenario.nodeIds, different)}; liveness is not required`,
    ),
    ...describeWorkload(workload),
    ...scenario.faults.map(({ atMs, after, fault }) => {
      const when =
        after === undefined
          ? `${(atMs / 1000).toFixed(3)} s`
          : `${atMs.toFixed(1)} ms after the ${after.nth}th ${describeTrigger(after)}`
      return `  ${when}: ${describeFault(hosts, fault)}`
    }),
    `faults end at ${(scenario.faultEndMs / 1000).toFixed(3)} s; settled within ${scenario.settleMs} ms and ` +
      `${scenario.settleChanges} configurations`,
  ]
}

function describeTrigger(after: Trigger): string {
  return 'state' in after ? `entry of ${after.state.toUpperCase()}` : `${after.packet} packet`
}

function describeKnet({ priorities, mode, mtu, key }: KnetPlan): string {
  const links = priorities.length === 1 ? 'one link' : `${priorities.length} links of priority ${priorities.join(', ')}`
  return `knet: ${links}, ${mode}, MTU ${mtu}, packets ${key === 0 ? 'in the clear' : 'sealed'}`
}

/** Describes the flood, replicas and slow clients that run in addition to the ordinary clients. */
function describeWorkload({ replicas, slow, flood }: WorkloadPlan): string[] {
  const lines: string[] = []
  if (flood !== undefined) {
    lines.push(`flood: ${flood.senders} of the hosts keep ${flood.backlog} messages of ${flood.length} bytes queued`)
  }
  if (replicas !== undefined) {
    const { machine, majority, committed, diskMs, agreed = 0, gapMs } = replicas
    const quorum = committed ? 'acknowledges on commit' : majority ? 'majority' : 'no quorum'
    const daemons = agreed === 0 ? '' : `, ${agreed} of them as if beside C daemons`
    lines.push(
      `replicas${diskMs === undefined ? '' : ' on disk'}: ${machine === 'queue' ? 'a queue' : 'a key-value store'}, ${quorum}, ` +
        `a command every ${gapMs.toFixed(0)} ms each${daemons}`,
    )
  }
  if (slow !== undefined) {
    const { takeEvents, takeMs, ringBytes, maxQueuedBytes } = slow
    lines.push(
      `slow clients: ${takeEvents} events every ${takeMs.toFixed(0)} ms, disconnected beyond ${ringBytes} + ${maxQueuedBytes} bytes`,
    )
  }
  return lines
}

// Writes the timeline of a run as an HTML file. This lives outside the simulator's core, which does no file I/O.

/** The page's modules, in dependency order. */
const PAGE_MODULES = ['elements', 'scale', 'model', 'symbols', 'chart', 'overview', 'panel', 'main']

export function timelineHead(result: RunResult, plan: readonly string[]): TimelineHead {
  return {
    title: `Seed ${result.seed}`,
    verdict: formatFailure(result),
    passed: result.violations.length === 0,
    facts: [
      ...plan,
      `${(result.virtualMs / 1000).toFixed(3)} s, ${result.packetsDelivered} packets delivered, ` +
        `${result.installations} installations; trace ${result.hash}`,
    ],
  }
}

/** Writes the timeline as HTML, and returns the file's size in bytes. */
export function writeTimeline(file: string, data: TimelineData): number {
  const html = timelineHtml(data, pageScript())
  replaceFile(file, html)
  return Buffer.byteLength(html)
}

/** Concatenates the page's modules into one script, because a page opened from disk cannot import modules. */
function pageScript(): string {
  const modules = PAGE_MODULES.map(name => {
    const source = readFileSync(packageFile(`dist/src/sim/timeline/page/${name}.js`), 'utf8')
    return source.replace(/^import [^;]*? from '[^']*';?$/gm, '').replace(/^export (?=\w)/gm, '')
  })
  return `(() => {\n'use strict'\nconst durationText = ${durationText}\n${modules.join('\n')}\n})()\n`
}
