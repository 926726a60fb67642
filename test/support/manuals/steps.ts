// What an administrator types in the guests of the manuals campaign, and what must result.

import assert from 'node:assert/strict'
import type { QemuGuest } from '../qemu/guest.js'

const APT = 'DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends'
const ADDRESS = '192.0.2.100'
const HAS_ADDRESS = `ip address | grep -q ${ADDRESS}/`
const OUTPUT = '/run/failover.out'

const OPENAIS_CONF = `compatibility: whitetank
totem {
  version: 2
  token: 5000
  secauth: on
  interface {
    ringnumber: 0
    bindnetaddr: 192.0.2.0
    mcastaddr: 226.94.1.1
    mcastport: 5405
  }
}
logging {
  to_syslog: yes
}`

/** The manual's file, but with a token that rests sooner: 30 emulated rotations outlast the time between messages. */
const PACEMAKER_CONF = `totem {
  version: 2
  token: 5000
  token_retransmits_before_loss_const: 20
  join: 1000
  consensus: 7500
  seqno_unchanged_const: 3
  vsftype: none
  max_messages: 20
  clear_node_high_bit: yes
  secauth: off
  threads: 0
  rrp_mode: passive
  interface {
    member {
      memberaddr: 192.0.2.1
    }
    member {
      memberaddr: 192.0.2.2
    }
    ringnumber: 0
    bindnetaddr: 192.0.2.0
    mcastport: 5405
  }
  transport: udpu
}
amf {
  mode: disabled
}
service {
  ver: 0
  name: pacemaker
}
aisexec {
  user: root
  group: root
}`

const RESOURCE = `<primitive id="address" class="ocf" provider="heartbeat" type="IPaddr2">
  <instance_attributes id="parameters"><nvpair id="ip" name="ip" value="${ADDRESS}"/></instance_attributes>
</primitive>`

function passed(result: string): void {
  console.log(`${process.uptime().toFixed(0).padStart(4)} s  ok: ${result}`)
}

/** Returns the pid. */
function startFailover(guest: QemuGuest, user: string): Promise<string> {
  const asUser = `setpriv --reuid ${user} --regid ${user} --init-groups`
  return guest.run(`: >${OUTPUT}; ${asUser} failover >>${OUTPUT} 2>&1 & echo $!`)
}

/** Runs failover.c until it prints a line with that word, and returns its output. */
async function runFailover(guest: QemuGuest, user: string, word: string): Promise<string> {
  const pid = await startFailover(guest, user)
  await guest.until(`grep -q ${word} ${OUTPUT}`)
  return guest.run(`kill ${pid}; cat ${OUTPUT}`)
}

export async function shutDown(guest: QemuGuest): Promise<void> {
  guest.send('systemctl --no-block reboot')
  await guest.waitFor('the shutdown', () => !guest.isRunning)
}

export async function install(guest: QemuGuest): Promise<void> {
  await guest.run(`mount -r /dev/vdb /mnt; ${APT} /mnt/*.deb`)
  await guest.run('systemctl is-active corosync; systemctl is-active corosync-services')
  const interpreters = await guest.run('readlink /proc/[0-9]*/exe | grep node | sort -u')
  assert.equal(interpreters, '/usr/lib/corosync-ts/node/bin/node')
  const system = await guest.run('echo Debian $(cat /etc/debian_version) with Node.js $(node -v)')
  passed(`on ${system}, apt installs the packages, and both units run on the private Node.js`)
}

export async function setUpOpenais(guest: QemuGuest): Promise<void> {
  await guest.run('systemctl stop corosync; rm -r /var/lib/corosync/*; useradd ais; useradd other; ais-keygen')
  await guest.write('/etc/ais/corosync.conf', OPENAIS_CONF)
  assert.match(await guest.run('corosync -t; rm /etc/corosync/corosync.conf'), /\/etc\/ais\/corosync.conf/)
  await guest.write('/etc/ais/uidgid.d/ais', 'uidgid {\n  uid: ais\n  gid: ais\n}')
  await guest.run('gcc -o /usr/local/bin/failover /usr/share/doc/corosync-ts/examples/c/failover.c -lSaCkpt -lSaLck')
  await guest.run('aisexec')
  assert.match(await runFailover(guest, 'ais', 'saved'), /active after 0/)
  passed('aisexec runs with the key and the file in /etc/ais; failover.c compiles, and runs as a user of uidgid.d')
}

