// Evaluates the shipped alert rules with promtool. In: scrapes of nodes, each held for some minutes of virtual time.
// Out: an assertion about the alerts that fired during each phase.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const ALERT_RULES = fileURLToPath(new URL('../../../../examples/prometheus-alerts.yml', import.meta.url))
/** Other series cannot affect an alert, and would only slow promtool down. */
const NAMES_IN_RULES = new Set(readFileSync(ALERT_RULES, 'utf8').match(/\w+/g))

/** The text of /metrics by instance. A node that is down has no entry. */
export type Scrapes = Readonly<Record<string, string>>

export function promtool(args: readonly string[], input = ''): Promise<{ isOk: boolean; output: string }> {
  return new Promise(resolve => {
    const child = execFile('promtool', args, (error, stdout, stderr) =>
      resolve({ isOk: error === null, output: stdout + stderr }),
    )
    child.stdin!.on('error', () => {}).end(input)
  })
}

export class AlertTimeline {
  /** One entry per minute. */
  readonly #minutes: Scrapes[] = []
  readonly #checks: object[] = []
  #phaseStart = 0

  hold(minutes: number, scrapes: Scrapes): this {
    this.#minutes.push(...Array(minutes).fill(scrapes))
    return this
  }

  /**
   * Ends a phase, in which exactly these alerts fired at some time. Each is its name and its labels among instance,
   * node_id and link, such as `CorosyncNodeLost node_id="3"`.
   */
  expect(...alerts: readonly string[]): this {
    const end = this.#minutes.length - 1
    const seconds = (end - this.#phaseStart) * 60 + 30
    this.#phaseStart = end + 1
    this.#checks.push({
      expr: `group by (alertname, instance, node_id, link) (max_over_time(ALERTS{alertstate="firing"}[${seconds}s]))`,
      eval_time: `${end}m`,
      exp_samples: alerts.map(alert => {
        const [name, ...labels] = alert.split(' ')
        return { labels: `{${[`alertname="${name}"`, ...labels]}}`, value: 1 }
      }),
    })
    return this
  }

  /** Rejects with promtool's report if any phase differs. */
  async verify(): Promise<void> {
    assert.ok(this.#checks.length > 0)
    const directory = mkdtempSync(join(tmpdir(), 'corosync-alerts-'))
    try {
      const file = join(directory, 'test.yml')
      const test = { interval: '1m', input_series: this.#series(), promql_expr_test: this.#checks }
      // JSON is valid YAML.
      writeFileSync(file, JSON.stringify({ rule_files: [ALERT_RULES], evaluation_interval: '1m', tests: [test] }))
      const { isOk, output } = await promtool(['test', 'rules', file])
      assert.ok(isOk && output.includes('SUCCESS'), output)
    } finally {
      rmSync(directory, { recursive: true, force: true })
    }
  }

  /** Adds the labels of the target, and marks a missing sample as stale, as Prometheus does. */
  #series(): object[] {
    const values = new Map<string, string[]>()
    for (const [minute, scrapes] of this.#minutes.entries()) {
      for (const [instance, text] of Object.entries(scrapes)) {
        for (const [, name, labels, value] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
          if (!NAMES_IN_RULES.has(name!)) continue
          const series = `${name}{job="corosync",instance="${instance}"${labels ? `,${labels}` : ''}}`
          if (!values.has(series)) values.set(series, Array(this.#minutes.length).fill('stale'))
          values.get(series)![minute] = value!
        }
      }
    }
    return [...values].map(([series, samples]) => ({ series, values: samples.join(' ') }))
  }
}
