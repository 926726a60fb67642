import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { frameMtu } from '../../../../src/engine/config/derive.js'
import { DEFAULT_TOTEM_PARAMETERS } from '../../../../src/engine/totem/parameters.js'
import { configured, firstProblem, loadText } from '../../../support/engine/config-host.js'
import { fc } from '../../../support/properties.js'

function file(totem: string, nodes = 1): string {
  const node = (i: number) => `node {\nring0_addr: 127.0.0.${i + 1}\nnodeid: ${i + 1}\n}\n`
  const list = Array.from({ length: nodes }, (_, i) => node(i)).join('')
  return `totem {\nversion: 2\ntransport: udpu\n${totem}\n}\nnodelist {\n${list}}\n`
}

function parameters(totem: string, nodes = 1) {
  return configured(file(totem, nodes)).totem
}

function message(totem: string): string {
  return firstProblem(file(totem)).message.replace('parse error in config: ', '')
}

describe('the Totem parameters derived from corosync.conf', () => {
  it('hold an idle token early as token_parking says, by default unless seqno_unchanged_const is set above 4', () => {
    const rotations = 'seqno_unchanged_const: 5'
    const texts = ['', 'seqno_unchanged_const: 4', rotations, `${rotations}\ntoken_parking: yes`, 'token_parking: no']
    assert.deepEqual(
      texts.map(text => parameters(text, 2).parksToken),
      [true, true, false, true, false],
    )
  })

  it('enable the low-latency fast path only if the file sets "fast_path: yes"', () => {
    const texts = ['', 'fast_path: no', 'fast_path: yes']
    assert.deepEqual(
      texts.map(text => parameters(text, 2).usesFastPath),
      [false, false, true],
    )
    assert.match(message('fast_path: on'), /Invalid totem.fast_path. Should be yes or no/)
  })

  it('have the defaults of corosync 3.x if the file sets none', () => {
    assert.deepEqual(parameters('netmtu: 1500', 2), {
      ...DEFAULT_TOTEM_PARAMETERS,
      windowOffer: 300,
      repeatsEarly: true,
      parksToken: true,
      delaysReadmission: true,
      usesDeathNotices: true,
      removesDeadDaemons: false,
    })
  })

  it('enable ring forwarding for "ring_forwarding: yes", and for "auto" unless max_messages is set', () => {
    const lines = [
      '',
      'ring_forwarding: no',
      'ring_forwarding: auto',
      'max_messages: 20\nring_forwarding: auto',
      'max_messages: 20\nring_forwarding: yes',
    ]
    assert.deepEqual(
      lines.map(line => parameters(line, 3).forwardsBulk),
      [false, false, true, false, true],
    )
  })

  it('follow the settings remove_dead_daemons and remove_silent_hosts', () => {
    const { usesDeathNotices, removesDeadDaemons, removesSilentHosts } = parameters(
      'remove_dead_daemons: no\nremove_silent_hosts: yes',
      2,
    )
    assert.deepEqual([usesDeathNotices, removesDeadDaemons, removesSilentHosts], [false, false, true])
    assert.equal(parameters('remove_dead_daemons: yes').removesDeadDaemons, true)
  })

  it('use larger frames on loopback addresses', () => {
    assert.equal(parameters('', 2).netMtu, 8982)
    assert.equal(configured(file('transport: knet', 2)).totem.netMtu, 65536)
  })

  it('offer a larger flow control window only if none is configured and packets are small', () => {
    for (const totem of ['window_size: 50', 'max_messages: 17', 'netmtu: 32000', 'transport: knet']) {
      assert.equal(parameters(totem, 2).windowOffer, 0, totem)
    }
    assert.equal(parameters('netmtu: 4500', 2).windowOffer, 300)
    assert.equal(parameters('netmtu: 8982', 2).windowOffer, 150)
  })

  it('scale the timeouts with the token timeout and the number of nodes', () => {
    const five = parameters('token: 5000\ntoken_coefficient: 500', 5)
    assert.deepEqual(
      [five.tokenTimeoutMs, five.tokenRetransmitMs, five.holdMs, five.consensusMs, five.tokenWarningMs],
      [6500, 1547, 1227, 7800, 4875],
    )
    const three = parameters('token: 1000', 3)
    assert.deepEqual(
      [three.tokenTimeoutMs, three.tokenRetransmitMs, three.holdMs, three.consensusMs],
      [1650, 392, 303, 1980],
    )
    assert.equal(parameters('token: 1000\ntoken_coefficient: 0', 5).tokenTimeoutMs, 1000)
  })

  it('can be set explicitly, where 0 selects the default', () => {
    const given = parameters('token_retransmit: 100\nhold: 50\nconsensus: 40\njoin: 40\nmerge: 0\nsend_join: 0')
    assert.deepEqual(
      [given.tokenRetransmitMs, given.holdMs, given.consensusMs, given.joinMs, given.mergeMs, given.sendJoinMs],
      [100, 50, 40, 40, 200, 0],
    )
  })

  it('are rejected if a timeout is below its minimum', () => {
    const minimum: Record<string, [number, string]> = {
      max_network_delay: [30, 'max_network_delay'],
      token: [30, 'token timeout'],
      token_retransmit: [30, 'token retransmit timeout'],
      hold: [14, 'token hold timeout'],
      join: [30, 'join timeout'],
      consensus: [30, 'consensus timeout'],
      merge: [30, 'merge timeout'],
      downcheck: [30, 'downcheck timeout'],
    }
    for (const [key, [min, name]] of Object.entries(minimum)) {
      assert.equal(
        message(`${key}: ${min - 1}`),
        `The ${name} parameter (${min - 1} ms) may not be less than (${min} ms).`,
      )
      const atBound = loadText(file(key === 'token' ? '' : `${key}: ${min}\n${key === 'consensus' ? 'join: 30' : ''}`))
      assert.ok(atBound.ok, key)
    }
  })

  it('are rejected if the token timeout is too short to derive the other timeouts', () => {
    assert.ok(loadText(file('token: 126')).ok)
    assert.equal(message('token: 125'), 'Not appropriate token or token_retransmits_before_loss_const value set')
    assert.match(firstProblem(file('token: 125')).help, /raise token to 126/)
    assert.ok(loadText(file('token: 125\ntoken_retransmit: 40')).ok)
  })

  it('are rejected if they are inconsistent, such as a consensus timeout below the join timeout', () => {
    assert.equal(
      message('join: 5000'),
      'The consensus timeout parameter (3600 ms) may not be less than join timeout (5000 ms).',
    )
    assert.ok(loadText(file('consensus: 40\njoin: 40')).ok)
    assert.equal(
      message('token_warning: 101'),
      'The token warning parameter (101%) must be between 0 (disabled) and 100.',
    )
    assert.equal(parameters('token_warning: 0').tokenWarningMs, 0)
  })

  it('are validated in the same order as by the C daemon', () => {
    assert.match(message('downcheck: 1\njoin: 1\nmax_network_delay: 1'), /max_network_delay/)
    assert.match(message('downcheck: 1\njoin: 1'), /join timeout/)
  })

  it('always fit in an unsigned 32-bit integer, whatever the input', () => {
    const number = fc.oneof(fc.integer({ min: 0, max: 0xffffffff }), fc.constantFrom(0, 1, 30, 126, 0xffffffff))
    fc.assert(
      fc.property(number, number, number, fc.integer({ min: 1, max: 12 }), (token, coefficient, retransmits, nodes) => {
        const result = loadText(
          file(
            `token: ${token}\ntoken_coefficient: ${coefficient}\ntoken_retransmits_before_loss_const: ${retransmits}`,
            nodes,
          ),
        )
        if (!result.ok) return
        for (const [name, value] of Object.entries(result.configuration.totem)) {
          if (typeof value === 'number') assert.ok(Number.isInteger(value) && value >= 0 && value <= 0xffffffff, name)
        }
      }),
    )
  })
})

