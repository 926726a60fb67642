// The servers of the recovery benchmark: their files, their plain commands, their resource agents, and a request.
// Each host has its own /srv with the configuration, the data directory and the log. The data is not replicated.

import { existsSync, readdirSync } from 'node:fs'

export const DATA = '/srv/data'
/** Each server logs its connections here, which shows when a monitor has run. */
export const SERVER_LOG = '/srv/server.log'

export interface Service {
  readonly user: string
  readonly configFile: string
  /** A script that fills /srv, run as `user`. */
  readonly install: string
  readonly start: string
  readonly stop: string
  /** Contacts the server, as the resource agent does. A test of the process alone would miss a hang. */
  readonly monitor: string
  readonly agent: { readonly type: string; readonly parameters: string; readonly checkLevel: number }
  /** Matches the command lines of the server's processes, but not those of commands such as `nginx -s stop`. */
  readonly title: RegExp
  /** A script after which the server keeps running, but refuses both requests and its stop command. */
  readonly overload?: string
  readonly port: number
  readonly request: string
  readonly reply: string
}

const PG_VERSIONS = '/usr/lib/postgresql'
const PG_BIN = `${PG_VERSIONS}/${existsSync(PG_VERSIONS) ? readdirSync(PG_VERSIONS).at(-1) : 'VERSION'}/bin`
const PG_CTL = `${PG_BIN}/pg_ctl -D ${DATA}`
const NGINX = '/usr/sbin/nginx -c /srv/nginx.conf'

export const SERVICES: Readonly<Record<string, Service>> = {
  redis: {
    user: 'redis',
    configFile: '/srv/redis.conf',
    install: `mkdir ${DATA}; echo 'daemonize yes
protected-mode no
save ""
dir ${DATA}
pidfile /run/redis/redis-server.pid
unixsocket /run/redis/redis.sock
busy-reply-threshold 100
loglevel verbose
logfile ${SERVER_LOG}' >/srv/redis.conf`,
    start: '/usr/bin/redis-server /srv/redis.conf',
    stop: '/usr/bin/redis-cli -e shutdown',
    monitor: '/usr/bin/redis-cli -e ping',
    agent: { type: 'redis', parameters: 'config=/srv/redis.conf', checkLevel: 0 },
    title: /^\S*redis-server \S+:6379/,
    // The endless script gets a low priority, so that it does not slow down the other hosts.
    overload: `renice -n 19 -p $(cat /run/redis/redis-server.pid)
timeout 0.5 redis-cli eval 'redis.call("set", "a", 1); while true do end' 0 || :`,
    port: 6379,
    request: 'PING\r\n',
    reply: '+PONG',
  },
  postgresql: {
    user: 'postgres',
    configFile: `${DATA}/postgresql.conf`,
    install: `${PG_BIN}/initdb --no-sync --no-locale --wal-segsize=1 -A trust ${DATA}
echo 'host all all samenet trust' >>${DATA}/pg_hba.conf
echo "listen_addresses = '*'
shared_buffers = 2MB
log_connections = on" >${DATA}/postgresql.conf`,
    start: `${PG_CTL} -l ${SERVER_LOG} start`,
    stop: `${PG_CTL} -m fast stop`,
    monitor: `/bin/sh -c '${PG_CTL} status && ${PG_BIN}/pg_isready -t 3'`,
    agent: {
      type: 'pgsql',
      parameters: `pgctl=${PG_BIN}/pg_ctl psql=${PG_BIN}/psql pgdata=${DATA} logfile=${SERVER_LOG}`,
      checkLevel: 0,
    },
    title: /^(postgres: |\S+\/postgres -D)/,
    port: 5432,
    // The messages StartupMessage and ReadyForQuery.
    request: '\0\0\0\x17\0\x03\0\0user\0postgres\0\0',
    reply: 'Z\0\0\0\x05I',
  },
  nginx: {
    user: 'root',
    configFile: '/srv/nginx.conf',
    // The error log is in the data directory, so nginx does not start without that directory.
    install: `mkdir ${DATA}; echo hello >${DATA}/index.html; echo 'pid /run/nginx.pid;
error_log ${DATA}/error.log;
events {}
http {
  access_log ${SERVER_LOG};
  server {
    listen 80;
    root ${DATA};
  }
}' >/srv/nginx.conf`,
    start: NGINX,
    stop: `${NGINX} -s stop`,
    monitor: '/usr/bin/curl -fsS --max-time 3 -o /dev/null http://127.0.0.1/',
    agent: {
      type: 'nginx',
      parameters: 'configfile=/srv/nginx.conf status10url=http://127.0.0.1/ status10regex=hello',
      checkLevel: 10,
    },
    title: /^nginx: /,
    port: 80,
    request: 'GET / HTTP/1.0\r\n\r\n',
    reply: '200 OK',
  },
}
