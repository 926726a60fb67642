// The daemon on a host that restricts it: by an OpenSSL policy, or by forbidding generated code.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { knetDaemon, opensslPolicy, WAIT_MS } from '../../support/daemon/knet-daemon.js'
import { unless } from '../../support/requirements.js'

const OUTSIDE = /outside this host's OpenSSL policy/
/** No provider has this property, so no cipher and no digest is allowed. */
const NOTHING = opensslPolicy('openssl_conf', 'approved=yes')
const OPENSSL = { totem: 'crypto_model: openssl\ncrypto_cipher: aes128\ncrypto_hash: sha512' }
const NSS = { totem: 'crypto_cipher: aes128\ncrypto_hash: sha512' }

describe("the host's OpenSSL policy", { skip: unless('libcrypto') }, () => {
  it('prevents startup with crypto_model: openssl if it forbids a configured algorithm', async t => {
    const { launch, tool, file } = await knetDaemon(t, NOTHING)
    const daemon = launch(OPENSSL)
    assert.equal((await daemon.ended).code, 1)
    assert.equal((await tool('corosync', '-t', '-c', file)).code, 1)
    assert.match(daemon.stderr, /cannot encrypt packets as configured: .*OpenSSL policy.* not allow HMAC with sha512/)
  })

  it('prevents startup if it allows no random number generator for the salts', async t => {
    const site = await knetDaemon(t, opensslPolicy('openssl_conf', 'provider=default', 'provider=none'))
    const daemon = site.launch(OPENSSL)
    assert.equal((await daemon.ended).code, 1)
    assert.match(daemon.stderr, /does not allow any random generator/)
  })

  it('causes only a warning with another crypto_model, but blocks a reload to crypto_model: openssl', async t => {
    const { start, reload } = await knetDaemon(t, NOTHING)
    const daemon = await start(NSS)
    assert.match(daemon.stderr, /warning .*OpenSSL policy: it does not allow HMAC with sha512\. Set "crypto_model: op/)
    const { code, output } = await reload(OPENSSL)
    assert.match(output, /ERROR from reload: .*OpenSSL policy.* does not allow HMAC with sha512/)
    assert.equal(code, 1)
  })

  it('causes a warning when a reload enables encryption outside the FIPS module', async t => {
    const { start, reload } = await knetDaemon(t, opensslPolicy('openssl_conf', 'fips=yes'))
    const daemon = await start({})
    assert.doesNotMatch(daemon.stderr, OUTSIDE)
    assert.equal((await reload(NSS)).code, 0)
    await daemon.until(/OpenSSL policy: the host is in FIPS mode, but its FIPS module is not used/, WAIT_MS)
  })

  it('causes no warning if it allows the configured algorithms', async t => {
    const { start, reload } = await knetDaemon(t, opensslPolicy('openssl_conf', 'provider=default'))
    const daemon = await start(NSS)
    assert.equal((await reload(OPENSSL)).code, 0)
    await daemon.until(/crypto reconfigured on index 2: openssl\/aes128\/sha512/, WAIT_MS)
    assert.doesNotMatch(daemon.stderr, OUTSIDE)
  })
})

describe('a daemon under the Node.js option --jitless', { skip: unless('binding') }, () => {
  const JITLESS = { NODE_OPTIONS: '--jitless' }

  it('runs with encryption, and warns that it is slower', async t => {
    const { start, reload } = await knetDaemon(t, '', JITLESS)
    const daemon = await start(NSS)
    assert.match(daemon.stderr, /warning .*Node\.js runs with --jitless/)
    assert.doesNotMatch(daemon.stderr, /SIGBUS/)
    assert.equal((await reload(NSS)).code, 0)
  })

  it('serves clients on a host that forbids making memory executable', { skip: unless('linux 6.3') }, async t => {
    const deny = new URL('../../support/daemon/deny-write-execute.js', import.meta.url)
    const { start, reload } = await knetDaemon(t, '', { NODE_OPTIONS: `--jitless --import ${deny}` })
    const daemon = await start(NSS)
    assert.match(daemon.stderr, /warning .*MemoryDenyWriteExecute\), so it has no SIGBUS handler/)
    assert.equal((await reload(NSS)).code, 0)
  })

  it('refuses the secauth encryption of corosync 1.4, which needs WebAssembly', async t => {
    const { folder, file, tool } = await knetDaemon(t, '', JITLESS)
    const link = 'interface {\nringnumber: 0\nbindnetaddr: 127.0.0.1\nmember {\nmemberaddr: 127.0.0.1\n}\n}\n'
    writeFileSync(
      file,
      `totem {\nversion: 2\ntransport: udpu\nsecauth: on\nkeyfile: ${folder}/key\n${link}}\n` +
        `system {\nstate_dir: ${folder}\n}\nlogging {\nto_syslog: no\n}\n`,
    )
    const { code, output } = await tool('corosync', '-f', '-c', file, '-l', `${folder}/pid`)
    assert.match(output, /SOBER-128\) needs WebAssembly, which Node\.js does not have with --jitless/)
    assert.equal(code, 1)
  })
})
