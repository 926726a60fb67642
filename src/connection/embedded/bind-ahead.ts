// Binds the addresses of an embedded node on the portable engine, before its transport opens them. In: the transport's
// settings. Out: sockets in the binder, or the reason why the node cannot start.

import { parseIp } from '../../engine/config/ip.js'
import { hostAddresses } from '../../runtime/net/host-addresses.js'
import { selectAddress } from '../../runtime/net/link-state.js'
import type { SocketBinder } from '../../runtime/net/portable/binder.js'
import { zonedText } from '../../runtime/net/portable/dgram.js'
import type { KnetTransportConfig, PlainTransportConfig } from '../../runtime/net/transport.js'

type Config = PlainTransportConfig | KnetTransportConfig

/** Resolves to the problem of the first link, if no link has a socket. */
export async function bindAhead(config: Config, binder: SocketBinder): Promise<string | undefined> {
  const isExact = config.transport === 'knet' || config.bindExact
  const bind = async ([text, port]: readonly [string, number]): Promise<string | undefined> => {
    const wanted = parseIp(text)
    if (wanted === undefined) return `'${text}' is not a numeric address`
    const at = selectAddress(hostAddresses(), wanted, isExact, undefined)
    if (at === undefined) return `no active network interface has the address ${wanted.text}`
    const address = zonedText(at.address, at.index)
    const error = await binder.prepare({ family: at.family, address, port })
    return error && `cannot open ${address} port ${port} (${config.transport}): ${error.message}`
  }
  const problems = await Promise.all(ownEnds(config).map(bind))
  return problems.includes(undefined) ? undefined : problems[0]
}

/** The addresses and ports of this node, each once: links may share a socket. */
function ownEnds(config: Config): (readonly [string, number])[] {
  if (config.transport !== 'knet') return [[config.bindAddress, config.port]]
  const { members, nodeId, settings, ports } = config
  const own = members.find(member => member.nodeId === nodeId)?.addresses ?? []
  const ends = own.flatMap((address, link) =>
    address === '' || settings.links[link] === undefined ? [] : [[address, ports[link]!] as const],
  )
  return [...new Map(ends.map(end => [end.join(), end])).values()]
}
