// The amf.conf blocks of docs/how-to/failover-recipes.md on one cluster, with Debian's Redis, nginx, PostgreSQL and
// mount. Podman and systemctl are mocks; `npm run campaign systemd` uses the real programs.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { TOOLS } from '../support/availability/tool-exit-codes.js'
import { LoopDisk } from '../support/failover/loop-disk.js'
import { CLIENT, RedisSite } from '../support/failover/redis-site.js'
import { WAIT_MS } from '../support/processes/eventually.js'
import { createDatabase, postgresBin } from '../support/testbed/postgres-files.js'
import { interopSkip, until } from '../support/testbed/testbed.js'
import { exampleOf } from '../support/tools/page-examples.js'

const PAGE = 'docs/how-to/failover-recipes.md'
const NODES = [1, 2]
const { stopped, misconfiguredRunning } = TOOLS.podman.outcomes

/** The container exists while /run/app does. Its process descends from the start command, as with Podman. */
const PODMAN = `#!/bin/sh
[ ! -e /run/broken-engine ] || exit ${misconfiguredRunning.monitor.exit}
case "$*" in
'ps --all --quiet --filter name=^app$') [ ! -e /run/app ] || echo 1234;;
'inspect --format {{.State.Status}} 1234') pgrep -x app >/dev/null && echo running || echo exited;;
'start app') setsid -f /run/app infinity >/dev/null 2>&1;;
'stop --ignore app') while pid=$(pgrep -x app); do kill $pid; sleep 0.05; done;;
*) exit ${stopped.stop.exit};;
esac`

/** The unit is only a file, because the guard does not track the processes of a real one. */
const SYSTEMCTL = `#!/bin/sh
case "$*" in
start*backend.service) echo active >/run/backend;;
stop*backend.service) sed -i s/^active/inactive/ /run/backend;;
show*ActiveState*backend.service) cat /run/backend;;
*) exit 1;;
esac`

const NGINX_CONF = 'error_log /run/nginx.log; events {} http { access_log off; server { return 200; } }'

/** Shell commands, which see only the processes of their host. */
interface Recipe {
  /** Succeeds if any part of the service is on the host. */
  readonly exists: string
  readonly serves?: string
  readonly crash: string
  readonly stop: string
}

/** Signals the main process, and waits for its exit. */
const signal = (name: string, program: string): string =>
  `pid=$(pgrep -o -x ${program}); kill -${name} $pid; while kill -0 $pid; do sleep 0.02; done`

const RECIPES: Readonly<Record<string, Recipe>> = {
  cache: {
    exists: 'pgrep -x redis-server',
    serves: 'redis-cli -e ping',
    crash: signal('KILL', 'redis-server'),
    stop: 'redis-cli shutdown',
  },
  web: {
    exists: 'pgrep -x nginx',
    // The workers of a crashed master keep replying.
    serves: 'kill -0 $(cat /run/nginx.pid); curl -f --noproxy 127.0.0.1 http://127.0.0.1/',
    crash: signal('KILL', 'nginx'),
    stop: 'nginx -s stop',
  },
  db: {
    exists: 'pgrep -x postgres || mountpoint /srv/db',
    serves: "psql -X -h 127.0.0.1 -U postgres -c 'select 1'",
    crash: signal('KILL', 'postgres'),
    stop: signal('INT', 'postgres'),
  },
  app: { exists: 'pgrep -x app', crash: signal('KILL', 'app'), stop: '/usr/local/bin/podman stop --ignore app' },
  files: { exists: 'mountpoint /srv/files', crash: 'umount /srv/files', stop: 'umount /srv/files' },
  backend: {
    exists: 'grep -x active /run/backend',
    crash: 'echo failed >/run/backend',
    stop: 'systemctl stop backend.service',
  },
}

const WORKLOADS: Readonly<Record<string, string>> = {
  cache: 'Redis service',
  web: 'nginx service',
  db: 'PostgreSQL service',
  app: 'container service',
  files: 'file system mount service',
  backend: 'systemd service',
}

async function install(site: RedisSite): Promise<void> {
  const files = {
    '/usr/local/bin/container-status': exampleOf(PAGE, 'container-status'),
    '/usr/local/bin/podman': PODMAN,
    '/run/systemctl': SYSTEMCTL,
    '/run/backend': 'inactive',
    '/etc/nginx/nginx.conf': NGINX_CONF,
    '/etc/redis/redis.conf': 'daemonize yes\nsave ""',
  }
  for (const host of [...site.nodes, CLIENT]) {
    // Node.js may be installed in /usr/local/bin, so its programs stay reachable.
    await site.sh(
      host,
      `for each in /srv /etc/nginx /etc/redis; do mount -t tmpfs files $each; done
mkdir /srv/db /srv/files /srv/local /srv/bin; mount --rbind /usr/local /srv/local
find /srv/local/bin -mindepth 1 -maxdepth 1 -exec ln -s -t /srv/bin {} +
mount --bind /srv/bin /usr/local/bin`,
    )
    for (const [path, text] of Object.entries(files))
      await site.sh(host, `rm -f ${path}; cat >${path} <<'END'\n${text}\nEND\nchmod 755 ${path}`)
    await site.sh(
      host,
      'ln -s /bin/sleep /run/app; for each in systemctl systemd-run; do mount --bind /run/systemctl /bin/$each; done',
    )
  }
  let model = Object.keys(RECIPES)
    .map(service => exampleOf(PAGE, service))
    .join('')
    // These hosts have no management controllers, and none of them is lost.
    .replaceAll(/^node = [^}]*}\n/gm, '')
    .concat('fencing = none\n')
    .replaceAll(/\/usr\/lib\/postgresql\/\d+\/bin/g, postgresBin())
    .replaceAll('/usr/bin/podman', '/usr/local/bin/podman')
  for (const label of ['db', 'files']) {
    const { device } = await LoopDisk.mount(site.host(CLIENT), `/srv/${label}`, 64)
    model = model.replace(`/dev/disk/by-label/${label}`, device)
  }
  await site.sh(CLIENT, createDatabase('/srv/db'))
  site.writeModel(model)
}

