// `node scripts/pictures.mjs FOLDER [shop|failover|timeline]...`: takes the screenshots of docs/images again. Each node
// and client is a process of its own, and each node has its own network namespace. Needs a build, root, Chromium, and
// the programs of scripts/install-interop.sh.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { RedisSite } from '../dist/test/support/failover/redis-site.js'
import { Testbed, until } from '../dist/test/support/testbed/testbed.js'
import { Chromium } from '../dist/test/support/tools/chromium.js'

const STATUS = '127.0.0.1:9644'
const CLIENTS = ['web-1', 'web-2', 'worker-1', 'worker-2', 'cron-1', 'cron-2']
/** Longer than the pause of lock grants at a first start. */
const FIRST_GRANT_MS = 35_000
/** The clients take seconds to store their data, and much longer on a busy machine. */
const FILLED_MS = 120_000
const root = fileURLToPath(new URL('..', import.meta.url))
const [folder = '.', ...chosen] = process.argv.slice(2)

/**
 * Saves the page from its top to just below an element.
 * @param {Chromium} browser
 * @param {string} name
 * @param {number} width
 * @param {string} last a page expression for that element
 */
async function save(browser, name, width, last = 'document.body') {
  await browser.evaluate(`document.documentElement.style.overflow = 'hidden'`)
  await browser.resize(width, 400)
  await browser.resize(width, await browser.evaluate(`Math.ceil(${last}.getBoundingClientRect().bottom) + 10`))
  await browser.frame()
  writeFileSync(join(folder, `${name}.png`), await browser.picture())
}

/** Three `corosync-node` processes, and six clients on a fourth host. */
async function shop() {
  const testbed = await Testbed.create({ hosts: 4 })
  let browser
  try {
    const nodes = testbed.hosts.slice(0, 3)
    const addresses = nodes.map(host => host.address())
    const secrets = join(testbed.directory, 'secrets')
    const hosts = addresses.flatMap(address => ['--host', address])
    const init = await testbed.host(4).run(join(root, 'bin/corosync-services'), ['init', secrets, ...hosts])
    assert.equal(init.code, 0, init.stderr)
    for (const host of nodes) {
      host.spawn(join(root, 'bin/corosync-node'), [
        ...['--node-id', `${host.index}`, '--nodes', addresses.join(), '--secrets-dir', join(secrets, 'node')],
        ...['--state-dir', host.directory, '--listen', '0.0.0.0', '--status', STATUS, '--status-names'],
      ])
      await sleep(2000)
    }
    await sleep(FIRST_GRANT_MS)
    const env = { ...process.env, COROSYNC_CREDENTIAL_FILE: join(secrets, 'app.json') }
    for (const label of CLIENTS) {
      testbed.host(4).spawn(process.execPath, [join(root, 'scripts/pictures-client.mjs'), label], env)
      await sleep(2000)
    }
    browser = await Chromium.start({ host: testbed.host(1) })
    await browser.open(`http://${STATUS}/`)
    const page = browser
    let text = ''
    /** @param {RegExp} wanted */
    const shown = wanted =>
      until(
        `${wanted}`,
        FILLED_MS,
        async () => {
          text = await page.evaluate('document.body.innerText')
          return wanted.test(text) || undefined
        },
        () => text,
      )
    await shown(/carts\s+412.*cron-2/s)
    await sleep(10_000)
    await shown(/one may be restarted/)
    await save(browser, 'status', 1200)
    const queues = `[...document.querySelectorAll('h2')].find(each => each.textContent === 'Queues').closest('section')`
    await save(browser, 'status-top', 1200, queues)
  } finally {
    await browser?.close()
    await testbed.down()
  }
}

/** The three daemons of docs/how-to/floating-address.md, after the cable of the active node was pulled. */
async function failover() {
  const site = await RedisSite.create('three nodes', { statusListen: STATUS })
  let browser
  try {
    site.start()
    await site.whole()
    const lost = await site.serving()
    browser = await Chromium.start({ host: site.host(lost === 1 ? 2 : 1) })
    await browser.open(`http://${STATUS}/`)
    await sleep(70_000)
    site.host(lost).cut()
    await site.serving(node => node !== lost)
    await browser.shows(/Degraded.*2 of 3 votes.*DOWN/s)
    await sleep(10_000)
    await save(browser, 'status-partition', 1100)
    await browser.open(`http://${STATUS}/availability`)
    await browser.shows(/is lost/)
    await save(browser, 'availability', 820)
  } finally {
    await browser?.close()
    await site.down()
  }
}

/** A run of the simulator, with one event selected. */
async function timeline() {
  const scratch = mkdtempSync(join(tmpdir(), 'corosync-pictures-'))
  const browser = await Chromium.start({ width: 1400, height: 780 })
  try {
    const file = join(scratch, 'run.html')
    const scenario = ['44', '--nodes', '5', '--faults', 'partition', '--engine', 'node']
    execFileSync(join(root, 'bin/corosync-sim'), ['replay', ...scenario, '--html', file])
    await browser.open(file)
    await browser.evaluate(
      `[...document.querySelectorAll('.line')].find(each => /node 1.*declares 2 3 4/.test(each.textContent)).click()`,
    )
    await browser.frame()
    writeFileSync(join(folder, 'timeline.png'), await browser.picture())
  } finally {
    await browser.close()
    rmSync(scratch, { recursive: true })
  }
}

for (const take of [shop, failover, timeline]) if (chosen.length === 0 || chosen.includes(take.name)) await take()
