// The secrets of a test cluster on loopback, as `corosync-services init` creates them. Pass `listen` to `startNode`,
// or to `ClientListener.start` for a node of a test cluster; `listenAddress` of the node then has the port.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createSecrets } from '../../../src/cli/services/init.js'

interface TestCredential {
  readonly file: string
  readonly token: string
}

export interface TestSecrets {
  readonly listen: { readonly address: string; readonly secretsDir: string }
  readonly ringKeyFile: string
  readonly ca: string
  readonly admin: TestCredential
  /** Its role is `write`. */
  readonly app: TestCredential
}

/** `folder` must be empty or absent. The certificate is valid for `hosts` and for 127.0.0.1. */
export function makeSecrets(folder: string, hosts: readonly string[] = []): TestSecrets {
  createSecrets(
    folder,
    hosts.map(host => ({ host, port: 5410 })),
  )
  const credential = (name: string): TestCredential => {
    const file = join(folder, name)
    return { file, token: JSON.parse(readFileSync(file, 'utf8')).token }
  }
  return {
    listen: { address: '127.0.0.1:0', secretsDir: join(folder, 'node') },
    ringKeyFile: join(folder, 'node', 'ring.key'),
    ca: readFileSync(join(folder, 'ca.crt'), 'utf8'),
    admin: credential('admin.json'),
    app: credential('app.json'),
  }
}
