// openais-instantiate, with real child processes.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { openaisInstantiate } from '../../../src/cli/instantiate.js'
import { runTool } from '../../support/tools/run-tool.js'

describe('openais-instantiate', () => {
  it('exits, and leaves the launched program running with its arguments and environment', async () => {
    const path = fileURLToPath(new URL('../../../../bin/openais-instantiate', import.meta.url))
    // The standard error is a socket, which Node.js keeps open after the exit, unlike the standard input.
    const script = 'read -r word <&2; echo "$word $0 $NAME" >&2'
    const child = spawn(path, ['/bin/sh', '-c', script, '-h'], { env: { ...process.env, NAME: 'a' } })
    const answer = once(child.stderr, 'data')
    assert.deepEqual(await once(child, 'exit'), [0, null])
    ;(child.stderr as unknown as NodeJS.WritableStream).write('alive\n')
    assert.equal(String(await answer), 'alive -h a\n')
  })

  for (const [args, status, message, when] of [
    [['/bin/sh', '-c', 'exit 0'], '0', /^$/, 'the launched program succeeds'],
    [['/bin/sh', '-c', 'exit 7'], '7', /sh exited with status 7/, 'the launched program exits with 7'],
    [['/bin/sh', '-c', 'kill -9 $$'], '137', /killed by SIGKILL/, 'the launched program is killed by SIGKILL'],
    [['sh'], '2', /cannot start sh: No such file/, 'the program is given without a path'],
    [['/'], '13', /Permission denied/, 'the program to launch is a directory'],
    [['/dev/null/x'], '20', /Not a directory/, 'the path of the program leads through a file'],
    [[], '1', /^usage/, 'no program is given'],
  ] as const) {
    it(`exits with status ${status} if ${when}`, async () => {
      const { exit, stderr } = await runTool(
        (given, terminal) => openaisInstantiate(given, terminal, 600_000),
        [...args],
      )
      assert.equal(exit, status)
      assert.match(stderr, message)
    })
  }
})
