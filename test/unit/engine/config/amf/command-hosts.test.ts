// The host names in the command lines of usual monitors.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { hostNamesOf } from '../../../../../src/engine/config/amf/command-hosts.js'
import { splitWords } from '../../../../../src/engine/config/amf/words.js'

function assertNames(expected: readonly string[], lines: string): void {
  for (const line of lines.trim().split('\n')) {
    const [path, ...words] = splitWords(line) as string[]
    const variables = { TARGET: 'db', DB_PASSWORD: 'top.secret' }
    assert.deepEqual(hostNamesOf({ path: `/bin/${path}`, arguments: words, timeoutMs: 1 }, variables), expected, line)
  }
}

describe('the host names extracted from a health check command in amf.conf', () => {
  it('include every argument in a position where a host is expected', () => {
    const lines = `
      redis-cli -h NAME ping
      redis-cli -u redis://NAME:6379/0 ping
      pg_isready --host=NAME -q
      mysqladmin -hNAME ping
      psql -d "host=NAME port=5432" -c "select 1"
      env PGHOST=NAME pg_isready
      curl -fs -o /dev/null http://NAME:8080/test?a=b
      curl -fs NAME/test
      wget -q -O - https://NAME
      check --url=http://NAME/
      check NAME:80
      timeout 5 /bin/nc -z -w 1 NAME 80
      socat - TCP:NAME:80,retry=1
      sh -c 'redis-cli -h "NAME" ping 2>&1|grep -q PONG'
      sh -ec '[ "$(redis-cli -h NAME ping)" = PONG ]'
      timeout 5 bash -c 'echo >/dev/tcp/NAME/80'
      su postgres -c "sh -c 'pg_isready -h NAME'"
      docker exec app.test redis-cli -h NAME ping`
    for (const name of ['db', 'Db-1.test', 'db.test.'])
      assertNames([name.toLowerCase()], lines.replaceAll('NAME', name))
    assertNames(['db'], `sh -c 'pg_isready -h $TARGET'`)
    assertNames(['db.test'], `check db.test 80\npython3 -c "import socket; socket.create_connection(('db.test', 80))"`)
    assertNames(['db'], `python3 -c "import urllib.request as r; r.urlopen('http://db:80/')"`)
  })

  it('exclude the names of processes, containers, files and virtual hosts', () => {
    const lines = `
      pgrep -x db
      pgrep -f db.test:80
      check db
      systemctl is-active db.test
      docker inspect db.test
      python3 check.py /srv/db.test/pid
      pg_isready -h /run/postgresql -d db.test
      curl -H "Host: db.test" http://[::1]/
      curl --resolve db.test:443:127.0.0.1 https://db.test/
      check_http -H db.test -I 127.0.0.1
      dig @localhost db.test
      curl -m 0.5 http://192.0.2.1/`
    assertNames([], lines)
  })

  it('exclude user names, passwords and tokens', () => {
    const lines = `
      redis-cli -h db -a top.secret ping
      redis-cli -h db AUTH top.secret
      redis-cli -u redis://j.doe:top@top.secret@db
      mysqladmin -h db -u j.doe -ptop.secret --password=top.secret
      curl -u j.doe:1234 -H "Authorization: Bearer top.secret" --oauth2-bearer top.secret db
      curl -fsu j.doe:1234 db
      psql "host=db password=top.secret"
      sh -c 'PGPASSWORD=top.secret check -h db --token top.secret $DB_PASSWORD'`
    assertNames(['db'], lines)
  })
})
