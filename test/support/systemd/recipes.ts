// The recipes of docs/how-to/failover-recipes.md that interop/failover-recipes runs against mocks, here with the real
// systemd and Podman. The guest is a single node, so a lock and an unlock replace the swap.

import assert from 'node:assert/strict'
import { exampleOf } from '../tools/page-examples.js'
import { TIMEOUTS } from './node.js'
import type { Scenario } from './scenarios.js'

const PAGE = 'docs/how-to/failover-recipes.md'
const STATUS = '/usr/local/bin/container-status'
/** The guest has no image, no overlay file system and no bridge. */
const CREATE_CONTAINER = `mkdir -p /srv/root /var/tmp
cp --parents -L /bin/sh /bin/sleep $(ldd /bin/sh | grep -o '/[^ ]*') /srv/root
podman create --name app --cgroups disabled --network none --rootfs /srv/root \
  /bin/sh -c 'trap exit TERM; sleep 7777 & wait'`
const STORAGE_CONF = '[storage]\ndriver = "vfs"\nrunroot = "/run/containers"\ngraphroot = "/var/lib/containers"'
/** Fails unless the unit runs. */
const UNIT_PID = 'systemctl show -p MainPID --value backend | grep -vx 0'

const unit: Scenario = async (node, passed) => {
  const { guest } = node
  const amf = (command: string) => `corosync-amf --timeout 180 ${command} backend`
  const model = exampleOf(PAGE, 'backend')
    .replace('n1 n2', 'n1')
    .replace(/component = .*/, ['$&', ...TIMEOUTS].join('\n'))
  await node.configure([])
  await guest.write('/etc/corosync/amf.conf', `fencing = none\n${model}`)
  await guest.run('systemctl start corosync')
  await guest.until(UNIT_PID)
  // It waits for the end of the start.
  await guest.until(amf('maintenance on'))
  passed('it starts')
  await guest.run(`systemctl stop backend; test -z "$(${UNIT_PID})"; ${amf('maintenance off')}; ${UNIT_PID}`)
  passed('after a stop in maintenance mode, it starts again')
  const pid = await guest.run(UNIT_PID)
  await node.kill(UNIT_PID)
  await guest.until(`${UNIT_PID} | grep -vx ${pid}`)
  passed('it restarts after a crash')
  await guest.run(`${amf('lock')}; test -z "$(${UNIT_PID})"; ${amf('unlock')}; ${UNIT_PID}`)
  passed('lock stops it, and unlock starts it')
  await guest.run('systemctl stop corosync')
}

/** Runs the commands of the recipe without the manager. */
const container: Scenario = async ({ guest }, passed) => {
  const [start, stop, monitor] = exampleOf(PAGE, 'app').match(/(?<=(start|stop|monitor) = ).*/g)!
  await guest.write(STATUS, exampleOf(PAGE, 'container-status'))
  await guest.write('/etc/containers/storage.conf', STORAGE_CONF)
  const steps = [
    ['the stop of a missing container', stop, 3],
    ['a start', `${CREATE_CONTAINER}; ${start}`, 0],
    ['a failure of Podman', 'export CONTAINERS_CONF=/etc/passwd', 1],
    ['two stops', `${stop}; ${stop}`, 3],
    ['a kill', `${start}; podman kill app; podman wait app`, 3],
  ] as const
  for (const [what, commands, code] of steps) {
    assert.match(await guest.run(`${commands}; set +e; ${monitor}; echo code $?`), new RegExp(`code ${code}$`))
    passed(`after ${what}, the monitor exits with ${code}`)
  }
}

export const RECIPE_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'unit-recipe': unit,
  'container-recipe': container,
}
