// Sets the POSIX access control list of a file, in the layout of the extended attribute that holds it (acl(5)).

import { checkResult, native } from './native.js'

const VERSION = 2
const Tag = { OWNER: 1, USER: 2, OWN_GROUP: 4, GROUP: 8, MASK: 16, OTHER: 32 } as const
const READ_WRITE = 6

export interface UsersAndGroups {
  readonly uids: ReadonlySet<number>
  readonly gids: ReadonlySet<number>
}

/** Replaces all permissions in one step: `mode`, plus reading and writing for these ids. Throws SysError. */
export function setAccessList(path: string, mode: number, { uids, gids }: UsersAndGroups): void {
  // Each entry is a u16 tag, u16 permissions and a u32 id.
  const entry = (tag: number, permissions: number, id = 0): number[] => [tag | ((permissions & 7) << 16), id]
  const named = (tag: number, ids: ReadonlySet<number>): number[] =>
    [...ids].sort((a, b) => a - b).flatMap(id => entry(tag, READ_WRITE, id))
  const { buffer, byteLength } = Uint32Array.from([
    VERSION,
    ...entry(Tag.OWNER, mode >> 6),
    ...named(Tag.USER, uids),
    ...entry(Tag.OWN_GROUP, mode >> 3),
    ...named(Tag.GROUP, gids),
    ...(uids.size + gids.size === 0 ? [] : entry(Tag.MASK, READ_WRITE)),
    ...entry(Tag.OTHER, mode),
  ])
  checkResult(native().setxattr(path, 'system.posix_acl_access', new Uint8Array(buffer), byteLength, 0), 'setxattr')
}
