// PostgreSQL on a shared disk, started through `su`. The client's host plays the storage array. Each request inserts a
// row, and fails the run if an acknowledged row is missing.

import assert from 'node:assert/strict'
import { existsSync, readdirSync } from 'node:fs'
import { LoopDisk } from './loop-disk.js'
import { ADDRESS, CLIENT, type RedisSite, type Workload } from './redis-site.js'

const VERSIONS = '/usr/lib/postgresql'
const MOUNT_POINT = '/srv/db'
const DATA = `${MOUNT_POINT}/data`
/** The hosts share the machine's System V memory, through which PostgreSQL would see its other copies. */
const AS_POSTGRES = '/usr/bin/unshare --ipc /usr/bin/su postgres -c'
/** The hosts also share the page cache, so their power cuts lose no write, even without fsync. */
const SETTINGS = `listen_addresses = '*'
unix_socket_directories = ''
shared_buffers = 2MB
fsync = off
autovacuum = off`

export class Postgres implements Workload {
  readonly processName = 'postgres'
  readonly mountPoint = MOUNT_POINT
  disk: LoopDisk | undefined
  readonly #isDaemon: boolean
  readonly #bin: string
  readonly #acknowledged: string[] = []

  constructor(start: 'foreground' | 'pg_ctl') {
    assert.ok(existsSync(VERSIONS), 'install the package postgresql')
    this.#isDaemon = start === 'pg_ctl'
    this.#bin = `${VERSIONS}/${readdirSync(VERSIONS).at(-1)}/bin`
  }

  async install(site: RedisSite): Promise<void> {
    for (const host of [...site.nodes, CLIENT]) await site.sh(host, `mount -t tmpfs srv /srv; mkdir ${MOUNT_POINT}`)
    this.disk = await LoopDisk.mount(site.host(CLIENT), MOUNT_POINT, 128)
    await site.sh(
      CLIENT,
      `chown postgres ${MOUNT_POINT}
${AS_POSTGRES} '${this.#bin}/initdb --no-sync --no-locale --wal-segsize=1 -A trust ${DATA}'
echo "${SETTINGS}" >>${DATA}/postgresql.conf; echo 'host all all samenet trust' >>${DATA}/pg_hba.conf
echo 'create table requests (id uuid)' | ${AS_POSTGRES} '${this.#bin}/postgres --single -D ${DATA} postgres'`,
    )
  }

  components(address: string): string {
    const control = `${AS_POSTGRES} "${this.#bin}/pg_ctl -D ${DATA}`
    // A start on a full disk leaves no process, and `pg_ctl stop` then fails. Only the exit code 2 shows the stop.
    const commands = this.#isDaemon
      ? `start = ${control} start"\nstop = ${control} stop -m fast"\nmonitor_stopped_codes = 2`
      : `run = ${AS_POSTGRES} "${this.#bin}/postgres -D ${DATA}"`
    return `component = disk {
ocf = heartbeat:Filesystem device=${this.disk!.device} directory=${MOUNT_POINT} fstype=ext4 run_fsck=no
monitor_interval = 30000
stop_timeout = 8000
}
component = address {
${address}
}
component = server {
${commands}
monitor = ${this.#bin}/pg_isready -h 127.0.0.1 -U postgres -t 4
monitor_interval = 2000
stop_timeout = 5000
}`
  }

  async request(site: RedisSite): Promise<boolean> {
    const psql = `timeout 5 ${this.#bin}/psql -XAtq -v ON_ERROR_STOP=1 -h ${ADDRESS} -U postgres`
    const queries = "-c 'insert into requests values (gen_random_uuid()) returning id' -c 'select id from requests'"
    const { code, stdout } = await site
      .host(CLIENT)
      .run('sh', ['-c', `ip neigh flush to ${ADDRESS}; ${psql} ${queries}`])
    if (code !== 0) return false
    const [id, ...rows] = stdout.split('\n')
    this.#acknowledged.push(id!)
    assert.ok(
      this.#acknowledged.every(each => rows.includes(each)),
      'an acknowledged row is lost',
    )
    return true
  }
}
