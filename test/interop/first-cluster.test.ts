// Forms clusters with the commands of docs/how-to/install.md and clients.md, and runs the short samples of other guides
// on them. The hosts have no systemd, so a shell function stands in for `systemctl`.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { printed } from '../support/saforum/c-programs.js'
import { PageShell } from '../support/testbed/page-shell.js'
import { interopSkip, Testbed, until } from '../support/testbed/testbed.js'
import { codeBySection, inlineCode } from '../support/tools/page-code.js'

const INSTALL = 'how-to/install.md'
const OUTAGE = 'how-to/network-outage.md'
const EXAMPLE = new URL('../../../conf/corosync.conf.example.one-node', import.meta.url)
const WAIT_MS = 60_000
const SYSTEMCTL = `systemctl() {
  case "$*" in
    'enable corosync') ;;
    'restart corosync') corosync ;;
    *) return 1 ;;
  esac
}`

const plainBlocks = (page: string) => [...codeBySection(page, '').values()].flat()

describe('the how-to guides', { skip: interopSkip(), timeout: 300_000 }, () => {
  let testbed: Testbed
  let shells: PageShell[]
  let first: PageShell

  const onAll = (script: string) => Promise.all(shells.map(shell => shell.run(script)))
  const save = (text: string) => `cat > /etc/corosync/corosync.conf <<'END'\n${text}\nEND`

  function configuration(count: number, totem = ''): string {
    const nodes = testbed.hosts
      .slice(0, count)
      .map(host => `node {\nname: host${host.index}\nnodeid: ${host.index}\nring0_addr: ${host.address()}\n}`)
    return readFileSync(EXAMPLE, 'utf8')
      .replace(/cluster_name: .*/, `cluster_name: shop\n${inlineCode(INSTALL, 'secauth')}\n${totem}`)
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
    testbed = await Testbed.create({ hosts: 3 })
    shells = await Promise.all(testbed.hosts.map(host => PageShell.create(host)))
    first = shells[0]!
  })
  after(() => testbed?.down())

  it('form an encrypted cluster of three daemons', async () => {
    await first.run(`${inlineCode(INSTALL, 'corosync-keygen')}\ncp /etc/corosync/authkey ..`)
    await onAll(`install -m 400 ../authkey ${inlineCode(INSTALL, '/etc/corosync/authkey')}\n${save(configuration(3))}`)
    await onAll([SYSTEMCTL, ...codeBySection(INSTALL, 'sh').get('Form a cluster')!].join('\n'))
    await shows(first, inlineCode(INSTALL, 'corosync-quorumtool'), /Nodes: +3\n.*Quorate: +Yes/s)
    assert.match(await first.run(inlineCode(INSTALL, 'corosync -t -v')), new RegExp(inlineCode(INSTALL, 'cipher')))
    assert.match(await first.run(inlineCode(INSTALL, 'corosync-cmapctl')), /= on\n/)
  })

  it('collect a report, and reload the configuration', async () => {
    const [overview, , report] = plainBlocks('how-to/troubleshooting.md')
    assert.match(await first.run(`journalctl() { :; }\n${overview}\n${report}`), /Implementation: corosync-ts/)
    assert.match(await first.run(plainBlocks('how-to/operations.md')[0]!), /Reloading/)
  })

  it('raise the token timeout for a network outage', async () => {
    await onAll(save(configuration(3, plainBlocks(OUTAGE)[0]!)))
    await first.run(inlineCode(OUTAGE, 'corosync-cfgtool'))
    await Promise.all(shells.map(shell => shows(shell, inlineCode(OUTAGE, 'corosync-explain timers'), /token\D+60650/)))
  })

  it('have a valid quorum section for two nodes', async () => {
    const text = configuration(2).replace(/quorum \{.*?\}/s, plainBlocks('how-to/two-nodes.md')[0]!)
    assert.match(await first.run(`${save(text)}\ncorosync -t -v`), /shared_state +follow/)
  })

  it('start three standalone nodes on one machine, and reach them with a credential', async () => {
    const [, , use, loop] = codeBySection('how-to/clients.md', 'sh').get('Three nodes')!
    await printed(first.spawn(`${loop}\nwait`), /(^ready: .*){3}/ms)
    assert.match(await first.run(use!), /map settings: 1 entry/)
  })
})
