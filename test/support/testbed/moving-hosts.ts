// Hosts that share a file with `bindnetaddr`, and whose addresses a test changes.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { type Host, type Testbed, until } from './testbed.js'

const WAIT_MS = 30_000
export const DAEMON = fileURLToPath(new URL('../../../../bin/corosync', import.meta.url))

/** `last` is the last byte of the address. */
export function addressOn(host: Host, link: number, last: number): string {
  return host.address(link).replace(/\d+$/, `${last}`)
}

export function useNetworkFile(testbed: Testbed, totem: (host: Host) => string = () => ''): void {
  for (const host of testbed.hosts) {
    const rings = Array.from({ length: testbed.links }, (_, ring) => {
      const group = `mcastaddr: 239.192.1.${ring + 1}\nmcastport: 5405`
      return `interface {\nringnumber: ${ring}\nbindnetaddr: ${addressOn(host, ring, 0)}\n${group}\n}\n`
    })
    const logging = `logging {\nto_stderr: no\nto_syslog: no\nto_logfile: yes\nlogfile: ${host.logFile}\n}\n`
    const system = 'system {\nsched_rr: no\nmove_to_root_cgroup: no\n}\n'
    const text = `totem {\nversion: 2\nsecauth: off\n${totem(host)}\n${rings.join('')}}\n${system}${logging}`
    writeFileSync(host.configFile, text)
    host.network('sysctl', ['-qw', 'net.ipv4.conf.all.promote_secondaries=1'])
  }
}

/** Each step is like `add 12 label eth0:1` or `del 2`. They follow each other at once. */
export function changeAddresses(host: Host, link: number, ...steps: readonly string[]): void {
  const lines = steps.map(step => {
    const [verb, last, ...more] = step.split(' ')
    return `addr ${verb} ${addressOn(host, link, Number(last))}/24 dev eth${link} ${more.join(' ')}\n`
  })
  host.network('ip', ['-batch', '-'], lines.join(''))
}

export function logs(host: Host, line: RegExp): Promise<true> {
  const log = (): string => host.log().slice(-3000)
  return until(`host ${host.index} to log ${line}`, WAIT_MS, () => line.test(host.log()) || undefined, log)
}

/** Waits until the members have these last bytes on each ring, such as `1/1 2/12`, and returns their ids. */
export function hasMembers(host: Host, wanted: string): Promise<number[]> {
  let seen = ''
  const check = async (): Promise<number[] | undefined> => {
    assert.ok(host.daemon!.running, `the daemon exited: ${host.daemon!.stderr}${host.log()}`)
    const keys = await host.cmap('runtime.members.')
    const members = [...keys]
      .filter(([key, value]) => key.endsWith('.status') && value === 'joined')
      .map(([key]) => {
        const bytes = [...keys.get(key.replace('status', 'ip'))!.matchAll(/\.(\d+)\)/g)].map(([, last]) => last)
        return { id: Number(key.split('.')[2]), text: bytes.join('/') }
      })
      .sort((a, b) => Number.parseInt(a.text, 10) - Number.parseInt(b.text, 10))
    seen = members.map(({ text }) => text).join(' ')
    return seen === wanted ? members.map(({ id }) => id) : undefined
  }
  return until(`host ${host.index} to have ${wanted}`, WAIT_MS, check, () => `${seen}\n${host.log().slice(-3000)}`)
}
