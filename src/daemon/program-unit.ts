// Starts and stops a program of a service section through its systemd unit. Distributions enable pacemaker.service, so
// a child of the daemon would be a second pacemakerd. systemd merges all requests for a unit into one start.

import { execFile } from 'node:child_process'

export class ProgramUnit {
  readonly name: string
  readonly #path: string

  /** `path` has the directories to search for systemctl. */
  constructor(name: string, path: string) {
    this.name = name
    this.#path = path
  }

  /** Queues the start. Rejects if the unit is missing or masked, or if that would cancel a stop of the daemon. */
  async start(): Promise<void> {
    await this.#systemctl('start', '--no-block', '--job-mode=fail')
  }

  /** When systemd restarts the daemon, the unit has already stopped, and another stop would cancel its next start. */
  async stop(): Promise<void> {
    const state = await this.#systemctl('show', '--property=ActiveState', '--value')
    if (state !== 'inactive' && state !== 'failed') await this.#systemctl('stop')
  }

  #systemctl(...args: string[]): Promise<string> {
    return new Promise((resolve, reject) => {
      execFile('systemctl', [...args, this.name], { env: { PATH: this.#path } }, (error, stdout, stderr) => {
        if (error === null) resolve(stdout.trim())
        else reject(new Error((stderr.trim() || error.message).split('\n')[0], { cause: error }))
      })
    })
  }
}
