// Nodes that are killed, frozen or isolated, each a separate process on the loopback interface. Their components stop
// before other nodes take over.

import assert from 'node:assert/strict'
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Child } from '../../../support/processes/child.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'

const NODE = fileURLToPath(new URL('../../../support/availability/availability-process.js', import.meta.url))
const FOLDER = mkdtempSync(join(tmpdir(), 'corosync-lost-'))
const PROGRAM = join(FOLDER, 'program')
const BOTH = join(FOLDER, 'both')

/**
 * The component reports an error if another instance still runs. A killed one does not count, even if it has not been
 * reaped yet.
 */
writeFileSync(
  PROGRAM,
  `#!/bin/sh
for file in ${FOLDER}/pid-*; do
  [ -e "$file" ] || continue
  status=$(cat /proc/$(cat "$file")/status 2>/dev/null) || continue
  echo "$status" | grep -Eq '^State:\\s+[ZX]|^SigPnd:.*[13579bdf]..$' || echo "$UNIT while $file" >> ${BOTH}
done
echo $$ > ${FOLDER}/pid-$UNIT
exec sleep 1000
`,
)
chmodSync(PROGRAM, 0o755)

const UNITS = [1, 2, 3]
const MODEL = `safAmfCluster = c {
fencing = none
${UNITS.map(id => `safAmfNode = n${id} {\n}`).join('\n')}
safApp = a {
safSg = g {
saAmfSGRedundancyModel = 2n
${UNITS.map(
  id => `safSu = u${id} {
saAmfSUHostedByNode = n${id}
safComp = c {
saAmfCompCategory = local
saAmfCompCapability = x_active_or_y_standby
saAmfCompInstantiateCmd = ${PROGRAM}
saAmfCompCsTypes {
t
}
saAmfCompCmdEnv {
UNIT=${id}
}
}
}`,
).join('\n')}
}
safSi = w {
safCsi = p {
saAmfCSTypeName = t
}
}
}
}`

function runs(pid: number): boolean {
  try {
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'latin1'))
  } catch {
    return false
  }
}

/** Units whose program runs. */
function running(): readonly number[] {
  const files = readdirSync(FOLDER).filter(name => name.startsWith('pid-'))
  return files.flatMap(name => {
    const pid = Number(readFileSync(join(FOLDER, name), 'latin1'))
    return pid > 0 && runs(pid) ? [Number(name.slice('pid-'.length))] : []
  })
}

async function until(isDone: (units: readonly number[]) => boolean): Promise<readonly number[]> {
  let units: readonly number[] = []
  await eventually(`${isDone}`, () => {
    units = running()
    assert.equal(existsSync(BOTH) ? readFileSync(BOTH, 'latin1') : '', '')
    return isDone(units)
  })
  return units
}

describe('a failover application whose nodes are killed, frozen or partitioned', { timeout: 240_000 }, () => {
  const nodes = new Map<number, Child>()

  after(async () => {
    await Promise.all([...nodes.values()].map(node => node.stop()))
    await until(units => units.length === 0)
    rmSync(FOLDER, { recursive: true })
  })

  it('runs on one node at a time', async () => {
    const port = await freePort()
    const members = UNITS.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
    for (const nodeId of UNITS) {
      const description = JSON.stringify({ nodeId, nodes: members, port, continueAfterMs: 1000 })
      nodes.set(nodeId, new Child(process.execPath, [NODE, description, MODEL]))
    }
    // A stall can expire a lease and move the work, so each step looks up the active node again.
    const untilAgents = (ids: readonly number[]) => {
      const line = `agents ${ids.map(id => `n${id}`).join(' ')}\n`
      return eventually(line, () => ids.every(id => nodes.get(id)!.stdout.endsWith(line)))
    }
    await untilAgents(UNITS)
    const [first = 0] = await until(units => units.length === 1)

    // Freeze the whole process, including its agent.
    nodes.get(first)!.kill('SIGSTOP')
    await until(units => units.length === 1 && units[0] !== first)
    await untilAgents(UNITS.filter(id => id !== first))
    nodes.get(first)!.kill('SIGCONT')
    await untilAgents(UNITS)

    const [second = 0] = await until(units => units.length === 1)
    nodes.get(second)!.kill('SIGKILL')
    const [third = 0] = await until(units => units.length === 1 && units[0] !== second)

    // One node of three is left.
    nodes.get(UNITS.find(id => id !== second && id !== third)!)!.kill('SIGKILL')
    await until(units => units.length === 0)
  })
})
