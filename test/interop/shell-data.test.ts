// Maps and queues from the shell and from Python, and the values that Node.js sees.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { eventually } from '../support/processes/eventually.js'
import { finished, printed, ShellSite } from '../support/testbed/shell-site.js'
import { interopSkip } from '../support/testbed/testbed.js'
import { exampleOf } from '../support/tools/page-examples.js'

const LIBRARY = new URL('../../exports/index.js', import.meta.url)

describe('access to maps and queues from the shell and Python', { skip: interopSkip() }, () => {
  let site: ShellSite
  before(async () => {
    site = await ShellSite.form(1)
  })
  after(() => site?.cluster.down())

  const python = (code: string) => site.output(`python3 <<'END'\n${code}\nEND`)
  const node = (code: string) =>
    site.output(`node --input-type=module <<'END'
      const cluster = await (await import('${LIBRARY}')).connect()
      ${code}
      await cluster.close()\nEND`)

  it("works as in the manual's examples", async () => {
    for (const name of ['maps', 'jobs', 'python']) {
      const code = exampleOf('docs/how-to/other-languages.md', name)
      const expected = [...code.matchAll(/ # (.*\n)/g)].map(match => match[1]).join('')
      assert.equal(await (name === 'python' ? python(code) : site.output(code)), expected)
    }
  })

  it("works with the manual's lock and elect commands", async () => {
    await site.output(`printf '#!/bin/sh\\necho $0' | tee backup.sh > scheduler; chmod +x backup.sh scheduler`)
    const output = await site.output(exampleOf('docs/how-to/other-languages.md', 'locks'))
    assert.equal(output, './backup.sh\n./backup.sh\n./scheduler\n')
  })

  it('shares text and JSON between the shell and Node.js, and bytes between the shell and Python', async () => {
    await site.output(`echo 42 | $cs set --ttl 3600 m text; $cs set --json m json '{ "a": 1 }'
      head -c 300000 /dev/urandom > random; $cs set --bytes raw in < random`)
    const seen = await node(`const map = cluster.map('m')
      console.log([await map.get('text'), await map.compareAndSet('json', { a: 1 }, ['é'])])
      console.log(Math.round((await map.getEntry('text')).ttlMs / 3_600_000))`)
    assert.equal(seen, "[ '42', true ]\n1\n")
    assert.deepEqual(JSON.parse(await site.output('$cs --json get --local m json')).value, ['é'])
    await python(`from corosync_client import Client; c = Client()
c.call("map.set", map="raw", key="out", value=c.call("map.get", map="raw", key="in")["value"])`)
    await site.output('$cs get --bytes raw out | cmp - random')
    await site.fails('$cs set m k < /dev/zero', 1, /standard input: it has more than 67108864 bytes/)
    await site.fails('$cs get m missing', 2, /the map 'm' has no key 'missing'/)
    await site.fails(`$cs set m $'\\xff' 1`, 1, /an argument is not UTF-8/)
  })

  it('stores a large integer exactly, and watches a value that is not JSON', async () => {
    await site.output('$cs set --json exact k 9007199254740993')
    const watch = site.start('exec $cs watch --json exact')
    await printed(watch, /"value":9007199254740993/)
    await site.output('$cs set --bytes exact k text')
    await printed(watch, /"event":"set","key":"k","revision":\d+,"base64":"dGV4dA=="/)
    watch.child.stdout!.destroy()
    await site.output('$cs delete exact k')
    assert.equal(await finished(watch), 0)
  })

  it('can list a map that has the same name as a subcommand', async () => {
    assert.equal(await site.output('$cs set lock a b; $cs lock'), 'map lock: 1 entry\n')
    assert.equal(JSON.parse(await site.output('$cs lock --json')).maps[0].name, 'lock')
  })

  it('escapes control characters in a value only on a terminal', async () => {
    assert.equal(await site.output(`$cs set m escape $'\\e[2J'; $cs get m escape`), '\x1b[2J\n')
    assert.match(await site.output(`script -qec '$cs get m escape' /dev/null`), /\\x1b\[2J/)
  })

  it('can watch a key prefix, resume after a revision, and exit when the output pipe closes', async () => {
    await site.output('$cs set w a1 old')
    const watch = site.start('exec $cs watch --json --require-quorum w a')
    await printed(watch, /"value":"old"/)
    const deleted = await site.output(`$cs delete --json w a1; $cs set w b other; $cs set w a2 $'x\\ny'
      $cs delete w a2`)
    assert.equal(JSON.parse(deleted).existed, true)
    const [, revision] = await printed(watch, /"event":"delete","key":"a1","revision":(\d+)/)
    const resumed = site.start(`exec $cs watch --after-revision ${revision} w a`)
    await printed(resumed, /^set\ta2\tx\\x0ay\ndelete\ta2\n$/)
    for (const { child } of [watch, resumed]) child.stdout!.destroy()
    await site.output('$cs set w a3 new')
    for (const program of [watch, resumed]) assert.deepEqual([await finished(program), program.stderr], [0, ''])
  })

  it('can watch only the changes', async () => {
    await site.output('$cs set changes old 1')
    const watch = site.start('exec $cs watch --no-entries changes')
    await eventually(() => site.output('$cs set changes new 1').then(() => watch.stdout !== ''))
    assert.match(watch.stdout, /^set\tnew\t1\n/)
    watch.child.stdout!.destroy()
    await site.output('$cs set changes new 2')
    assert.equal(await finished(watch), 0)
  })

  it('keeps a job queued until its value is printed or its command succeeds', async () => {
    const id = Number(await site.output('$cs put --deduplication-id x q work'))
    assert.equal(JSON.parse(await site.output('$cs put --json --deduplication-id x q 2')).id, id)
    await site.fails(`$cs take q -- sh -c 'cat /dev/stdin >&2; exit 3'`, 3, /^work\n$/)
    await site.fails('$cs take q > /dev/full', 1, /cannot write the output/)
    await site.fails('exec 5> >(:); wait $!; $cs take q >&5', 1, /was not acknowledged/)
    const worker = site.start(`exec $cs take q -- sh -c 'echo $COROSYNC_JOB_ID $COROSYNC_JOB_ATTEMPTS; sleep 1000'`)
    await printed(worker, new RegExp(`^${id} 4\n`))
    worker.signal('SIGKILL')
    const job = JSON.parse(await site.output('$cs take --json q'))
    assert.deepEqual(job, { schema: 'corosync-services-take/1', id, attempts: 5, value: 'work' })
    await site.output('head -c 200000 /dev/zero | $cs put --bytes q; $cs take q -- true')
    await site.fails('$cs take -n q', 2, /'q'/)
  })
})
