// This release accepts the secrets and the marker that an earlier release has left on a host.

import { describe } from 'node:test'
import { testHostFiles } from '../../support/releases/host-files.js'
import { filesOf } from '../../support/releases/read-state.js'

describe('a host with the files of 0.2.0', { timeout: 300_000 }, () => testHostFiles(filesOf('0.2.0')))
