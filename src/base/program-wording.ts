// Lets a program adapt the advice in diagnoses to its own settings. corosync-node has no corosync.conf, and its
// diagnoses reach users through clients, tools and the status page. In: text for an operator. Out: the program's text.

let adapt = (text: string): string => text

/** Applies to every node in this process. Applying `rewrite` to its own result must change nothing. */
export function setProgramWording(rewrite: (text: string) => string): void {
  adapt = rewrite
}

export function inProgramWording(text: string): string {
  return adapt(text)
}
