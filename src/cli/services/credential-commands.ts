// The commands `credential ...` of corosync-services. In: parsed arguments. Out: calls on one server, their results,
// and a new or changed credential file.

import { closeSync, fsyncSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { readLimitedFile } from '../../base/sys/limited-file.js'
import { markUnfinished } from '../../base/sys/unfinished-files.js'
import { tableLines } from '../../base/table.js'
import { decodeText } from '../../base/wire/decode-text.js'
import { parseServerAddress } from '../../client/addresses.js'
import { type ClientOptions, readCredentialFile } from '../../client/settings.js'
import type { CallClient } from '../../connection/call-protocol/client.js'
import type { Credential } from '../../connection/call-protocol/session.js'
import { parseCertificates } from '../../connection/core/validation/pem.js'
import { errorText } from '../../engine/config/errors.js'
import type { MemberStatus } from '../../node/cluster/cluster-membership.js'
import { withoutPartialFiles } from '../interruption.js'
import { replaceFile } from '../replace-file.js'
import { type AdminCommands, type AdminOutput, type AdminRequest, adminOutput } from './admin-command.js'
import { changeOn, withServer } from './admin-connection.js'
import { listingOf } from './node-changes.js'
import { CREDENTIAL_OPTIONS, type OptionValues, SERVICES_PROGRAM, servicesFailure, UPDATE_OPTIONS } from './options.js'
import type { ShellArguments } from './shell-arguments.js'

const ROLE = 'It needs the role admin, and is limited to the prefix of your own credential.'

export const CREDENTIAL_COMMANDS: AdminCommands = {
  'credential list': { help: `Lists the valid credentials, and who added each.\n${ROLE}`, run: listCredentials },
  'credential add': {
    operands: ['NAME', 'FILE'],
    withArgument: ['role', 'prefix', 'hosts', 'ca-file'],
    help: `Creates a credential, and writes it to a new file.\n${ROLE}\n\n${CREDENTIAL_OPTIONS}`,
    run: addCredential,
  },
  'credential revoke': {
    operands: ['NAME'],
    help: `Revokes a credential on all nodes. Those that it has added stay valid.\n${ROLE}`,
    run: revokeCredential,
  },
  'credential update': {
    operands: ['FILE ...'],
    withArgument: ['hosts', 'ca-file'],
    isLocal: true,
    help: `Changes the servers or the CA in credential files, and keeps their tokens. It needs no server.\n\n${UPDATE_OPTIONS}`,
    run: updateCredentialFiles,
  },
}

async function listCredentials({ settings }: AdminRequest): Promise<AdminOutput> {
  const { credentials } = await withServer(settings, server =>
    server.call<{ credentials: (Credential & { source: string; addedBy?: string })[] }>('credential.list'),
  )
  const rows = credentials.map(({ name, role, source, prefix }) => [name, role, source, prefix])
  // A further column would pass for the prefix, which may be empty, and which scripts read up to the end of the line.
  const authors = credentials
    .filter(({ source }) => source !== 'file')
    .map(({ name, addedBy = '(unknown)' }) => `# ${name} was added by ${addedBy}`)
  const lines = [...tableLines([['NAME', 'ROLE', 'SOURCE', 'PREFIX'], ...rows]), ...authors]
  return adminOutput('credentials', { credentials }, lines)
}

async function revokeCredential({ operands: [name], settings }: AdminRequest): Promise<AdminOutput> {
  await withServer(settings, server => changeOn(server, 'credential.revoke', { name }))
  const line = `revoked '${name}'; its locks and jobs are released when their lease ends`
  return adminOutput('credential-revoke', { name }, [line])
}

async function addCredential(request: AdminRequest): Promise<AdminOutput> {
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
    if (!options.has('hosts')) nodes = (await listingOf(server).catch(() => undefined))?.nodes ?? []
    // The file is created first, because the token cannot be read again.
    const fd = createPrivateFile(path)
    const unmark = markUnfinished(path)
    try {
      const added = await changeOn<Credential & { token: string }>(server, 'credential.add', rights)
      try {
        writeFileSync(fd, `${JSON.stringify({ token: added.token, ...contact }, undefined, 2)}\n`)
        fsyncSync(fd)
      } catch (error) {
        throw servicesFailure(`cannot write ${path}: ${errorText(error)}; revoke '${name}', and add it again`)
      }
      return added
    } catch (error) {
      rmSync(path, { force: true })
      throw error
    } finally {
      unmark()
      closeSync(fd)
    }
  }
  const { role, prefix } = await withServer(settings, server => withoutPartialFiles(() => add(server)))
  if (contact.servers === undefined)
    terminal.err(`${SERVICES_PROGRAM}: warning: ${path} names no servers; see --hosts and --ca-file`)
  else
    for (const { nodeId, address } of omittedNodes(nodes, contact.servers))
      terminal.err(
        `${SERVICES_PROGRAM}: warning: ${path} may lack node ${nodeId} (${address}): add it to 'servers' there and in your own file`,
      )
  const scope = prefix === '' ? 'all names' : `names that start with '${prefix}'`
  const line = `wrote ${path}: '${name}' has the role ${role} for ${scope}`
  return adminOutput('credential-add', { name, role, prefix, file: path }, [line])
}

