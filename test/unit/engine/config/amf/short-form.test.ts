// The short form of amf.conf: quoting, component types, errors, and warnings about settings without an effect.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { agentRunner } from '../../../../../src/cli/run-agent.js'
import { checkHost } from '../../../../../src/engine/config/amf/check-host.js'
import { readAmfModel } from '../../../../../src/engine/config/amf/read-model.js'
import { joinWords, splitWords } from '../../../../../src/engine/config/amf/words.js'
import { describeServices } from '../../../../../src/failover/manager/model/describe-services.js'
import { amfModel, readModel } from '../../../../support/availability/amf-models.js'

const file = (lines: string, more = '') => `service = s {\nnodes = n1 n2\ncomponent = c {\n${lines}\n}\n}\n${more}`
const componentOf = (lines: string) => readModel(file(lines)).applications[0]!.groups[0]!.units[1]!.components[0]!

function remarks(text: string): string {
  const reading = readAmfModel(text)
  const all = 'problems' in reading ? reading.problems : reading.warnings
  return all.map(({ line, message }) => `${'problems' in reading ? 'error' : 'warning'} ${line}: ${message}`).join('\n')
}

describe('command arguments in amf.conf', () => {
  it('are split and quoted as in a shell', () => {
    const words = ['a b', '', "it's", '"$x"', '\\', '#', '|', 'k=v w', 'a\\nb']
    assert.deepEqual(splitWords(String.raw`a\ b "" "it's" '"$x"' "\\" '#' \| k="v w" "a\nb" # comment`), words)
    assert.deepEqual(splitWords(joinWords(words)), words)
  })
})

describe('a hot standby in the short syntax', () => {
  const HOT = 'run = /a\nhot_standby = yes'
  const groupOf = (text: string) => readModel(text).applications[0]!.groups[0]!

  it('is an sa_aware component, whose callbacks and health check have the timeouts of the file', () => {
    const lines = `${HOT}\nstart_timeout = 700\nstop_timeout = 800\nmonitor_interval = 300\nmonitor_timeout = 400`
    const { category, callbacks, healthchecks, monitor } = componentOf(lines)
    assert.deepEqual([category, monitor, remarks(file(lines))], ['sa_aware', undefined, ''])
    assert.deepEqual(callbacks, { set: 700, quiesce: 800, remove: 800, terminate: 800 })
    assert.deepEqual(healthchecks, [{ key: 'default', periodMs: 300, maxDurationMs: 400 }])
  })

  it('moves at its first failure, unless the service has restarts', () => {
    const { componentRestarts, retryAfterMs } = groupOf(file(HOT))
    assert.deepEqual([componentRestarts.max, retryAfterMs], [0, 5000])
    assert.equal(groupOf(file(HOT).replace('nodes', 'restarts = 2\nnodes')).componentRestarts.max, 2)
  })

  it('changes nothing if it is turned off', () => {
    assert.deepEqual(readModel(file('run = /a\nhot_standby = No')), readModel(file('run = /a')))
  })

  it('is the same in a file and in an object, and needs no feature level of its own', () => {
    const components = [{ name: 'c', run: ['/a'], hotStandby: true }]
    const reading = describeServices({ services: [{ name: 's', nodes: ['n1', 'n2'], components }] })
    assert.deepEqual(reading, { model: readModel(file(HOT)), warnings: [] })
  })

  it('is rejected with the line and the cause of each error', () => {
    for (const [lines, expected] of [
      ['run = /a\nhot_standby = maybe', "error 5: hot_standby is neither yes nor no: 'maybe'"],
      ['run = /a\nhot_standby =', 'error 5: hot_standby is empty'],
      ['address = 192.0.2.100/24\nhot_standby = yes', 'error 5: hot_standby needs run, not address'],
      ['start = /a\nstop = /b\nhot_standby = yes', 'error 6: hot_standby needs run, not start'],
      ['systemd = a\nhot_standby = yes', 'error 5: hot_standby needs run, not systemd'],
      [`${HOT}\nmonitor = /b`, 'error 6: a hot standby cannot have monitor'],
      [`${HOT}\nprobe = no`, 'error 6: a hot standby cannot have probe'],
      [`${HOT}\nuser = redis`, 'error 6: a hot standby cannot have user'],
      [`${HOT}\nmonitor_timeout = 1s`, "error 6: monitor_timeout is not a whole number of at least 1: '1s'"],
    ] as const) {
      assert.equal(remarks(file(lines)), expected)
    }
    const misplaced = file('run = /a').replace('nodes', 'hot_standby = yes\nnodes')
    assert.equal(remarks(misplaced), 'error 2: hot_standby is a key of a component')
  })
})

