// `npm run campaign fuzz-c-client`: random handshakes, responses and events for the C libraries, under ASan and UBSan.

import { randomInt } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CLibraries, SANITIZERS } from '../saforum/c-programs.js'
import { compileTest, runMock } from './programs.js'

const [SESSIONS = '100000', SEED = `${randomInt(2 ** 31)}`] = process.argv.slice(2)
const folder = mkdtempSync(join(tmpdir(), 'corosync-c-'))
try {
  console.log(`${SESSIONS} sessions, seed ${SEED}`)
  const mock = await compileTest(await new CLibraries(folder, SANITIZERS).install('ipc'), 'mock')
  console.log(`no error; ${Number(await runMock(mock, 'fuzz', { SESSIONS, SEED }))} callback arguments were checked`)
} finally {
  rmSync(folder, { recursive: true })
}
