// Issues the certificates of `corosync-services init`. In: keys and host names. Out: PEM text. node:crypto makes keys
// and signatures (ECDSA with P-256, for cheap handshakes), and @peculiar/asn1-x509 encodes the structures of RFC 5280.

import { createHash, createPublicKey, generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { AsnConvert, OctetString } from '@peculiar/asn1-schema'
import * as x509 from '@peculiar/asn1-x509'
import { parseIp } from '../../engine/config/ip.js'

const DAY_MS = 86_400_000
const AUTHORITY_DAYS = 7305
/** The longest validity that Apple's systems accept, including the day in the past. */
const SERVER_DAYS = 824
const COMMON_NAME = '2.5.4.3'
const ECDSA_WITH_SHA256 = new x509.AlgorithmIdentifier({ algorithm: '1.2.840.10045.4.3.2' })

export interface CertifiedKey {
  readonly key: string
  readonly certificate: string
}

interface Party {
  readonly name: x509.Name
  readonly key: string
}

export function createCertificateKey(): string {
  return generateKeyPairSync('ec', { namedCurve: 'P-256' })
    .privateKey.export({ type: 'pkcs8', format: 'pem' })
    .toString()
}

export function createAuthority(): CertifiedKey {
  // A client that trusts two clusters finds the issuer by its name.
  const self = { name: nameOf(`corosync-ts CA ${randomBytes(4).toString('hex')}`), key: createCertificateKey() }
  const certificate = issue(self, self, Date.now() + AUTHORITY_DAYS * DAY_MS, [
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true, pathLenConstraint: 0 }), true),
    extension(
      x509.id_ce_keyUsage,
      new x509.KeyUsage(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign),
      true,
    ),
  ])
  return { key: self.key, certificate }
}

export function certifyServer(
  authority: CertifiedKey,
  key: string,
  hosts: readonly string[],
  days = SERVER_DAYS,
): string {
  // The library misreads an IPv6 address with a dotted tail, so it gets the canonical form.
  const canonical = new Set(hosts.map(host => parseIp(host)?.text ?? host))
  const names = [...canonical].map(
    host => new x509.GeneralName(isIP(host) === 0 ? { dNSName: host } : { iPAddress: host }),
  )
  const issuer = { name: contentOf(authority.certificate).subject, key: authority.key }
  // No client accepts it for longer than its authority, and the nodes warn only of the date that it carries.
  const endsAt = Math.min(Date.now() + days * DAY_MS, expiryOf(authority.certificate))
  return issue({ name: nameOf('corosync-ts server'), key }, issuer, endsAt, [
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints(), true),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.digitalSignature), true),
    extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage([x509.id_kp_serverAuth])),
    extension(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(names)),
  ])
}

/** In milliseconds since 1970. */
export function expiryOf(certificate: string): number {
  return Date.parse(new X509Certificate(certificate).validTo)
}

export function certifiedHosts(certificate: string): readonly string[] {
  const found = contentOf(certificate).extensions?.find(({ extnID }) => extnID === x509.id_ce_subjectAltName)
  const names = found === undefined ? [] : [...AsnConvert.parse(found.extnValue, x509.SubjectAlternativeName)]
  return names.flatMap(({ dNSName, iPAddress }) => dNSName ?? iPAddress ?? [])
}

function issue(subject: Party, issuer: Party, endsAt: number, extensions: readonly x509.Extension[]): string {
  const dateOf = (ms: number): Date => new Date(Math.floor(ms / 1000) * 1000)
  const keyIdentifier = new x509.KeyIdentifier(keyIdOf(issuer))
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    // The first byte makes it positive.
    serialNumber: Uint8Array.of(1, ...randomBytes(16)).buffer,
    signature: ECDSA_WITH_SHA256,
    issuer: issuer.name,
    // It starts in the past, because the clock of a client may be behind.
    validity: new x509.Validity({ notBefore: dateOf(Date.now() - DAY_MS), notAfter: dateOf(endsAt) }),
    subject: subject.name,
    subjectPublicKeyInfo: AsnConvert.parse(publicKeyOf(subject), x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions([
      ...extensions,
      extension(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(keyIdOf(subject))),
      extension(x509.id_ce_authorityKeyIdentifier, new x509.AuthorityKeyIdentifier({ keyIdentifier })),
    ]),
  })
  const signatureValue = new Uint8Array(sign('sha256', encode(tbsCertificate), issuer.key)).buffer
  const certificate = new x509.Certificate({ tbsCertificate, signatureAlgorithm: ECDSA_WITH_SHA256, signatureValue })
  return new X509Certificate(encode(certificate)).toString()
}

function encode(value: object): Uint8Array {
  return new Uint8Array(AsnConvert.serialize(value))
}

function extension(extnID: string, value: object, critical = false): x509.Extension {
  return new x509.Extension({ extnID, critical, extnValue: new OctetString(encode(value)) })
}

function nameOf(utf8String: string): x509.Name {
  const attribute = new x509.AttributeTypeAndValue({
    type: COMMON_NAME,
    value: new x509.AttributeValue({ utf8String }),
  })
  return new x509.Name([new x509.RelativeDistinguishedName([attribute])])
}

function publicKeyOf({ key }: Party): Uint8Array {
  return new Uint8Array(createPublicKey(key).export({ type: 'spki', format: 'der' }))
}

function keyIdOf(party: Party): Uint8Array {
  return new Uint8Array(createHash('sha256').update(publicKeyOf(party)).digest().subarray(0, 20))
}

function contentOf(certificate: string): x509.TBSCertificate {
  return AsnConvert.parse(new X509Certificate(certificate).raw, x509.Certificate).tbsCertificate
}
