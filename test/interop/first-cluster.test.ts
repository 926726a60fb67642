// Forms clusters with the commands of docs/how-to/install.md and clients.md, and runs the short samples of other guides
// on them. The hosts have no systemd, so a shell function stands in for `systemctl`.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { printed } from '../support/saforum/c-programs.js'
import { PageShell } from '../support/testbed/page-shell.js'
import { interopSkip, Testbed, until } from '../support/testbed/testbed.js'
import { codeBySection, inlineCode } from '../support/tools/page-code.js'
import { exampleOf } from '../support/tools/page-examples.js'

const INSTALL = 'how-to/install.md'
const OUTAGE = 'how-to/network-outage.md'
const EXAMPLE = new URL('../../../conf/corosync.conf.example.one-node', import.meta.url)
const WAIT_MS = 60_000
const STOP = 'corosync-cfgtool -H'
const SYSTEMCTL = `systemctl() {
  case "$*" in
    'enable corosync') ;;
    'restart corosync') corosync ;;
    *) return 1 ;;
  esac
}`

const sample = (guide: string, name: string) => exampleOf(`docs/how-to/${guide}.md`, name)

describe('the commands in the how-to guides', { skip: interopSkip(), timeout: 300_000 }, () => {
  let testbed: Testbed
  let shells: PageShell[]
  let first: PageShell
  let spare: PageShell
  const [init, start, use] = codeBySection('how-to/clients.md', 'sh').get('Three nodes')!
  const [loop] = codeBySection('how-to/deploy.md', 'sh').get('In a shell')!

  const onAll = (script: string) => Promise.all(shells.map(shell => shell.run(script)))
  const save = (text: string) => `cat > /etc/corosync/corosync.conf <<'END'\n${text}\nEND`

  function configuration(count: number, totem = ''): string {
    const nodes = testbed.hosts
      .slice(0, count)
      .map(host => `node {\nname: host${host.index}\nnodeid: ${host.index}\nring0_addr: ${host.address()}\n}`)
    return readFileSync(EXAMPLE, 'utf8')
      .replace(/cluster_name: .*/, `cluster_name: shop\n${totem}`)
      .replace(/node \{.*?\}/s, nodes.join('\n'))
  }

  async function shows(shell: PageShell, command: string, pattern: RegExp): Promise<void> {
    let output = ''
    const matches = async () => {
      output = await shell.run(`${command} 2>&1 || true`)
      return pattern.test(output) || undefined
    }
    await until(`${pattern} from ${command}`, WAIT_MS, matches, () => output)
  }

  before(async () => {
    testbed = await Testbed.create({ hosts: 4 })
    shells = await Promise.all(testbed.hosts.map(host => PageShell.create(host)))
    first = shells[0]!
    spare = shells.pop()!
  })
  after(() => testbed?.down())

  it('form an encrypted cluster of three daemons', async () => {
    await first.run(`${inlineCode(INSTALL, 'corosync-keygen')}\ncp /etc/corosync/authkey ..`)
    await onAll(`install -m 400 ../authkey ${inlineCode(INSTALL, '/etc/corosync/authkey')}\n${save(configuration(3))}`)
    await onAll([SYSTEMCTL, ...codeBySection(INSTALL, 'sh').get('Form a cluster')!].join('\n'))
    await shows(first, inlineCode(INSTALL, 'corosync-quorumtool'), /Nodes: +3\n.*Quorate: +Yes/s)
    assert.match(await first.run(inlineCode(INSTALL, 'corosync -t -v')), new RegExp(inlineCode(INSTALL, 'cipher')))
    assert.match(await first.run(sample('migrate', 'verify')), /Quorate: +Yes.*connected/s)
  })

  it('collect a diagnostic report, and reload the configuration', async () => {
    const report = sample('troubleshooting', 'report')
    assert.match(await first.run(`journalctl() { :; }\n${report}`), /Implementation: corosync-ts/)
    assert.match(await first.run(sample('operations', 'reload')), /Reloading/)
  })

  it('raise the token timeout for a network outage, and lower it again', async () => {
    await onAll(save(configuration(3, sample('network-outage', 'timers'))))
    await first.run(inlineCode(OUTAGE, 'corosync-cfgtool'))
    await Promise.all(shells.map(shell => shows(shell, inlineCode(OUTAGE, 'corosync-explain timers'), /token\D+60650/)))
    await onAll(save(configuration(3)))
    await first.run(inlineCode(OUTAGE, 'corosync-cfgtool'))
    await Promise.all(shells.map(shell => shows(shell, inlineCode(OUTAGE, 'corosync-explain timers'), /token\D+3650/)))
  })

  it('explain why a node is not a member', async () => {
    await shells[2]!.run(STOP)
    await shows(first, sample('troubleshooting', 'not-joining').trim(), /Node 3 .*left/)
  })

  it('produce a valid quorum section for two nodes', async () => {
    const text = configuration(2).replace(/quorum \{.*?\}/s, sample('two-nodes', 'quorum'))
    assert.match(await first.run(`${save(text)}\ncorosync -t -v`), /shared_state +follow/)
  })

  it('start three standalone nodes on one machine, and reach them with a credential', async () => {
    await printed(spare.spawn(`${loop}\nwait`), /(^ready: .*){3}/ms)
    assert.match(await spare.run(use!), /map settings: 1 entry/)
  })

  it('start one standalone node without options', async () => {
    const node = shells[2]!.spawn(`export HOME=/var/cache; exec ${sample('clients', 'one-node')}`)
    await printed(node, /^ready: /m)
    await node.stop('SIGTERM')
  })

  it('start standalone nodes on three hosts, and reach them from Python', async () => {
    for (const shell of shells) {
      if (shell !== shells[2]) await shell.run(STOP)
      await shows(shell, 'ss -Hlun sport 5405', /^$/)
    }
    await first.run(`cd ..; ${init}`)
    const names = shells.map(({ host }) => `${host.address()} n${host.index}`).join('\n')
    await onAll(`cp -a ../secrets .; echo '${names}' >> /etc/hosts`)
    const nodes = shells.map(shell => shell.spawn(start!.replace('--node-id 1', `--node-id ${shell.host.index}`)))
    await Promise.all(nodes.map(node => printed(node, /^ready: /m)))
    await first.run(`cd secrets; PYTHONPATH=../examples/languages python3 -B <<'END'
from corosync_client import Client\n${sample('other-languages', 'network')}END`)
  })

  it('add an embedded node to a running cluster', async () => {
    const node = spare.spawn(`cp ../secrets/node/ring.key authkey; mkdir state; node --input-type=module <<'END'
      import { joinCluster } from '${import.meta.resolve('corosync-ts')}'
      ${sample('change-nodes', 'join-cluster').replace('192.0.2.1', first.host.address())}
      console.log('members', cluster.members.join())\nEND`)
    await printed(node, /members 1,2,3,4/)
  })
})
