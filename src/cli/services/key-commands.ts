// The commands `key ...` of corosync-services. In: parsed arguments. Out: calls on one server, and their results.

import type { CallClient } from '../../connection/call-protocol/client.js'
import { completeResult } from '../../coordination/calls/protocol.js'
import { type AdminCommands, type AdminOutput, type AdminRequest, adminOutput } from './admin-command.js'
import { changeOn, withServer } from './admin-connection.js'
import { servicesFailure } from './options.js'
import { tabSeparated } from './shell-values.js'

const PAGE_ENTRIES = 1000

type KeyPage = { readonly entries: readonly { readonly key: string }[]; readonly next?: string }

export const KEY_COMMANDS: AdminCommands = {
  'key list': {
    operands: ['MAP', '[PREFIX]'],
    help: `Lists the keys of a map in order: all, or those that start with PREFIX. It needs the role read.
Backslashes and control characters are escaped; Bash's printf %b reverses that.`,
    run: listKeys,
  },
  'key count': {
    operands: ['MAP', '[PREFIX]'],
    help: 'Prints the number of keys in a map: all, or those that start with PREFIX. It needs the role read.',
    run: countKeys,
  },
  'key clear': {
    operands: ['MAP', '[PREFIX]'],
    flags: ['all'],
    help: `Deletes the keys that start with PREFIX, in one atomic write. It needs the role write.

  --all                 instead of PREFIX: delete all keys of the map`,
    run: clearKeys,
  },
}

async function countKeys({ operands: [map, prefix], settings }: AdminRequest): Promise<AdminOutput> {
  const { count } = await withServer(settings, server => server.call<{ count: number }>('map.size', { map, prefix }))
  return adminOutput('key-count', { map, prefix, count }, [`${count}`])
}

async function clearKeys({ operands: [map, prefix], options, settings }: AdminRequest): Promise<AdminOutput> {
  // An unset variable gives an empty prefix or none, which must not delete everything.
  if (options.has('all') ? prefix !== undefined : !prefix)
    throw servicesFailure('after MAP, give either a PREFIX that is not empty, or --all')
  const call = prefix === undefined ? 'map.clear' : 'map.clearPrefix'
  await withServer(settings, server => changeOn(server, call, { map, prefix }))
  return adminOutput('key-clear', { map, prefix }, [])
}

async function listKeys({ operands: [map, prefix], settings }: AdminRequest): Promise<AdminOutput> {
  const keys = await withServer(settings, server => keysOf(server, map!, prefix))
  const lines = keys.map(key => tabSeparated([key]))
  return adminOutput('keys', { map, keys }, lines)
}

async function keysOf(server: CallClient, map: string, prefix: string | undefined): Promise<readonly string[]> {
  // The values of a whole page may not fit the memory, so they are dropped from each part.
  const call = async (name: string, args: object): Promise<KeyPage> => {
    const part = await server.call<KeyPage>(name, args)
    return { ...part, entries: part.entries.map(({ key }) => ({ key })) }
  }
  const keys: string[] = []
  let after: string | undefined
  do {
    const page = await completeResult({ call }, await call('map.page', { map, prefix, after, limit: PAGE_ENTRIES }))
    keys.push(...page.entries.map(({ key }) => key))
    after = page.next
  } while (after !== undefined)
  return keys
}
