// `corosync-services node ...` and `credential ...`. In: the command line. Out: one call of a server, and its result
// as text, as JSON or as a credential file.

import { open, readFile, rm } from 'node:fs/promises'
import { escapeControls, printableJson } from '../../base/printable.js'
import { textFileText } from '../../base/wire/text-file.js'
import { errorText } from '../../engine/config/errors.js'
import type { CallClient } from '../../library/call-protocol/client.js'
import type { Credential } from '../../library/call-protocol/session.js'
import type { MemberStatus } from '../../library/cluster/cluster-membership.js'
import { nodesInWords } from '../../library/core/members.js'
import { U32_MAX } from '../../library/core/validation/arguments.js'
import { parseCertificates } from '../../library/core/validation/pem.js'
import { parseServerAddress } from '../../library/network-client/addresses.js'
import { type ClientOptions, type ClientSettings, readCredentialFile } from '../../library/network-client/settings.js'
import { wholeNumber } from '../getopt.js'
import type { Terminal } from '../tool.js'
import { changeOn, targetSettings, withServer } from './admin-connection.js'
import { SERVICES_PROGRAM, servicesFailure } from './options.js'
import { parseShellArguments, type ShellArguments, type ShellSyntax } from './shell-arguments.js'
import { daemonServerPath } from './shell-connection.js'
import type { Target } from './target.js'

/** After this long, a removal says what it waits for. */
const SLOW_REMOVAL_MS = 2000

interface AdminRequest extends ShellArguments {
  readonly settings: ClientSettings
  readonly terminal: Terminal
}

interface AdminCommand extends ShellSyntax {
  /** Resolves with the output. */
  run(request: AdminRequest): Promise<string>
}

const COMMANDS: Readonly<Record<string, AdminCommand>> = {
  'node list': { operands: [], flags: ['json'], run: listNodes },
  'node add': { operands: ['ID', 'HOST'], flags: [], run: nodeChange('node.add', 'was added; now start it') },
  'node remove': { operands: ['ID,...'], flags: [], run: removeNodes },
  'node set-address': {
    operands: ['ID', 'HOST'],
    flags: [],
    run: nodeChange('node.setAddress', 'has the new address'),
  },
  'credential list': { operands: [], flags: ['json'], run: listCredentials },
  'credential add': {
    operands: ['NAME', 'FILE'],
    flags: [],
    withArgument: ['role', 'prefix', 'hosts', 'ca-file'],
    run: addCredential,
  },
  'credential revoke': { operands: ['NAME'], flags: [], run: revokeCredential },
}

export async function runAdminCommand(
  [noun, verb]: readonly string[],
  args: readonly string[],
  target: Target | undefined,
  usage: string,
  terminal: Terminal,
): Promise<void> {
  const name = `${noun} ${verb}`
  const command = COMMANDS[name]
  if (command === undefined) {
    const known = Object.keys(COMMANDS).filter(each => each.startsWith(`${noun} `))
    throw servicesFailure(`unknown command '${name}'; use one of: ${known.join(', ')}`)
  }
  const parsed = parseShellArguments(name, command, args)
  if (parsed === undefined) return terminal.out(usage)
  const settings = await targetSettings(target ?? { servers: [daemonServerPath()] })
  terminal.out(await command.run({ ...parsed, target, settings, terminal }))
}

function table(rows: readonly (readonly string[])[]): string {
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map(row => row[column]!.length)))
  const lines = rows.map(row => row.map((cell, column) => cell.padEnd(widths[column]!)).join('  '))
  return lines.map(line => escapeControls(line.trimEnd())).join('\n')
}

async function nodesOf(server: CallClient): Promise<readonly MemberStatus[]> {
  return (await server.call<{ nodes: MemberStatus[] }>('node.list')).nodes
}

async function listNodes({ settings, format }: AdminRequest): Promise<string> {
  const nodes = await withServer(settings, nodesOf)
  if (format === 'json') return printableJson({ schema: 'corosync-services-nodes/1', nodes }, 2)
  const rows = nodes.map(({ nodeId, address, name, isRunning, isLeaving, sharedState }) => [
    `${nodeId}`,
    name === undefined ? address : `${address} (${name})`,
    `${isRunning ? 'running' : 'absent'}${isLeaving ? ', leaving' : ''}${sharedState === false ? ', no vote' : ''}`,
  ])
  return table([['ID', 'ADDRESS', 'STATE'], ...rows])
}

function nodeChange(call: string, result: string): AdminCommand['run'] {
  return async ({ operands: [id, address], settings }) => {
    const nodeId = nodeIdOf(id!)
    await withServer(settings, server => changeOn(server, call, { nodeId, address }))
    return `node ${nodeId} ${result}`
  }
}

/** The removals overlap, because one of them may need a majority without the other absent nodes. */
async function removeNodes({ operands: [list], settings, terminal }: AdminRequest): Promise<string> {
  const ids = list!.split(',').map(nodeIdOf)
  const remove = async (server: CallClient): Promise<void> => {
    const notice = removalNotice(ids, await nodesOf(server))
    const timer = setTimeout(() => terminal.err(`${SERVICES_PROGRAM}: ${notice}`), SLOW_REMOVAL_MS)
    await Promise.all(ids.map(nodeId => changeOn(server, 'node.remove', { nodeId }))).finally(() => clearTimeout(timer))
  }
  await withServer(settings, remove, { avoided: ids })
  return ids.map(nodeId => `node ${nodeId} was removed`).join('\n')
}