export async function checkOpenais(guest: QemuGuest): Promise<void> {
  assert.match(await runFailover(guest, 'ais', 'saved'), /active after [1-9]/)
  assert.doesNotMatch(await runFailover(guest, 'other', 'error'), /standby/)
  passed(
    'after a reboot, the units use /etc/ais, failover.c continues from its checkpoint, and another user is refused',
  )
}

export async function setUpPacemaker(guest: QemuGuest): Promise<void> {
  await guest.run(
    'systemctl stop corosync; corosync-keygen; mv /etc/ais/uidgid.d/* /etc/corosync/uidgid.d; rm -r /etc/ais',
  )
  await guest.write('/etc/corosync/corosync.conf', PACEMAKER_CONF)
  await guest.write('/etc/rc.local', '#!/bin/sh -e\ncorosync-cfgtool -r')
  // Both nodes get this disk, so it must have no state, and the installation must not start Pacemaker.
  await guest.write('/usr/sbin/policy-rc.d', '#!/bin/sh\nexit 101')
  await guest.run(`${APT} /archives/later/*; rm -r /usr/sbin/policy-rc.d /var/lib/corosync/*`)
  await guest.run('systemctl is-enabled pacemaker')
  passed("Debian's Pacemaker installs on top, and enables its unit")
}

async function assertPacemakerStarts(guest: QemuGuest, count: number): Promise<void> {
  const starts = "journalctl -b -t pacemakerd | grep -c 'Starting Pacemaker'"
  await guest.until(`test $(${starts}) -ge ${count}`)
  assert.equal(await guest.run(starts), `${count}`)
  assert.equal(await guest.run('ps -o unit= -p $(pgrep -ox pacemakerd)'), 'pacemaker.service')
  const log = await guest.run('journalctl -b -o cat -u corosync -u pacemaker')
  assert.doesNotMatch(log, /Started \S+pacemakerd|already active|Scheduled restart|Failed with result/)
}

export async function checkPacemaker(guests: readonly [QemuGuest, QemuGuest]): Promise<void> {
  const [first, second] = guests
  // At realtime priority, the ring takes nearly all of the one emulated core.
  for (const guest of guests) await guest.run('chrt --all-tasks --other --pid 0 $(cat /run/corosync.pid)')
  await first.until("crm_mon -1 | grep -F 'Online: [ n1 n2 ]' || ! sleep 3")
  for (const guest of guests) {
    await guest.run('systemctl is-active rc-local; systemctl is-system-running')
    await assertPacemakerStarts(guest, 1)
  }
  passed('two nodes boot with no failed unit: corosync-cfgtool -r in rc.local succeeds, and pacemakerd starts once')

  await first.run('crm_attribute -t op_defaults -n timeout -v 300s')
  await first.run(`cibadmin -C -o resources -X '${RESOURCE}'; crm_attribute -n stonith-enabled -v false`)
  await startFailover(first, 'ais')
  await first.until(`${HAS_ADDRESS} && grep -q saved ${OUTPUT}`)
  await startFailover(second, 'ais')
  await second.until(`grep -q standby ${OUTPUT}`)
  await first.run('kill $(cat /run/corosync.pid)')
  await first.until('systemctl is-active corosync | grep -x inactive')
  await first.run(`journalctl -b -u corosync | grep 'pacemakerd has stopped'; ! ${HAS_ADDRESS}`)
  await second.until(`${HAS_ADDRESS} && grep 'active after [1-9]' ${OUTPUT}`)
  passed("SIGTERM to node 1's daemon stops Pacemaker first; the address and failover.c move to node 2")

  await Promise.all([
    first.run('systemctl start corosync').then(() => assertPacemakerStarts(first, 2)),
    second.run('systemctl restart corosync').then(() => assertPacemakerStarts(second, 2)),
  ])
  passed('a start and a restart of corosync.service each start pacemakerd once')
}
