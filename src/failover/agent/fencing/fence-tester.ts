// Tests the fence devices of the other nodes, one at a time, because any node may have to use them. In: the manager's
// state and the time, periodically. Out: harmless runs of fence agents, log lines, and results for the manager.

import { constants } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import type { LogLevel } from '../../../base/log-types.js'
import type { AmfNode } from '../../../engine/config/amf/model.js'
import type { ManagerContext } from '../../manager/context.js'
import { needsFence } from '../../manager/fencing.js'
import type { AmfCommand } from '../../manager/manager.js'
import { nodeDnOf } from '../../manager/model/catalog.js'
import type { FenceTestResult } from '../../manager/state.js'
import type { Host } from '../host/host.js'
import type { RunSideCommand } from '../processes/side-command.js'
import { fenceTestCommand, testActionOf } from './fence-commands.js'

const INTERVAL_MS = 600_000
const AFTER_FAILURE_MS = 60_000
/** Some devices accept one session at a time. So nodes take turns, and only a repeated failure counts. */
const TURN_MS = 2000
/** The exit code of `status` for a node that is powered off. */
const STATUS_OFF = 2

export interface FenceTesterEnvironment {
  readonly run: RunSideCommand
  log(level: LogLevel, message: string): void
  submit(command: AmfCommand): Promise<unknown>
}

interface Device {
  readonly node: AmfNode
  dueAt: number
  failures: number
  /** Undefined if the device is not tested. */
  result: FenceTestResult | 'pending' | undefined
}

export class FenceTester {
  readonly #host: Host
  readonly #nodeDn: string
  readonly #environment: FenceTesterEnvironment
  readonly #devices = new Map<string, Device>()
  #running: { readonly device: Device; readonly abort: AbortController } | undefined
  #isSubmitting = false
  #now = 0

  constructor(host: Host, node: string, environment: FenceTesterEnvironment) {
    this.#host = host
    this.#nodeDn = nodeDnOf(node)
    this.#environment = environment
  }

  /** Starts a test if one is due, and resolves when it is complete. */
  async poll(context: ManagerContext, now: number): Promise<void> {
    this.#now = now
    const nodes = [...context.catalog.nodes.keys()]
    const turnMs = TURN_MS * (1 + nodes.indexOf(this.#nodeDn))
    this.#followModel(context, now + turnMs)
    // A test must not occupy a device that is needed.
    if (nodes.some(dn => needsFence(context, dn))) return this.cancel()
    const [device] = [...this.#devices.values()].filter(({ dueAt }) => dueAt <= now).sort((a, b) => a.dueAt - b.dueAt)
    if (device === undefined || this.#running !== undefined) return
    const abort = new AbortController()
    this.#running = { device, abort }
    const isUp = context.state.nodes.get(nodeDnOf(device.node.name))!.owner !== undefined
    const result = await this.#test(device.node, isUp, abort.signal).catch(({ message }: Error) => ({
      problem: message,
    }))
    this.#running = undefined
    if (!abort.signal.aborted) this.#tested(device, result, turnMs)
  }

  /** Submits a result that the manager does not have yet. */
  async publish({ state }: ManagerContext): Promise<void> {
    const known = state.nodes.get(this.#nodeDn)?.fenceTests
    for (const [dn, { node, result }] of this.#devices) {
      if (this.#isSubmitting || result === 'pending' || isDeepStrictEqual(result, known?.[dn])) continue
      this.#isSubmitting = true
      // After an error, the next call submits it again.
      await this.#environment.submit({ do: 'fence-tested', node: node.name, result }).catch(() => {})
      this.#isSubmitting = false
    }
  }

  /** Kills the test in progress. */
  cancel(): void {
    this.#running?.abort.abort()
  }

  #followModel({ catalog }: ManagerContext, dueAt: number): void {
    for (const [dn, device] of this.#devices) {
      if (isDeepStrictEqual(device.node, catalog.nodes.get(dn))) continue
      this.#devices.delete(dn)
      if (this.#running?.device === device) this.cancel()
    }
    for (const [dn, node] of catalog.nodes) {
      if (dn !== this.#nodeDn && node.fence !== undefined && !this.#devices.has(dn))
        this.#devices.set(dn, { node, dueAt, failures: 0, result: 'pending' })
    }
  }

  async #test(node: AmfNode, isUp: boolean, signal: AbortSignal): Promise<FenceTestResult | undefined> {
    const fence = node.fence!
    if (fence.testIntervalMs === 0) return undefined
    await this.#host.files.promises.access(fence.path, constants.X_OK)
    const action = testActionOf(fence, (await this.#host.files.promises.readFile(fence.path)).toString('latin1'))
    if (action === undefined) return undefined
    const { outcome, text } = await this.#environment.run(fenceTestCommand(this.#host, node, action), signal)
    if (action === 'status' && outcome === STATUS_OFF)
      return isUp ? { problem: `it reports that the running node is off, so check the plug: ${text}` } : {}
    return outcome === 0 ? {} : { problem: text }
  }

  #tested(device: Device, result: FenceTestResult | undefined, turnMs: number): void {
    const { name, fence } = device.node
    const { log } = this.#environment
    const subject = `The fence device of node ${name}`
    if (result?.problem === undefined && device.failures > 1) log('notice', `${subject} no longer fails its test.`)
    device.failures = result?.problem === undefined ? 0 : device.failures + 1
    if (device.failures === 2) log('warning', `${subject} fails its test: ${result!.problem}`)
    if (result === undefined && device.result !== undefined && fence!.testIntervalMs === undefined) {
      const advice = `If ${fence!.path} does not fence with action=monitor, set fence_test_interval`
      log('warning', `${subject} is not tested, because its agent is not a standard one. ${advice}.`)
    }
    if (device.failures !== 1) device.result = result
    const intervalMs = fence!.testIntervalMs || INTERVAL_MS
    const retryMs = device.failures === 1 ? turnMs : AFTER_FAILURE_MS
    device.dueAt = this.#now + (device.failures === 0 ? intervalMs : Math.min(intervalMs, retryMs))
  }
}