function removalNotice(ids: readonly number[], nodes: readonly MemberStatus[]): string {
  const waiting = `waiting until a majority in every service has removed ${nodesInWords(ids)} from its voters`
  const absent = nodes.filter(node => !node.isRunning && !ids.includes(node.nodeId)).map(({ nodeId }) => nodeId)
  if (absent.length === 0)
    return `${waiting}; after a forced recovery over the network, repeat that with --server SOCKET`
  return `${waiting}. Start ${nodesInWords(absent)}, or remove all lost nodes together: node remove ${[...ids, ...absent]}`
}

function nodeIdOf(text: string): number {
  const nodeId = wholeNumber(text, 1, U32_MAX)
  if (nodeId === undefined) throw servicesFailure(`ID must be a number from 1 to ${U32_MAX}, not '${text}'`)
  return nodeId
}

async function listCredentials({ settings, format }: AdminRequest): Promise<string> {
  const { credentials } = await withServer(settings, server =>
    server.call<{ credentials: (Credential & { source: string })[] }>('credential.list'),
  )
  if (format === 'json') return printableJson({ schema: 'corosync-services-credentials/1', credentials }, 2)
  const rows = credentials.map(({ name, role, source, prefix }) => [name, role, source, prefix])
  return table([['NAME', 'ROLE', 'SOURCE', 'PREFIX'], ...rows])
}

async function revokeCredential({ operands: [name], settings }: AdminRequest): Promise<string> {
  await withServer(settings, server => changeOn(server, 'credential.revoke', { name }))
  return `revoked '${name}'; its locks and jobs are released when their lease ends`
}

async function addCredential(request: AdminRequest): Promise<string> {
  const { operands, options, settings, terminal } = request
  const [name, path] = operands as [string, string]
  // This is usually an unset variable, which would grant all names.
  if (options.get('prefix') === '') throw servicesFailure('--prefix must not be empty; omit it to allow all names')
  if (path === '-') throw servicesFailure('credential add needs a regular file, and cannot use standard output')
  const rights = { name, role: options.get('role') ?? 'write', prefix: options.get('prefix') }
  const contact = await contactOf(request)
  let nodes: readonly MemberStatus[] = []
  const add = async (server: CallClient): Promise<Credential> => {
    // A daemon has no such list, and an administrator with a prefix may not read it.
    if (!options.has('hosts')) nodes = await nodesOf(server).catch(() => [])
    // The file is created first, because the token cannot be read again.
    const file = await open(path, 'wx', 0o600).catch(error => {
      throw servicesFailure(`cannot create ${path}: ${errorText(error)}`)
    })
    try {
      const added = await changeOn<Credential & { token: string }>(server, 'credential.add', rights)
      const text = `${JSON.stringify({ token: added.token, ...contact }, undefined, 2)}\n`
      await file
        .writeFile(text)
        .then(() => file.sync())
        .catch(error => {
          throw servicesFailure(`cannot write ${path}: ${errorText(error)}; revoke '${name}', and add it again`)
        })
      return added
    } catch (error) {
      await rm(path, { force: true })
      throw error
    } finally {
      await file.close()
    }
  }
  const { role, prefix } = await withServer(settings, add)
  if (contact.servers === undefined)
    terminal.err(`${SERVICES_PROGRAM}: warning: ${path} names no servers; see --hosts and --ca-file`)
  else
    for (const { nodeId, address } of omittedNodes(nodes, contact.servers))
      terminal.err(
        `${SERVICES_PROGRAM}: warning: ${path} may lack node ${nodeId} (${address}): add it to 'servers' there and in your own file`,
      )
  const scope = prefix === '' ? 'all names' : `names that start with '${escapeControls(prefix)}'`
  return `wrote ${path}: '${name}' has the role ${role} for ${scope}`
}

/** The list has the addresses of the ring, which need not be those for clients, so they cannot just be added. */
function omittedNodes(nodes: readonly MemberStatus[], servers: string | readonly string[]): readonly MemberStatus[] {
  const hosts = `${servers}`.split(',').map(text => text.trim().replace(/^\w+:\/\/|:\d+$|[[\]]/g, ''))
  const omitted = nodes.filter(({ address }) => !hosts.includes(address))
  const usesOtherNames = omitted.length === nodes.length && hosts.length >= nodes.length
  return usesOtherNames ? [] : omitted
}

/** By default, a new credential file has the servers and certificates of the administrator's own. */
async function contactOf({ options, settings, target }: AdminRequest): Promise<Pick<ClientOptions, 'servers' | 'ca'>> {
  const ownFile = target?.credentialFile ?? process.env.COROSYNC_CREDENTIAL_FILE
  const own = ownFile ? await readCredentialFile(ownFile) : {}
  const hosts = options
    .get('hosts')
    ?.split(',')
    .map(host => parseServerAddress(host.trim()).text)
  const used = settings.servers.filter(({ kind }) => kind !== 'socket').map(({ text }) => text)
  const servers = [hosts, own.servers, used].find(list => list?.length)
  const caFile = options.get('ca-file')
  if (caFile === undefined) return { servers, ca: settings.ca }
  try {
    // The file may also have a private key.
    return { servers, ca: parseCertificates(textFileText(await readFile(caFile))).join('') }
  } catch (error) {
    throw servicesFailure(`cannot use --ca-file ${caFile}: ${(error as Error).message}`)
  }
}
