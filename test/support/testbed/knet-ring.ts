// Rings over knet, as data: what they are made of, the configuration that says so, and what the tools must show of
// their links. Expected sizes were read off C daemons (INTEROP_OURS=c runs every test with these alone).

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { PeerKind } from './peers.js'
import { type Host, type RingConfig, type Testbed, until } from './testbed.js'

export type Crypto = 'none' | 'aes256/sha256' | 'aes128/sha1'

/** Adds an algorithm pair for rings whose packet sizes no test checks. */
export type Sealing = Crypto | 'aes128/sha256'

export interface KnetRing {
  readonly kinds: readonly PeerKind[]
  readonly links: 1 | 2
  readonly ip: 4 | 6
  readonly mode: 'passive' | 'active' | 'rr'
  readonly crypto: Crypto
  readonly compression: 'none' | 'zlib' | 'lz4' | 'lzma' | 'bzip2'
  /** IP packets that the path takes. A `shrinking` one takes 1500 at first and 1300 later. */
  readonly path: 1500 | 9000 | 'shrinking'
}

/** The path MTU after shrinking. */
export const SHRUNK = 1300

/**
 * Short, but long enough for stable links. libknet checks links every 200 ms; a 400 ms token gives ping timers of 100
 * and 200 ms, with which the links of C daemons flap every few seconds.
 */
const PING_MS = 200
const PING_TIMEOUT_MS = 600

/**
 * Lines of the totem section for links that come, go and are measured quickly. Measured often as well: C daemons
 * sometimes leave a link out when it comes up, until its turn comes.
 */
export function quickLinks(links: number): string {
  const one = (link: number) =>
    `  interface {\n    linknumber: ${link}\n    knet_ping_interval: ${PING_MS}\n    knet_ping_timeout: ${PING_TIMEOUT_MS}\n  }\n`
  return `  knet_pmtud_interval: 2\n${Array.from({ length: links }, (_, link) => one(link)).join('')}`
}

/** Lines of the totem section that turn encryption on, with the key in this file. */
export function cryptoLines(crypto: Sealing, keyFile: string, model = 'nss'): string {
  if (crypto === 'none') return ''
  const [cipher, hash] = crypto.split('/')
  return `  crypto_model: ${model}\n  crypto_cipher: ${cipher}\n  crypto_hash: ${hash}\n  keyfile: ${keyFile}\n`
}

/** A key file that is the same for the same seed. */
export function writeKey(path: string, seed: number): string {
  writeFileSync(
    path,
    Uint8Array.from({ length: 256 }, (_, i) => (i * 167 + seed * 59 + 11) & 0xff),
    { mode: 0o400, flag: 'w' },
  )
  return path
}

/** xz and bzip2 need many milliseconds per Totem packet, so a 400 ms token is too short on a busy machine. */
function tokenLines({ compression }: KnetRing): string {
  const token = compression === 'lzma' || compression === 'bzip2' ? 1500 : 400
  return `  token: ${token}\n  token_coefficient: 0\n  consensus: ${token * 1.2}\n`
}

export function ringConfig(ring: KnetRing, testbed: Testbed): RingConfig {
  const key = writeKey(join(testbed.directory, 'authkey'), 1)
  const compression =
    ring.compression === 'none'
      ? ''
      : `  knet_compression_model: ${ring.compression}\n  knet_compression_threshold: 200\n  knet_compression_level: 1\n`
  return {
    transport: 'knet',
    ip: ring.ip,
    totem: node =>
      `${tokenLines(ring)}  link_mode: ${ring.mode}\n${compression}` +
      // Both models make the same packets.
      cryptoLines(ring.crypto, key, ring.crypto === 'aes128/sha1' && node % 2 === 0 ? 'openssl' : 'nss') +
      quickLinks(ring.links),
  }
}

/** Data bytes in a fragment, by encryption, version of IP, and size of IP packets. */
// biome-ignore format: a table
const DATA_MTU: Readonly<Record<Crypto, Readonly<Record<4 | 6, Readonly<Record<number, number>>>>>> = {
  none: { 4: { 1300: 1246, 1500: 1446, 9000: 8946 }, 6: { 1300: 1226, 1500: 1426, 9000: 8926 } },
  'aes256/sha256': { 4: { 1500: 1397, 9000: 8885 }, 6: { 1300: 1173, 1500: 1365, 9000: 8869 } },
  'aes128/sha1': { 4: { 1300: 1205, 1500: 1397, 9000: 8901 }, 6: { 1300: 1189, 1500: 1381 } },
}

export function dataMtu(ring: Pick<KnetRing, 'crypto' | 'ip'>, path: number): number {
  return DATA_MTU[ring.crypto][ring.ip][path]!
}

/** Matches the scope suffix that C daemons append to IPv6 addresses. */
const SCOPE = /%\d+/g

export interface LinkStates {
  /** The fragment size of connected links. */
  readonly mtu: number
  /** Links to these nodes that are down, as [node, link]. */
  readonly down?: readonly (readonly [node: number, link: number])[]
}

/**
 * What `corosync-cfgtool -s` and `-n` print on this host when the ring has all hosts and its links are in these states.
 */
function linkListings(
  hosts: readonly Host[],
  host: Host,
  ring: Pick<KnetRing, 'ip' | 'links'>,
  states: LinkStates,
): string[] {
  const links = Array.from({ length: ring.links }, (_, link) => link)
  const isDown = (node: number, link: number) =>
    states.down?.some(down => down[0] === node && down[1] === link) ?? false
  const head = `Local node ID ${host.index}, transport knet\n`
  const byLink = links.map(link => {
    const lines = hosts.map(({ index }) => {
      const state = index === host.index ? 'localhost' : isDown(index, link) ? 'disconnected' : 'connected'
      return `\t\tnodeid:${String(index).padStart(11)}:\t${state}\n`
    })
    return `LINK ID ${link} udp\n\taddr\t= ${host.address(link, ring.ip)}\n\tstatus:\n${lines.join('')}`
  })
  const byNode = hosts
    .filter(other => other !== host)
    .map(other => {
      const lines = links.map(link => {
        const [from, to] = [host.address(link, ring.ip), other.address(link, ring.ip)]
        const state = isDown(other.index, link) ? 'enabled' : 'enabled connected'
        return `   LINK: ${link} udp (${from}->${to}) ${state} mtu: ${states.mtu}\n`
      })
      return `nodeid: ${other.index} reachable\n${lines.join('')}\n`
    })
  return [head + byLink.join(''), head + byNode.join('')]
}

/** Waits until the tools show these states on every host, with every byte of what else they print. */
export async function linksShown(
  testbed: Testbed,
  ring: Pick<KnetRing, 'ip' | 'links'>,
  states: (node: number) => LinkStates,
  timeoutMs = 15_000,
  nodes = testbed.hosts.map(host => host.index),
): Promise<void> {
  const hosts = nodes.map(node => testbed.host(node))
  for (const host of hosts) {
    const wanted = linkListings(hosts, host, ring, states(host.index))
    let got: string[] = []
    await until('link states', timeoutMs, async () => {
      const shown = await Promise.all(['-s', '-n'].map(option => host.run('corosync-cfgtool', [option])))
      got = shown.map(({ stdout }) => stdout.trimEnd().replaceAll(SCOPE, ''))
      return got.every((text, i) => text === wanted[i]!.trimEnd()) ? true : undefined
    }).catch(() =>
      assert.deepEqual(
        got,
        wanted.map(text => text.trimEnd()),
        `on node ${host.index}`,
      ),
    )
  }
}
