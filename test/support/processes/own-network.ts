// Runs a test in a network namespace that has only loopback. It is for tests that need an address to be absent, which
// no test may assume of the host. The test's file runs again in that namespace, with only this test selected.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { unless } from '../requirements.js'

const SETUP = 'ip link set lo up; exec "$@"'

/** Like `it`. `fileUrl` is the caller's `import.meta.url`. */
export function itInOwnNetwork(fileUrl: string, title: string, body: (t: TestContext) => Promise<void>): void {
  if (process.env.TEST_IN_OWN_NETWORK === title) {
    it(title, body)
    return
  }
  it(title, { skip: unless('namespaces', 'ip') }, async () => {
    const pattern = `^${title.replace(/[^\w ]/g, '\\$&')}$`
    const test = [process.execPath, '--test-reporter=tap', `--test-name-pattern=${pattern}`, fileURLToPath(fileUrl)]
    // With NODE_TEST_CONTEXT, the child would report in the binary format of the runner.
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, TEST_IN_OWN_NETWORK: title }
    const [error, output] = await new Promise<[Error | null, string]>(resolve =>
      execFile('unshare', ['--net', 'sh', '-ec', SETUP, 'sh', ...test], { env }, (error, stdout, stderr) =>
        resolve([error, stdout + stderr]),
      ),
    )
    assert.ok(error === null && /^# pass 1$/m.test(output), output)
  })
}
