// Returns the configuration map keys that can authorize a non-root client. Access is granted if any of them has the u8
// value 1.

export function uidgidKeysOf(uid: number, gid: number): readonly string[] {
  return [`uidgid.uid.${uid}`, `uidgid.config.uid.${uid}`, `uidgid.gid.${gid}`, `uidgid.config.gid.${gid}`]
}
