// Environment variables in configuration values, with the syntax of Compose files (compose-spec, "Interpolation").

export type Variables = Readonly<Record<string, string | undefined>>

/** An escaped reference, a reference with its name, operator and argument, or the start of a malformed one. */
const REFERENCE = /\$\$\{|\$\{([A-Za-z_]\w*)(?:(:?[-?])((?:(?!\$\{)[^}])*))?\}|\$\{[A-Za-z_]/g

/** Returns the names of the variables that a text refers to. */
export function variablesIn(text: string): string[] {
  return [...text.matchAll(REFERENCE)].flatMap(([, name]) => name ?? [])
}

/** Replaces the references in a text. `report` gets the problems, which never quote a value. */
export function expandText(text: string, variables: Variables, report: (message: string) => void): string {
  return text.replace(REFERENCE, (match, name?: string, operator = '', argument = '') => {
    if (match === '$${') return '${'
    if (name === undefined) {
      report('has a malformed variable; write ${NAME}, ${NAME:-default} or ${NAME:?message}, or $${ for the text ${')
      return match
    }
    const value = Object.hasOwn(variables, name) ? variables[name] : undefined
    if (value !== undefined && (value !== '' || !operator.startsWith(':'))) return value
    if (!operator.endsWith('-'))
      report(
        `needs the environment variable ${name}, which is ${value === '' ? 'empty' : 'not set'}${argument && `: ${argument}`}`,
      )
    return argument
  })
}
