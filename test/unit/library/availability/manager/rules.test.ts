// Each rule by which the manager decides is needed: without it, a history goes wrong.

import { type BrokenRule, testBrokenRules } from '../../../../support/mutants/broken-rules.js'

const BROKEN_RULES: readonly BrokenRule[] = [
  {
    words: 'a unit becomes active while another one may still be',
    file: 'library/availability/manager/handover',
    original: 'if (others.some(other => other.unit !== unit && other.mayBeActive && !isPlanned(other))) return false;',
    replacement: '',
    fault: /are active for/,
  },
  {
    words: 'nobody waits until a lost node has stopped',
    file: 'library/availability/manager/manager',
    original: 'scene.startTimer(lostTimer(nodeDn), node.endsWithinMs); } this.#decide();',
    replacement: 'this.#nodeHasEnded(scene, nodeDn); } this.#decide();',
    fault: /are active for/,
  },
  {
    words: 'a node counts as lost although it says that it is alive',
    file: 'library/availability/manager/manager',
    original: 'scene.stopTimer(lostTimer(nodeDn)); scene.startTimer(lostTimer(nodeDn), node.endsWithinMs);',
    replacement: '',
    fault: /does not know what runs/,
  },
  {
    words: 'others take over from a program that does not end',
    file: 'library/availability/manager/lifecycle',
    original: "this.#disable(unit, 'rebootsOnTerminationFailure'); return;",
    replacement: "this.#disable(unit, 'rebootsOnTerminationFailure');",
    fault: /are active for/,
  },
  {
    words: 'a component is ready for others while it is active',
    file: 'library/availability/manager/handover',
    original:
      'return this.#hasBothRoles(component) || !this.#scene.partsOf({ component }).some(part => part.mayBeActive);',
    replacement: 'return true;',
    fault: /becomes standby while it is active/,
  },
  {
    words: 'a component becomes active while it has other work',
    file: 'library/availability/manager/handover',
    original: 'needed.every(isThere) && !this.#mustGiveUpOthers(component)',
    replacement: 'needed.every(isThere)',
    fault: /becomes active while it is standby|times active/,
  },
  {
    words: 'a part becomes active before what it depends on',
    file: 'library/availability/manager/handover',
    original: 'needed.every(isThere) && !this.#mustGiveUpOthers(component)',
    replacement: '!this.#mustGiveUpOthers(component)',
    fault: /becomes active on .* before/,
  },
  {
    words: 'restarts are not counted',
    file: 'library/availability/manager/recovery',
    original: 'state.unitRestarts++;',
    replacement: '',
    fault: /does not come to rest/,
  },
  {
    words: 'failovers are not counted',
    file: 'library/availability/manager/recovery',
    original: 'state.failovers++; node.unitFailovers++;',
    replacement: '',
    fault: /does not come to rest/,
  },
  {
    words: 'a replica that begins with a snapshot forgets timers',
    file: 'library/availability/manager/state',
    original: 'return state;\n}\n//',
    replacement: 'state.timers.clear(); return state;\n}\n//',
    fault: /two replicas/,
  },
]

testBrokenRules('amf', BROKEN_RULES)
