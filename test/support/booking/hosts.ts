// Processes of examples/booking/server.ts on loopback addresses, operated only through their environment, signals and
// HTTP. Every wait is bounded, and fails if the process exits.

import { randomBytes } from 'node:crypto'
import { appendFileSync } from 'node:fs'
import { type IncomingMessage, type RequestOptions, request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { Child } from '../processes/child.js'
import { until } from '../processes/eventually.js'

const SERVER = fileURLToPath(new URL('../../../examples/booking/server.js', import.meta.url))
const PROBE = new URL('./loop-probe.js', import.meta.url).href
const KEY = randomBytes(32).toString('hex')

export interface Site {
  readonly folder: string
  /** The addresses of the first hosts. */
  readonly addresses: readonly string[]
  /** For the ring over UDP, and for HTTP. */
  readonly port: number
  readonly stallMs: number
  readonly measuresLoop: boolean
}

export type Settings = Partial<Record<'RELEASE' | 'HOLD_VERSION' | 'RESTORE', string>>

export interface Reply {
  /** 0 if the connection has failed. */
  readonly status: number
  readonly body: string
}

export class Host {
  readonly address: string
  readonly stateDir: string
  /** Every process that has run on this host, the current one last. */
  readonly children: Child[] = []
  readonly #site: Site
  #shouldRun = false

  constructor(site: Site, address: string) {
    this.#site = site
    this.address = address
    this.stateDir = join(site.folder, address)
  }

  get child(): Child {
    return this.children.at(-1)!
  }

  get isRunning(): boolean {
    return this.#shouldRun && this.child.process.exitCode === null && this.child.process.signalCode === null
  }

  start(settings: Settings): void {
    const { addresses, port, measuresLoop, folder } = this.#site
    const own = { NODES: addresses.join(), ADDRESS: this.address, STATE_DIR: this.stateDir, CLUSTER_KEY: KEY }
    const env = { ...process.env, ...own, PORT: `${port}`, HTTP_PORT: `${port}`, ...settings }
    this.children.push(new Child(process.execPath, [...(measuresLoop ? ['--import', PROBE] : []), SERVER], { env }))
    this.#shouldRun = true
    this.child.process.stderr?.on('data', data => {
      const prefix = `${new Date().toISOString()} ${this.address} `
      appendFileSync(join(folder, 'log'), `${`${data}`.trimEnd().replace(/^/gm, prefix)}\n`)
    })
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.checkRunning()
    this.child.kill(signal)
    const code = await this.exit()
    if (code !== null && code !== 0) throw new Error(`${this.address} exited with status ${code} after ${signal}`)
  }

  /** Resolves with the exit code, or null after a signal. */
  async exit(): Promise<number | null> {
    await until(`the exit of ${this.address}`, this.#site.stallMs, () => (this.isRunning ? undefined : true))
    this.#shouldRun = false
    return (await this.child.ended).code
  }

  checkRunning(): void {
    if (!this.isRunning) throw new Error(`${this.address} has exited: ${this.child.stderr.slice(-500)}`)
  }

  open(path: string, options: RequestOptions = {}): Promise<IncomingMessage> {
    const target = { host: this.address, port: this.#site.port, path, agent: false, ...options }
    return new Promise((resolve, reject) => request(target, resolve).on('error', reject).end())
  }

  async call(path: string, options: RequestOptions = {}): Promise<Reply> {
    try {
      const response = await this.open(path, { signal: AbortSignal.timeout(this.#site.stallMs), ...options })
      return { status: response.statusCode ?? 0, body: (await text(response)).trim() }
    } catch (error) {
      return { status: 0, body: `${error}` }
    }
  }

  /** An administrative request, which must succeed at once. */
  async administer<Result>(path: string): Promise<Result> {
    const { status, body } = await this.call(path, this.#adminSocket)
    if (status !== 200) throw new Error(`${path} on ${this.address} has failed: ${body}`)
    return JSON.parse(body)
  }

  ready(): Promise<void> {
    return this.#untilOk('/readyz', {})
  }

  mayRestart(): Promise<void> {
    return this.#untilOk('/check-restart', this.#adminSocket)
  }

  get #adminSocket(): RequestOptions {
    return { socketPath: join(this.stateDir, 'admin.sock') }
  }

  async #untilOk(path: string, options: RequestOptions): Promise<void> {
    let last: Reply | undefined
    const look = async (): Promise<true | undefined> => {
      this.checkRunning()
      last = await this.call(path, options)
      return last.status === 200 || undefined
    }
    await until(`${path} on ${this.address}`, this.#site.stallMs, look, () => last?.body ?? '')
  }
}
