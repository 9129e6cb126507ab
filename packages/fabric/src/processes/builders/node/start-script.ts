import type { Manifest } from './manifest.ts'

/** A start script that runs one Node.js program. */
export interface StartCommand {
  /** The program's path relative to the project; undefined for fabric-shim's own `fabric-chaincode-node`. */
  readonly file: string | undefined
  readonly args: readonly string[]
  /** The options for Node itself. */
  readonly flags: readonly string[]
  /** The variables that the script sets. */
  readonly env: Readonly<Record<string, string>>
}

const SHIM_PROGRAM = /(^|\/)fabric-chaincode-node$/
const ASSIGNMENT = /^([A-Za-z_]\w*)=(.*)$/
/** The options of Node that neither run code nor widen permissions. */
const HARMLESS_FLAG =
  /^--(max[-_](old|semi)[-_]space[-_]size=\d+|stack[-_]size=\d+|enable-source-maps|unhandled-rejections=[a-z-]+|(no|trace)-(warnings|deprecation))$/
/** Commands that may precede the program without mattering to it: shell tracing, messages, and the build, which has run. */
const PREAMBLE = /^(set -\w+|echo( [^;|<>]*)?|npm run build|tsc)$/
const MAX_SCRIPT_DEPTH = 8

/**
 * Reads the script that `npm start` would run. A confined process cannot have a shell, so the script must come down to
 * one Node.js program.
 *
 * @returns undefined if it needs a shell or another program
 */
export function parseStartScript(script: string, scripts: Manifest['scripts'], depth = 0): StartCommand | undefined {
  const commands = script.split('&&').map((command) => command.trim())
  const last = commands.pop()!
  if (depth > MAX_SCRIPT_DEPTH || /[;|&<>`\\\n]/.test(last) || !commands.every((each) => PREAMBLE.test(each))) return undefined
  const words = (last.match(/(?:[^\s'"]+|'[^']*'|"[^"]*")+/g) ?? []).map((word) => word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'))
  const env: Record<string, string> = {}
  for (; words.length > 0; words.shift()) {
    const [, name, value] = ASSIGNMENT.exec(words[0]!) ?? []
    if (name !== undefined) env[name] = value!
    else if (!['env', 'cross-env', 'exec', 'npx'].includes(words[0]!)) break
  }
  if (Object.values(env).some((value) => value.includes('$'))) return undefined
  const [program = '', ...rest] = words
  // The peer makes the connection, so the options of the `server` command, which are often variables, do not matter.
  if (SHIM_PROGRAM.test(program)) return { file: undefined, args: ['start', ...modulePath(rest)], flags: [], env }
  if (program === 'npm' && rest.length === 2 && rest[0] === 'run' && Object.hasOwn(scripts, rest[1]!)) {
    const inner = parseStartScript(scripts[rest[1]!]!, scripts, depth + 1)
    return inner && { ...inner, env: { ...env, ...inner.env } }
  }
  const at = rest.findIndex((word) => !HARMLESS_FLAG.test(word))
  const file = rest[at]
  if (program !== 'node' || file === undefined || file.startsWith('-') || last.includes('$')) return undefined
  const [flags, args] = [rest.slice(0, at), rest.slice(at + 1)]
  return { file: SHIM_PROGRAM.test(file) ? undefined : file, args, flags, env }
}

function modulePath(args: readonly string[]): string[] {
  return args.filter((arg, i) => arg.startsWith('--module-path') || args[i - 1] === '--module-path')
}