describe('Totem heartbeats', () => {
  it('are off by default, and can be enabled with a timeout below the token timeout', () => {
    assert.equal(parameters('').heartbeatMs, 0)
    assert.equal(parameters('heartbeat_failures_allowed: 3').heartbeatMs, 2192)
  })

  it('stay off, with a warning, if their timeout would not be below the token timeout', () => {
    const { totem, warnings } = configured(file('heartbeat_failures_allowed: 100'))
    assert.equal(totem.heartbeatMs, 0)
    assert.match(
      warnings[0]?.message ?? '',
      /^total heartbeat_timeout \(71450 ms\) is not less than token timeout \(3000 ms\)/,
    )
  })
})

describe('boolean options in corosync.conf', () => {
  it('accept yes and no, and use the default for any other value', () => {
    const configuration = configured(file('block_unlisted_ips: no\ncancel_token_hold_on_retransmit: yes'))
    assert.equal(configuration.blockUnlistedIps, false)
    assert.equal(configuration.totem.cancelTokenHoldOnRetransmit, true)
    const other = configured(file('block_unlisted_ips: off\ncancel_token_hold_on_retransmit: on'))
    assert.equal(other.blockUnlistedIps, true)
    assert.equal(other.totem.cancelTokenHoldOnRetransmit, false)
  })

  it('include system.udp_offload, which is on by default and can be turned off', () => {
    assert.equal(configured(file('')).udpOffload, true)
    assert.equal(configured(`${file('')}system {\nudp_offload: no\n}\n`).udpOffload, false)
    assert.equal(configured(file('wire: 3')).wire, '3')
  })
})

