/**
 * Joins a namespace and a key with a space. The UTF-8 bytes of the results sort by namespace and then by key: characters
 * of the namespace up to `!` are written as `!` and two hex digits, so the space is less than any of them.
 */
export function statePath(namespace: string, key: string): string {
  return `${namespace.replace(/[^"-\uffff]/g, (each) => `!${each.charCodeAt(0).toString(16).padStart(2, '0')}`)} ${key}`
}

/** Returns the least string that follows every path of a namespace. */
export function statePathEnd(namespace: string): string {
  return `${statePath(namespace, '').slice(0, -1)}!`
}

/** The inverse of {@link statePath}. */
export function splitStatePath(path: string): { readonly namespace: string; readonly key: string } {
  const end = path.indexOf(' ')
  const namespace = path.slice(0, end).replace(/!(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
  return { namespace, key: path.slice(end + 1) }
}
