// `npm run campaign properties`: runs the randomised tests with fresh seeds, until one fails.
import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { findTests, usesSeed } from './test-files.mjs'

const root = fileURLToPath(new URL('../', import.meta.url))
const [rounds = '20', name, extra] = process.argv.slice(2)

function refuse(reason) {
  console.error(`properties: ${reason}`)
  process.exit(2)
}

if (!/^[1-9]\d*$/.test(rounds)) refuse(`ROUNDS must be a positive integer, not '${rounds}'`)
if (extra !== undefined) refuse(`unexpected argument '${extra}'`)
const names = name === undefined ? ['fast', 'slow'] : [name]
const tests = names.flatMap(each => findTests(root, each)).filter(test => usesSeed(root, test))
if (tests.length === 0) refuse(`no randomised test matches '${name}'`)

for (let round = 1; round <= Number(rounds); round++) {
  const seed = randomInt(1e9)
  const { status, stdout, stderr } = spawnSync(process.execPath, ['scripts/test.mjs', ...tests], {
    cwd: root,
    env: { ...process.env, TEST_SEED: `${seed}` },
    encoding: 'utf8',
    maxBuffer: Number.POSITIVE_INFINITY,
  })
  if (status !== 0) {
    console.error(`${stdout}${stderr}\nseed ${seed} failed; repeat it with: TEST_SEED=${seed} npm run t -- FILE`)
    process.exitCode = 1
    break
  }
  console.log(`round ${round} of ${rounds}: seed ${seed} passed`)
}
