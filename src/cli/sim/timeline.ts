// Writes the timeline of a run as an HTML file. This lives outside the simulator's core, which does no file I/O.

import { readFileSync } from 'node:fs'
import { packageFile } from '../../base/sys/package-files.js'
import type { RunResult } from '../../sim/simulation.js'
import { timelineHtml } from '../../sim/timeline/html.js'
import type { TimelineData, TimelineHead } from '../../sim/timeline/page/data.js'
import { formatFailure } from '../../sim/trace.js'
import { replaceFile } from '../replace-file.js'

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
  return `(() => {\n'use strict'\n${modules.join('\n')}\n})()\n`
}