describe("with the manual's failover recipes,", { skip: interopSkip() }, () => {
  let site: RedisSite

  const exitOf = async (node: number, script: string) =>
    (await site.host(node).run('sh', ['-ec', script], WAIT_MS)).code
  const amf = (command: string) => site.sh(3, `corosync-amf ${command}`)
  const waitFor = <T>(what: string, look: () => Promise<T | undefined>) => until(what, WAIT_MS, look, () => site.logs())
  const healthy = () => waitFor('check to succeed', () => amf('check').catch(() => undefined))

  async function serving({ exists, serves = exists }: Recipe): Promise<number | undefined> {
    const codes = await Promise.all(NODES.map(node => exitOf(node, serves)))
    return NODES[codes.indexOf(0)]
  }

  /** Waits until the service runs, and asserts that the other node has no part of it. */
  async function activeNode(recipe: Recipe): Promise<number> {
    const node = await waitFor('the service', () => serving(recipe))
    assert.notEqual(await exitOf(3 - node, recipe.exists), 0)
    await healthy()
    return node
  }

  before(async () => {
    site = await RedisSite.create('three nodes')
    await install(site)
    await site.sh(1, 'corosync -t')
    site.start()
  })
  after(async () => {
    // A killed PostgreSQL would leave its System V memory behind.
    await amf('lock db').catch(() => {})
    await site.down()
  })

  for (const [service, recipe] of Object.entries(RECIPES)) {
    describe(`the example ${WORKLOADS[service]}`, () => {
      let active: number

      it('starts on one node', async () => {
        active = await activeNode(recipe)
      })

      it('restarts after a crash', async () => {
        await site.sh(active, recipe.crash)
        assert.equal(await activeNode(recipe), active)
      })

      it('moves to the other node on `corosync-amf swap`', async () => {
        await amf(`swap ${service}`)
        active = 3 - active
        assert.equal(await activeNode(recipe), active)
      })

      it('is restarted when maintenance mode ends, if it was stopped during maintenance', async () => {
        await amf(`maintenance on ${service}`)
        await site.sh(active, recipe.stop)
        await waitFor('the stop', async () => (await serving(recipe)) === undefined || undefined)
        await amf(`maintenance off ${service}`)
        assert.equal(await activeNode(recipe), active)
      })
    })
  }

  it('Redis passes its monitor while it cannot save', async () => {
    const active = await activeNode(RECIPES.cache!)
    const monitor = /monitor = (.*)/.exec(exampleOf(PAGE, 'cache'))![1]!
    // The server's user cannot write to its working directory.
    await site.sh(active, 'redis-cli config set save "3600 1"; redis-cli bgsave')
    await waitFor('MISCONF', async () => (await exitOf(active, 'redis-cli ping | grep MISCONF')) === 0 || undefined)
    assert.equal(await exitOf(active, monitor), 0)
    await site.sh(active, 'redis-cli config set save ""')
  })

  for (const [service, command] of [
    ['cache', 'redis-server /etc/redis/redis.conf'],
    ['web', 'nginx'],
  ] as const) {
    it(`the ${WORKLOADS[service]} reports a packaged server on the standby, and replaces it on a swap`, async () => {
      const standby = 3 - (await activeNode(RECIPES[service]!))
      await site.sh(standby, `${command} >/dev/null 2>&1`)
      await waitFor('the warning', () => amf('check | grep copy').catch(() => undefined))
      await amf(`swap ${service}`)
      assert.equal(await activeNode(RECIPES[service]!), standby)
    })
  }

  it('PostgreSQL returns on its node once a typo from maintenance mode is corrected', async () => {
    const active = await activeNode(RECIPES.db!)
    await amf('maintenance on db')
    await site.sh(active, `${RECIPES.db!.stop}; echo shared_bufers = 1GB >>/srv/db/data/postgresql.conf`)
    await assert.rejects(amf('maintenance off db'), /maintenance mode is off, but db has failed/)
    await site.sh(active, 'sed -i /shared_bufers/d /srv/db/data/postgresql.conf')
    assert.equal(await activeNode(RECIPES.db!), active)
    assert.match((await amf(`repair db-n${active}`)).stdout, /has recovered by itself, and runs again/)
  })

  it('a mount moves back to its original node if the standby lacks the mount point', async () => {
    const active = await activeNode(RECIPES.files!)
    await site.sh(3 - active, 'rmdir /srv/files')
    await assert.rejects(amf('swap files'))
    assert.equal(await waitFor('the mount', () => serving(RECIPES.files!)), active)
  })

  it('a stopped or missing container is distinguished from an unreachable container engine', async () => {
    const statusAfter = (command: string) => exitOf(CLIENT, `${command}; container-status app`)
    assert.equal(await statusAfter(':'), 3)
    assert.equal(await statusAfter('rm /run/app'), 3)
    assert.equal(await statusAfter('touch /run/broken-engine'), 1)
  })
})
