// Looks up the host information that the configuration needs: interfaces, names and users. Names are resolved in
// advance and asynchronously, so that reading a configuration can stay synchronous.

import { spawnSync } from 'node:child_process'
import { setMaxListeners } from 'node:events'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { isPortableEngine } from '../../base/sys/engine-choice.js'
import { readLimitedFileSync } from '../../base/sys/limited-file.js'
import { type HostInfo, type HostInterface, type LoadOptions, namesToResolve } from '../../engine/config/index.js'
import { formatIp, isLinkLocal, parseIp } from '../../engine/config/ip.js'
import { addressesInFile } from '../../engine/config/localnode.js'
import { hostAddresses, isOwnAddress } from '../net/host-addresses.js'
import { addressesOfName, type LookupOptions, type LookupResult, nameOfAddress } from './name-service.js'

/**
 * How long to wait for name lookups that only help to find this host in the nodelist, once a listed address is known to
 * be local. The lookups matter only if they identify a different node than that address.
 */
const IDENTITY_GRACE_MS = 1000
/** The timeout for a lookup in the user or group database. */
const GETENT_TIMEOUT_MS = 5_000

/** Reads the host information without resolving any names itself. */
export function readHost(
  resolved: ReadonlyMap<string, LookupResult> = new Map(),
  reversed: ReadonlyMap<string, string> = new Map(),
): HostInfo {
  return {
    hostname: hostname(),
    interfaces: hostInterfaces(),
    resolve: name => resolved.get(name)?.found ?? [],
    lookupFailure: name => resolved.get(name)?.failure,
    reverse: address => reversed.get(address),
    userId: name => userOrGroup('passwd', name),
    groupId: name => userOrGroup('group', name),
  }
}

/**
 * Reads the host information and resolves every name that the configuration file needs; none if the file is unreadable.
 */
export async function resolveHost(
  path: string,
  warn?: LookupOptions['warn'],
  read = HOST_FILES.read,
): Promise<HostInfo> {
  let bytes: Uint8Array
  try {
    bytes = read(path)
  } catch {
    return readHost()
  }
  const { addresses } = addressesInFile(bytes)
  const plain = await withUnlisted(readHost(), addresses)
  const { names, nodeNames = [], reverse } = namesToResolve(bytes, plain)
  const reversed = new Map<string, string>()
  const giveUp = new AbortController()
  setMaxListeners(0, giveUp.signal)
  const identified = Promise.all([
    resolveNames(nodeNames, { signal: giveUp.signal, warn }),
    ...(reverse ? plain.interfaces : []).map(async ({ address }) => {
      const name = await nameOfAddress(address, { signal: giveUp.signal, warn })
      if (name !== undefined) reversed.set(address, name)
    }),
  ])
  const resolved = await resolveNames(
    names.filter(name => !nodeNames.includes(name)),
    { warn },
  )
  const own = new Set(plain.interfaces.map(({ address }) => address))
  const isFound = [...resolved.values()].flatMap(({ found }) => found).some(address => own.has(address))
  const grace = isFound ? setTimeout(() => giveUp.abort(), IDENTITY_GRACE_MS) : undefined
  const [more] = await identified
  clearTimeout(grace)
  const all = new Map([...resolved, ...more])
  return withUnlisted(readHost(all, reversed), [...addresses, ...[...all.values()].flatMap(({ found }) => found)])
}

/** Adds those candidates that are this host's, but that Node.js does not list. Their network is unknown. */
async function withUnlisted(host: HostInfo, candidates: Iterable<string>): Promise<HostInfo> {
  if (!isPortableEngine()) return host
  const interfaces = [...host.interfaces]
  for (const candidate of candidates) {
    const ip = parseIp(candidate)
    if (ip === undefined || interfaces.some(({ address }) => address === ip.text)) continue
    if (await isOwnAddress(ip.text))
      interfaces.push({ name: 'no carrier', family: ip.family, address: ip.text, prefix: 8 * ip.bytes.length })
  }
  return { ...host, interfaces }
}

/** Looks up all names concurrently. */
export async function resolveNames(
  names: readonly string[],
  options?: LookupOptions,
): Promise<ReadonlyMap<string, LookupResult>> {
  return new Map(await Promise.all(names.map(async name => [name, await addressesOfName(name, options)] as const)))
}

/** The file system functions used to load a configuration on this host. */
export const HOST_FILES: Required<Pick<LoadOptions, 'read' | 'list' | 'modeOf'>> = {
  read: readLimitedFileSync,
  list: listFiles,
  // A configuration supplied through the API has no file.
  // Windows has access lists instead, and reports every file as readable by all.
  modeOf: file => (process.platform === 'win32' ? 0 : (statSync(file, { throwIfNoEntry: false })?.mode ?? 0)),
}

/** The names of the regular files of a directory, in directory order; none when it does not exist. */
function listFiles(directory: string): string[] {
  try {
    return readdirSync(directory, { withFileTypes: true }).flatMap(entry => (entry.isFile() ? [entry.name] : []))
  } catch {
    return []
  }
}

export function hostInterfaces(): HostInterface[] {
  return hostAddresses().map(({ name, index, family, address, prefixLength, label, lifetimeSeconds }) => ({
    name,
    family,
    address: formatIp(address),
    prefix: prefixLength,
    ...(isLinkLocal(address) ? { scope: index } : {}),
    ...(label !== undefined && { label }),
    ...(lifetimeSeconds !== undefined && { lifetimeSeconds }),
  }))
}

/** Looks up a user or group id: in the local file first, then through getent. */
export function userOrGroup(database: 'passwd' | 'group', name: string): number | undefined {
  if (name === '' || name.includes(':') || name.startsWith('-')) return undefined
  let text = ''
  try {
    text = readFileSync(`/etc/${database}`, 'utf8')
  } catch {
    // The local file is missing; fall back to getent.
  }
  const local = entryNumber(text, name)
  if (local !== undefined) return local
  const asked = spawnSync('getent', [database, name], { encoding: 'utf8', timeout: GETENT_TIMEOUT_MS })
  return asked.status === 0 ? entryNumber(asked.stdout, name) : undefined
}

function entryNumber(text: string, name: string): number | undefined {
  for (const line of text.split('\n')) {
    const fields = line.split(':')
    if (fields[0] === name && /^\d+$/.test(fields[2] ?? '')) return Number(fields[2])
  }
  return undefined
}
