// Names in AMF A.01.01, whose programs use plain names such as `web` instead of distinguished names. In: the
// distinguished names of the model. Out: each form from the other.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import { nameInDn } from '../../failover/manager/explanations/overview.js'

export type NameClass = 'safComp' | 'safCsi'

export class PlainNames {
  readonly #dns: readonly string[]

  constructor(dns: readonly string[] = []) {
    this.#dns = dns
  }

  /** Returns an unknown name unchanged. Throws INVALID_PARAM for an ambiguous one. */
  dnOf(nameClass: NameClass, name: string): string {
    const [dn = name, other] = this.#startingWith(`${nameClass}=${name},`)
    if (other === undefined) return dn
    throw new ClusterError(CsError.INVALID_PARAM, `the name '${name}' is ambiguous: it matches '${dn}' and '${other}'`)
  }

  /** Returns the distinguished name unchanged unless the plain one is unique. */
  plainOf(dn: string): string {
    return this.#startingWith(dn.slice(0, dn.indexOf(',') + 1)).length === 1 ? nameInDn(dn) : dn
  }

  #startingWith(prefix: string): readonly string[] {
    return this.#dns.filter(dn => dn.startsWith(prefix))
  }
}
