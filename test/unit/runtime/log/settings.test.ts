import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { LoggingConfiguration, SubsystemLogging } from '../../../../src/engine/config/types.js'
import { LogFilter } from '../../../../src/runtime/log/filter.js'
import { DEFAULT_LOGGING, facilityNumber, ruleOf } from '../../../../src/runtime/log/settings.js'

const { global } = DEFAULT_LOGGING

function settings(parts: Partial<LoggingConfiguration>): LoggingConfiguration {
  return { ...DEFAULT_LOGGING, ...parts }
}

function sections(parts: Record<string, Partial<SubsystemLogging>>): ReadonlyMap<string, SubsystemLogging> {
  return new Map(Object.entries(parts).map(([name, part]) => [name, { ...global, ...part }]))
}

describe('the log settings of a subsystem', () => {
  it('come from the section with its exact name, or else from the top level', () => {
    const subsystems = sections({ TOTEM: { fileLevel: 'debug' } })
    assert.equal(ruleOf(settings({ subsystems }), 'TOTEM').fileLevel, 'debug')
    assert.equal(ruleOf(settings({ subsystems }), 'totem').fileLevel, 'info')
  })
})

describe('a syslog facility name', () => {
  it('maps to the standard syslog number', () => {
    const numbers = { kern: 0, daemon: 3, auth: 4, cron: 9, authpriv: 10, ftp: 11, local0: 16, local7: 23, nonsense: 3 }
    for (const [name, number] of Object.entries(numbers)) assert.equal(facilityNumber(name), number, name)
  })
})

describe('the log level filter', () => {
  it('passes every level that the most verbose destination accepts', () => {
    const filter = LogFilter.of(settings({ global: { ...global, syslogLevel: 'debug', fileLevel: 'error' } }))
    assert.equal(filter.enabled('debug', 'TOTEM'), true)
    assert.equal(filter.enabled('trace', 'TOTEM'), false)
  })
  it('ignores a destination that is off', () => {
    const filter = LogFilter.of(
      settings({ toSyslog: false, global: { ...global, syslogLevel: 'debug', fileLevel: 'error' } }),
    )
    assert.equal(filter.enabled('warning', 'TOTEM'), false)
    assert.equal(filter.enabled('error', 'TOTEM'), true)
  })
  it('passes nothing when all destinations are off', () => {
    const filter = LogFilter.of(settings({ toSyslog: false, toStderr: false, global: { ...global, toFile: true } }))
    assert.equal(filter.enabled('emerg', 'MAIN'), false)
  })
  it('applies the log file level of a subsystem to that subsystem only', () => {
    const subsystems = sections({ CPG: { toFile: true, logFile: '/x', fileLevel: 'debug' } })
    const filter = LogFilter.of(settings({ toSyslog: false, toStderr: false, subsystems }))
    assert.equal(filter.enabled('debug', 'CPG'), true)
    assert.equal(filter.enabled('emerg', 'TOTEM'), false)
  })
  it('behaves the same after it is cloned to another thread', () => {
    const filter = LogFilter.of(settings({ subsystems: sections({ CPG: { fileLevel: 'trace' } }) }))
    const copy = new LogFilter(structuredClone(filter.state))
    assert.equal(copy.enabled('trace', 'CPG'), true)
    assert.equal(copy.enabled('debug', 'TOTEM'), false)
  })
})