function createPrivateFile(path: string): number {
  try {
    return openSync(path, 'wx', 0o600)
  } catch (error) {
    throw servicesFailure(`cannot create ${path}: ${errorText(error)}`)
  }
}

/** The list has the addresses of the ring, which need not be those for clients, so they cannot just be added. */
function omittedNodes(nodes: readonly MemberStatus[], servers: string | readonly string[]): readonly MemberStatus[] {
  const hosts = `${servers}`.split(',').map(text => text.trim().replace(/^\w+:\/\/|:\d+$|[[\]]/g, ''))
  const omitted = nodes.filter(({ address }) => !hosts.includes(address))
  const usesOtherNames = omitted.length === nodes.length && hosts.length >= nodes.length
  return usesOtherNames ? [] : omitted
}

/** By default, a new credential file has the servers and certificates of the administrator's own. */
async function contactOf({
  options,
  settings,
  target,
}: AdminRequest): Promise<Pick<ClientOptions, 'servers' | 'ca' | 'learnServers'>> {
  const ownFile = target?.credentialFile ?? process.env.COROSYNC_CREDENTIAL_FILE
  const own = ownFile ? await readCredentialFile(ownFile) : {}
  const used = settings.servers.filter(({ kind }) => kind !== 'socket').map(({ text }) => text)
  const servers = [hostsOption(options), own.servers, used].find(list => list?.length)
  return { servers, ca: (await caOption(options)) ?? settings.ca, learnServers: own.learnServers }
}

/** Each file is replaced in one step, because running clients read it again. None is changed unless all are valid. */
async function updateCredentialFiles({ operands: paths, options }: ShellArguments): Promise<AdminOutput> {
  const [servers, ca] = [hostsOption(options), await caOption(options)]
  if (servers === undefined && ca === undefined) throw servicesFailure('credential update needs --hosts or --ca-file')
  const files = await Promise.all(paths.map(readCredentialFile))
  const changes = { ...(servers && { servers }), ...(ca && { ca }) }
  for (const [index, path] of paths.entries()) {
    try {
      replaceFile(path, `${JSON.stringify({ ...files[index], ...changes }, undefined, 2)}\n`)
    } catch (error) {
      const done = index === 0 ? '' : `; only ${paths.slice(0, index).join(', ')} has been updated`
      throw servicesFailure(`cannot write ${path}: ${errorText(error)}${done}`)
    }
  }
  const fields = Object.keys(changes)
  const lines = paths.map(path => `updated ${fields.join(' and ')} in ${path}`)
  return adminOutput('credential-update', { file: paths[0], files: paths, fields }, lines)
}

function hostsOption(options: OptionValues): readonly string[] | undefined {
  return options
    .get('hosts')
    ?.split(',')
    .map(host => parseServerAddress(host.trim()).text)
}

async function caOption(options: OptionValues): Promise<string | undefined> {
  const caFile = options.get('ca-file')
  if (caFile === undefined) return undefined
  try {
    // The file may also have a private key.
    return parseCertificates(decodeText(await readLimitedFile(caFile), { fatal: false })).join('')
  } catch (error) {
    throw servicesFailure(`cannot use --ca-file ${caFile}: ${(error as Error).message}`)
  }
}
