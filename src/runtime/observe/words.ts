// Text helpers that all explanations share.

/** Formats a node's id and name, such as 'node 3 (n3)'. */
export function named({ nodeId, name }: { readonly nodeId: number; readonly name: string }): string {
  return name === '' ? `node ${nodeId}` : `node ${nodeId} (${name})`
}

export function nodes(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`
}

/** Capitalizes the text and appends a full stop. */
export function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`
}
