// Drives a node's fence tests and notifications from a timer, so that no order or heartbeat waits for them. In: the
// local replica of the manager. Out: side commands, test results, and a log line when a service stays down.

import type { LogLevel } from '../../../base/log-types.js'
import { maskedReason } from '../../manager/explanations/masked-reasons.js'
import { AmfManager } from '../../manager/manager.js'
import { FenceTester } from '../fencing/fence-tester.js'
import type { Host } from '../host/host.js'
import type { AmfService } from '../manager-service.js'
import { type RunSideCommand, runSideCommand } from '../processes/side-command.js'
import { Notices } from './notices.js'
import { Notifier } from './notifier.js'

const POLL_MS = 1000

/** Returns a function that stops the monitoring, and kills its commands. */
export function startMonitoring(
  host: Host,
  node: string,
  service: AmfService,
  log: (level: LogLevel, message: string) => void,
): () => void {
  const run: RunSideCommand = (command, signal) => runSideCommand(host, command, signal)
  const tester = new FenceTester(host, node, { run, log, submit: command => service.submit(command) })
  const notices = new Notices(node)
  const notifier = new Notifier(run, message => log('warning', message))
  const poll = (): void => {
    const { accepted, isActive } = service
    const { manager } = accepted
    const context = AmfManager.contextOf(manager)
    if (context === undefined) return
    const now = host.monotonicMs()
    notifier.command = accepted.model?.notify
    for (const each of notices.poll(context, isActive, now)) {
      const notice = { ...each, message: maskedReason(context.state, each.message) }
      if (notice.event === 'service_down' && notice.status === 'firing')
        log('warning', notice.message.replaceAll('\n', ' '))
      notifier.send(notice)
    }
    if (isActive && manager.hasJoined(service.self)) {
      tester.poll(context, now)
      tester.publish(context)
    } else tester.cancel()
  }
  // The first state that this node sees separates old events from new ones.
  const listener = { changed(): void {}, activeChanged: poll }
  service.listen(listener)
  const timer = host.setInterval(poll, POLL_MS).unref()
  return () => {
    host.clearTimer(timer)
    service.unlisten(listener)
    tester.cancel()
    notifier.close()
  }
}