describe('an amf.conf in the short syntax', () => {
  it('has each OCF resource agent or systemd unit translated into commands', () => {
    const { commands, monitor, environment } = componentOf(
      'ocf = heartbeat:IPaddr2 ip=10.0.0.1 x="a b"\nstop_timeout = 7',
    )
    assert.deepEqual(commands.terminate, {
      path: '/usr/lib/ocf/resource.d/heartbeat/IPaddr2',
      arguments: ['stop'],
      timeoutMs: 7,
      environment: { OCF_RESKEY_CRM_meta_timeout: '7', OCF_RESKEY_CRM_meta_interval: '0' },
    })
    assert.deepEqual([monitor?.arguments, monitor?.stoppedCodes], [['monitor'], [5, 7]])
    assert.deepEqual([environment.OCF_RESKEY_x, environment.OCF_RESOURCE_INSTANCE], ['a b', 's-c'])
    assert.match(
      componentOf('systemd = a@b').commands.instantiate!.arguments[1]!,
      /^\/bin\/systemctl start -- 'a@b.service' /,
    )
  })

  it('has keys, such as fence, that also work in the long SA Forum syntax', () => {
    const [node] = amfModel({
      group: 'saAmfSGRedundancyModel=2n',
      units: ['n1'],
      work: [],
      node: 'fence = fence_x a=b',
    }).nodes
    assert.deepEqual(node?.fence, { path: '/usr/sbin/fence_x', parameters: { a: 'b' }, timeoutMs: 60_000 })
  })

  it('is rejected with the line and the cause of each error', () => {
    const node = (lines: string) => file('run = /a', `node = n1 {\n${lines}\n}`)
    for (const [text, expected] of [
      [file('run = a'), /^error 4: run needs an absolute path: 'a'$/],
      [file('run = /a "b'), /^error 4: run has an unterminated quote in word 2$/],
      [file('run = /a | /b'), /^error 4: run has the shell operator '\|'$/],
      [file('run ='), /^error 4: run is empty$/],
      [file('run = /a\nsystemd = a'), /^error 5: component = c has both run and systemd$/],
      [file('start = /a'), /^error 4: start needs stop$/],
      [file('rum = /a'), /does not specify what to start\nerror 4: unknown key: 'rum'$/],
      [file('ocf = IPaddr2'), /^error 4: 'IPaddr2' is not the name of a resource agent$/],
      [file('ocf = a:b ip = 1'), /^error 4: parameter 1 of ocf is not NAME=VALUE$/],
      [file('run = /a\nstop_timeout = 5s'), /^error 5: stop_timeout is not a whole number/],
      [file('run = /a').replace('n1 n2', 'n1, n2'), /^error 2: 'n1,' is not a valid name$/],
      [file('run = /a').replace('component', 'componet'), /error 3: unknown key: 'componet'$/],
      [node('fence = fence_x action=status'), /^error 0: action=status does not stop node n1$/],
      [
        node('watchdog = /dev/w\nwatchdog_timeout = 5'),
        /^error 9: watchdog_timeout is not a whole number of at least 2000/,
      ],
    ] as const) {
      assert.match(remarks(text), expected)
    }
  })

  it('causes warnings about ineffective settings, and about daemons without a monitor', () => {
    assert.equal(remarks(file('run = /a\nmonitor = /b\nmonitor_interval = 100\nmonitor_stopped_codes = 3')), '')
    for (const [text, expected] of [
      [file('run = /a\nmonitor_interval = 100'), /^warning 5: monitor_interval has no effect without monitor$/],
      [
        file('start = /a\nstop = /b'),
        /^warning 0: component c keeps running after its start command and has no monitor/,
      ],
      [file('run = /a\nstop_timeout = 20'), /^warning 5: stop_timeout is only 20 ms$/],
      [file('run = /usr/sbin/nginx -c /a'), /^warning 0: component c daemonizes \(nginx without "daemon off;"\)/],
      [
        file(
          'ocf = a:IPaddr2 ip=10.0.0.9\n}\ncomponent = d {\nstart = /a\nstop = /b\nmonitor = /curl http://10.0.0.9/',
        ),
        /^warning 0: the monitor of component d uses the floating address 10.0.0.9/,
      ],
      [file('run = /a --daemonize yes'), /^warning 0: component c daemonizes \(--daemonize yes\)/],
      [file('run = /a', 'fence_delay = 1'), /^warning 0: fence_delay has no effect without a fence agent$/],
      [
        file('run = /a', 'node = n1 {\nfence = f\n}\nnode = m2 {\nfence = f\n}'),
        /n2 has no fencing.*\n.*node m2 has fencing, but runs no service/,
      ],
    ] as const) {
      assert.match(remarks(text), expected)
    }
  })

  it('is checked for programs that the host lacks, and for unknown fence parameters', () => {
    const model = readModel(file('run = /a\nmonitor = /b', 'node = n1 {\nfence = f ip=1 status-file=2 pasword=3\n}'))
    const read = (path: string) => Buffer.from(path.endsWith('/f') ? 'from fencing import *\n"status_file"' : '"ip"')
    assert.deepEqual(
      checkHost(model, { read, modeOf: path => (path === '/a' ? 0o755 : 0) }).map(({ message }) => message),
      [
        '/b of component c is not a program on this host',
        'the parameter pasword in the fence of node n1 has no effect',
      ],
    )
  })

  it('is checked for users that this host does not have', () => {
    const files = { read: () => Buffer.of(), runAgent: agentRunner() }
    const warning = (user: string) => checkHost(readModel(file(`run = /a\nuser = ${user}`)), files)[0]?.message
    assert.equal(warning('root'), undefined)
    assert.equal(warning('rediss'), 'the user rediss of component c is not on this host')
  })

  it('is checked against the metadata and validation action of its resource agents', () => {
    const metadata = `<parameter unique-group='a' name='ip'/><parameter name="port" unique-group="a"><parameter name="pid" unique="1">`
    const warnings = (second: string, code: number | undefined, actions = '') => {
      const model = readModel(file('ocf = a:b ip=1 port=2 pid=3', file(`ocf = a:b ${second}`).replace('= s', '= t')))
      const runAgent = (_: string, action: string) =>
        action === 'meta-data' ? { code: 0, output: metadata + actions } : { code, output: '03:00 ERROR: Bad port.' }
      return checkHost(model, { read: () => Buffer.of(), runAgent })
        .map(({ message, help }) => `${message}: ${help}`)
        .join('\n')
    }
    assert.equal(warnings('ip=1 port=4', 5), '')
    assert.match(warnings('port=2 ip=1', 0), /^the components c of s and c of t both have ip=1 port=2: .*$/)
    assert.match(warnings('pid=3', 0), /both have pid=3/)
    assert.equal(warnings('', 6), 'b rejects the parameters of component c: Bad port')
    assert.match(warnings('', undefined), /^component c cannot be validated/)
    assert.match(warnings('', 0, '<action timeout="1" name="promote"/>'), /never promoted: use Pacemaker/)
  })

  it('causes no warning for files that are on other nodes, or on a disk that is not mounted yet', () => {
    const service = file('run = /mount\n}\ncomponent = d {\nocf = a:b config=/srv/a')
    const runAgent = (_: string, action: string) => ({
      code: action === 'meta-data' ? 0 : 6,
      output: '<parameter name="config" unique="1">',
    })
    const count = (nodes: string) =>
      checkHost(readModel(service + service.replace('= s', '= t').replace('n1 n2', nodes)), {
        read: () => Buffer.of(),
        runAgent,
      }).length
    assert.deepEqual([count('n3'), count('n2 n3')], [0, 1])
  })

  it('causes a warning if it names a fabric fence agent such as fence_scsi, which is not supported', () => {
    const model = readModel(file('run = /a', 'node = n1 {\nfence = fence_scsi\n}'))
    const [warning] = checkHost(model, { read: () => Buffer.from('device_opt = ["fabric_fencing"]') })
    assert.equal(warning?.message, 'the fence agent /usr/sbin/fence_scsi is not supported')
  })

  it('is checked for missing agents, and for unknown or missing agent parameters', () => {
    const model = readModel(file('ocf = a:b adress=1', 'node = n1 {\nfence = fence_x\n}'))
    const read = (path: string) =>
      path.endsWith('/a/b') ? Buffer.from('<parameter name="address" required="1">') : assert.fail()
    assert.deepEqual(
      checkHost(model, { read }).map(({ message }) => message),
      [
        'the parameter adress of component c has no effect',
        'component c lacks the parameter address',
        'the fence agent /usr/sbin/fence_x is not on this host',
      ],
    )
  })
})
