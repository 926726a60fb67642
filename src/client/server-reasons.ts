// States a cause once, although several servers report it. In: one message for each server. Out: one text.

/** The server's address, with the resolved one if a name has several, or the path of its socket. */
const SERVER_MESSAGE = /^((?:cannot connect: )?)(\S+:\d+(?: \(\S+\))?|\/[^\s:]+)(:? .*)$/s

/** For example, `a:1: ECONNREFUSED` and `b:1: ECONNREFUSED` become `a:1, b:1: ECONNREFUSED`. The order is kept. */
export function joinServerReasons(messages: readonly string[]): string {
  const causes = new Map<string, { readonly before: string; readonly servers: Set<string>; readonly after: string }>()
  for (const message of messages) {
    const [, before = message, server = '', after = ''] = SERVER_MESSAGE.exec(message) ?? []
    const key = `${before}\0${after}`
    if (!causes.has(key)) causes.set(key, { before, servers: new Set(), after })
    causes.get(key)!.servers.add(server)
  }
  return Array.from(causes.values(), ({ before, servers, after }) => before + [...servers].join(', ') + after).join(
    '; ',
  )
}
