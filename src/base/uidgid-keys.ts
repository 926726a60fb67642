// The keys of the configuration map that admit a client other than root: any of them, with the u8 value 1.

export function uidgidKeysOf(uid: number, gid: number): readonly string[] {
  return [`uidgid.uid.${uid}`, `uidgid.config.uid.${uid}`, `uidgid.gid.${gid}`, `uidgid.config.gid.${gid}`]
}
