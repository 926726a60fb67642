// The transport of a running node, by two keys of its map: `totem.transport`, which need not be there, and
// `runtime.totem.wire`, which only nodes of the generations 1.4 and 2.4 have.

export function transportInForce(given: string | undefined, wire: string | undefined): string {
  return given ?? (wire === undefined ? 'knet' : 'udp')
}
