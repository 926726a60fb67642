// Renders a timeline as one self-contained HTML file, whose content security policy forbids external resources. Input:
// the data and the page's script. Output: HTML. The data cannot inject markup: it is embedded as JSON with '<' escaped,
// and the page inserts it only as text.

import type { TimelineData } from './page/data.js'
import { STYLE } from './style.js'

export function timelineHtml(data: TimelineData, script: string): string {
  if (/<\/script|<!--/i.test(script)) throw new Error('the script of the page would end its own element')
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${escapeHtml(data.title)}</title>
<style>
${STYLE}</style>
</head>
<body>
<noscript>This timeline is drawn by a script; ${escapeHtml(data.title)}: ${escapeHtml(data.verdict)}</noscript>
<script type="application/json" id="data">${jsonForHtml(data)}</script>
<script>
${script}</script>
</body>
</html>
`
}

export function escapeHtml(text: string): string {
  return text.replace(/[&<>"']/g, character => `&#${character.charCodeAt(0)};`)
}

/** Serialises JSON for a script element. Escaping '<' prevents it from closing the element or starting a comment. */
export function jsonForHtml(value: unknown): string {
  return JSON.stringify(value, shortenTimes).replaceAll('<', '\\u003c')
}

/** Rounds times to nanoseconds, which makes the file a third smaller. */
function shortenTimes(_key: string, value: unknown): unknown {
  return typeof value === 'number' && !Number.isInteger(value) ? Math.round(value * 1e6) / 1e6 : value
}
