// Checks a configuration against what the portable engine can do. In: a node's setup. Out: an error for a ring that it
// cannot join, and warnings for settings that have no effect on this node, but may be meant for the others.

import { TransportError } from '../net/driver.js'
import type { KnetTransportConfig, PlainTransportConfig, TransportConfig } from '../net/transport.js'
import type { ExecutiveSetup } from './setup.js'

const NATIVE = 'needs the native engine (Linux, with the binding to the C library)'

/** Returns the transport if the portable engine supports it. Otherwise throws TransportError with the reason. */
export function portableTransport(transport: TransportConfig): PlainTransportConfig | KnetTransportConfig {
  const only = 'an embedded node on the portable engine has only the transports knet and udpu of corosync 3'
  if (transport.transport === 'rings') throw new TransportError(`${only}; a ring of ${transport.wire} ${NATIVE}`)
  if (transport.transport === 'udp') throw new TransportError(`${only}; udp ${NATIVE}`)
  if (transport.transport === 'knet' && transport.compression !== undefined) {
    const setting = `totem.knet_compression_model: ${transport.compression.model}`
    throw new TransportError(`the portable engine does not compress; ${setting} ${NATIVE}`)
  }
  return transport
}

export function portableWarnings({ transport, totem }: ExecutiveSetup): string[] {
  const isOpenSsl = transport.transport === 'knet' && transport.crypto?.model === 'openssl'
  return [
    ...noEffect(isOpenSsl, 'crypto_model: openssl', "encrypts with node:crypto, outside this host's OpenSSL policy"),
    ...portableSocketWarnings(totem, transport.transport !== 'rings' && transport.typeOfService !== 0),
  ]
}

/** The warnings about what node:dgram lacks, which apply to the daemon too. */
export function portableSocketWarnings(totem: ExecutiveSetup['totem'], hasDscp: boolean): string[] {
  return [
    ...noEffect(
      totem.removesDeadDaemons,
      'remove_dead_daemons: yes',
      'gets no ICMP errors, and relies on death notices',
    ),
    ...noEffect(totem.removesSilentHosts, 'remove_silent_hosts: yes', 'cannot ping hosts, and relies on the timeouts'),
    ...noEffect(hasDscp, 'ip_dscp', 'does not mark its packets'),
  ]
}

function noEffect(isSet: boolean, setting: string, effect: string): string[] {
  return isSet ? [`totem.${setting} has no effect on this node: the portable engine ${effect}.`] : []
}
