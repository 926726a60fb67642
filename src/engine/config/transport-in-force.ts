// Determines a running node's transport from two cmap keys: `totem.transport`, which may be unset, and
// `runtime.totem.wire`, which exists only with the 1.4 and 2.4 protocols.

export function transportInForce(given: string | undefined, wire: string | undefined): string {
  return given ?? (wire === undefined ? 'knet' : 'udp')
}
