// Checks a configuration against what the portable engine can do. In: a node's setup. Out: an error for a ring that it
// cannot join, and warnings for settings that have no effect on this node, but may be meant for the others.

import type { ExecutiveSetup } from '../../runtime/executive/setup.js'
import { TransportError } from '../../runtime/net/driver.js'
import type { KnetTransportConfig, PlainTransportConfig, TransportConfig } from '../../runtime/net/transport.js'

const NATIVE = 'needs the native engine (Linux, with the binding to the C library)'

/** Returns the transport if the portable engine supports it. Otherwise throws TransportError with the reason. */
export function portableTransport(transport: TransportConfig): PlainTransportConfig | KnetTransportConfig {
  const only = 'the portable engine has only the transports knet and udpu of corosync 3'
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
  const settings: readonly (readonly [isSet: boolean, setting: string, effect: string])[] = [
    [isOpenSsl, 'crypto_model: openssl', "encrypts with node:crypto, outside this host's OpenSSL policy"],
    [totem.removesDeadDaemons, 'remove_dead_daemons: yes', 'gets no ICMP errors, and relies on death notices'],
    [totem.removesSilentHosts, 'remove_silent_hosts: yes', 'cannot ping hosts, and relies on the timeouts'],
    [transport.transport !== 'rings' && transport.typeOfService !== 0, 'ip_dscp', 'does not mark its packets'],
  ]
  return settings.flatMap(([isSet, setting, effect]) =>
    isSet ? [`totem.${setting} has no effect on this node: the portable engine ${effect}.`] : [],
  )
}