describe('the configuration loader', () => {
  it("maps general totem, quorum, system and qb keys to the daemon's settings", () => {
    const configuration = configured(
      `${file('config_version: 12345678901234567890\ncluster_name: demo\nip_dscp: ef\nnetmtu: 1400')}
quorum {
provider: corosync_votequorum
}
system {
sched_rr: no
priority: min
move_to_root_cgroup: no
state_dir: /var/tmp
}
qb {
ipc_type: socket
}
`,
    )
    assert.equal(configuration.configVersion, 12345678901234567890n)
    assert.equal(configuration.clusterName, 'demo')
    assert.equal(configuration.ipDscp, 46)
    assert.equal(configuration.netMtu, 1400)
    assert.equal(configuration.totem.netMtu, 1400)
    assert.equal(configuration.quorumProvider, 'corosync_votequorum')
    assert.equal(configuration.stateDir, '/var/tmp')
    assert.equal(configuration.ipcType, 'socket')
    assert.deepEqual(configuration.scheduling, { roundRobin: false, priority: 'min', moveToRootCgroup: 'no' })
  })

  it('takes the IPC name prefix from the file, or else from the environment', () => {
    const prefix = (text: string, environment: Record<string, string>) => {
      const result = loadText(file('') + text, undefined, { environment })
      return result.ok ? result.configuration.ipcPrefix : result.problems[0]?.message
    }
    const section = (value: string) => `system {\n  ipc_prefix: ${value}\n}\n`
    assert.equal(prefix('', {}), '')
    assert.equal(prefix('', { COROSYNC_IPC_PREFIX: 'b-' }), 'b-')
    assert.equal(prefix(section('a-'), { COROSYNC_IPC_PREFIX: 'b-' }), 'a-')
    assert.equal(prefix(section('a/b'), {}), "Invalid IPC name prefix: 'a/b'")
    assert.equal(prefix('', { COROSYNC_IPC_PREFIX: 'x'.repeat(64) }), 'x'.repeat(64))
    assert.equal(prefix('', { COROSYNC_IPC_PREFIX: 'x'.repeat(65) }), `Invalid IPC name prefix: '${'x'.repeat(65)}'`)
  })

  it('takes the state directory from the environment when the file does not name one', () => {
    const directory = (environment: Record<string, string>) => {
      const result = loadText(file(''), undefined, { environment })
      return result.ok ? result.configuration.stateDir : undefined
    }
    assert.equal(directory({}), '/var/lib/corosync')
    assert.equal(directory({ COROSYNC_RUN_DIR: '/run/c' }), '/run/c')
    assert.equal(directory({ COROSYNC_RUN_DIR: '/run/c', STATE_DIRECTORY: '/state' }), '/state')
  })

  it('defers some errors, such as an unknown quorum provider, until the daemon starts', () => {
    const refusals = (text: string) =>
      configured(`${file('')}${text}`).refusals.map(({ key, exitCode }) => [key, exitCode])
    assert.deepEqual(refusals('system {\npriority: high\n}\n'), [['system.priority', 8]])
    assert.deepEqual(refusals('quorum {\nprovider: corosync_magic\n}\n'), [['quorum.provider', 20]])
    assert.deepEqual(refusals('quorum {\nprovider: testquorum\n}\n'), [['quorum.provider', 20]])
    assert.deepEqual(refusals('quorum {\nprovider: corosync_ykd\n}\n'), [])
  })

  it('warns of configuration plug-ins that are named in the environment', () => {
    const warned = (iface: string) => {
      const result = loadText(file(''), undefined, { environment: { COROSYNC_DEFAULT_CONFIG_IFACE: iface } })
      return result.ok && result.configuration.warnings.length
    }
    assert.equal(warned('corosync_parser'), 0)
    assert.equal(warned('xmlconfig:corosync_parser'), 1)
  })

  it('warns of corosync 1.x keys that have no effect', () => {
    const messages = configured(
      `${file('crypto_type: nss\ncrypto_accept: new\nvsftype: other\nvsftype: odd')}aisexec {\ndefaultservices: no\n}\n`,
    ).warnings.map(warning => warning.message)
    for (const word of ['crypto_type: nss', 'crypto_accept: new', 'vsftype: odd', 'defaultservices: no']) {
      assert.ok(
        messages.some(text => text.includes(word)),
        word,
      )
    }
    assert.match(messages[4] ?? '', /wire: 2\.4/)
    assert.equal(messages.length, 5)
  })
})

describe('the frame size derived from netmtu', () => {
  it('leaves room for the IP headers on IPv6, but equals netmtu on IPv4', () => {
    for (const transport of ['udp', 'udpu'] as const) {
      assert.equal(frameMtu(1500, transport, 4), 1500)
      // 1452 - 90 is the packet, 45 its header, 45 a recovery wrapper, 48 the headers of IPv6 and UDP: 1500 in all.
      assert.equal(frameMtu(1500, transport, 6) - 90 + 45 + 45 + 48, 1500)
    }
  })

  it('equals netmtu with knet, which fragments packets itself', () => {
    assert.equal(frameMtu(65_536, 'knet', 6), 65_536)
  })
})
