/** What to do with code that was written for release 0.3, in which everything was imported from one package. */
export const PORTING_ADVICE = 'port it as the changelog describes under "Port code to the new packages"'

/** Returns advice to append to the message if a module failed to load because of an import of `@heddle/core`, and otherwise ''. */
export function portingHint(cause: unknown): string {
  const isAboutCore = /'@heddle\/core[/']|@heddle[\\/]core[\\/]package\.json/.test(String((cause as Error | undefined)?.message))
  return isAboutCore ? `; if it was written for Heddle 0.3, ${PORTING_ADVICE}` : ''
}
