// Which values of a model count as passwords, and the messages about a file that must not quote one.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkResourceAgents } from '../../../../../src/engine/config/amf/check-resource-agents.js'
import { readAmfModel } from '../../../../../src/engine/config/amf/read-model.js'
import { maskSecrets, secretsOfModel } from '../../../../../src/engine/config/amf/secrets.js'
import { readModel } from '../../../../support/availability/amf-models.js'

const fileWith = (lines: string, top = '') => `${top}\nservice = s {\nnodes = n1\ncomponent = c {\n${lines}\n}\n}\n`
const secretsOf = (lines: string, top?: string) => secretsOfModel(readModel(fileWith(lines, top)))

describe('the secrets of a model', () => {
  for (const line of [
    'monitor = /usr/bin/redis-cli -a hunter2 ping',
    'monitor = /usr/bin/mysqladmin -phunter2 ping',
    'monitor = /usr/bin/docker exec db check --password=hunter2',
    'monitor = /check --requirepass hunter2',
    'monitor = /usr/bin/curl -u admin:hunter2 localhost',
    'monitor = /usr/bin/curl --user=admin:hunter2 localhost',
    'monitor = /usr/bin/curl -uadmin:hunter2 localhost',
    'monitor = /usr/bin/smbclient -U admin%hunter2 -L localhost',
    'monitor = /usr/bin/curl https://admin:hunter2@localhost/',
    'monitor = /usr/bin/curl "http://localhost/?user=a&token=hunter2"',
    'monitor = /usr/bin/curl -H "Authorization: Bearer hunter2" localhost',
    'monitor = /usr/bin/psql "host=localhost password=hunter2"',
    `monitor = /bin/sh -c 'redis-cli -a hunter2 ping | grep -w PONG'`,
    `cleanup = /bin/sh -c 'cd /; PGPASSWORD=hunter2 psql -p 5432'`,
    'env = REDISCLI_AUTH=hunter2 PWD=/srv',
    'env = API_KEY=hunter2',
    'env = DATABASE_URL=postgres://app:hunter2@db/app',
    'env = "OPTIONS=--port 1 --masterauth hunter2"',
  ]) {
    it(`include the password in: ${line}`, () => assert.deepEqual(secretsOf(`run = /c\n${line}`), ['hunter2']))
  }

  it('include parameters of resource agents and fence agents, and arguments of notify', () => {
    const top =
      'notify = /mail --api-key three\nnode = n1 {\nfence = /f passwd="o n e" password_script=/p login=admin\n}'
    const secrets = secretsOf('ocf = heartbeat:Filesystem options=user=a,password=two,ro', top)
    assert.deepEqual(secrets.toSorted(), ['o n e', 'three', 'two'])
  })

  it('include no port, path or process name, and nothing of a systemd unit', () => {
    const lines = 'run = /usr/bin/docker run -p 80:80 web --key-file /etc/key\nmonitor = /usr/bin/pgrep -a web'
    assert.deepEqual([secretsOf(lines), secretsOf('systemd = web')], [[], []])
  })

  it('are found beside a very long argument, and may be very long', () => {
    const long = 'x'.repeat(200_000)
    const secrets = secretsOf(`run = /c ${long} --token ${long}`)
    assert.match(maskSecrets(long, secrets), /^\*+$/)
  })

  it('are masked literally, the longest first', () => {
    assert.equal(maskSecrets('a.c abc a.c$1', ['a.c', 'a.c$1']), '*** abc ***')
  })

  it('are masked in the validation by a resource agent', () => {
    const run = () => ({ code: 6, output: 'ERROR: cannot log in with hunter2' })
    const warnings = checkResourceAgents(readModel(fileWith('ocf = a:b password=hunter2')), () => '', run)
    assert.deepEqual(warnings, [['b rejects the parameters of component c', 'cannot log in with ***']])
  })

  for (const line of [
    "run = /c -a x'hunter2",
    'run = /c -a >hunter2',
    'run = /c\n-a hunter2',
    'run = PASS=hunter2 /c',
    'run = /c\nmonitor: /m -phunter2 --host=db',
    'run = /c\n-phunter2 --host=db',
    'run = /c\n-phunter2',
  ]) {
    it(`are not quoted by the error for: ${JSON.stringify(line)}`, () => {
      const reading = readAmfModel(fileWith(line))
      assert.ok('problems' in reading)
      assert.doesNotMatch(JSON.stringify(reading), /hunter2/)
    })
  }
})
