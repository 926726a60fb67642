// Words that all explanations share.

/** 'node 3 (n3)'. */
export function named({ nodeId, name }: { readonly nodeId: number; readonly name: string }): string {
  return name === '' ? `node ${nodeId}` : `node ${nodeId} (${name})`
}

/** Begins with a capital, ends with a full stop. */
export function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`
}
