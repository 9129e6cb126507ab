// Reads the ports from their source, because optional members, parameters and docstrings do not exist at run time.
import { globSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { parseAst } from 'vitest/node'

/** The parts of the TypeScript syntax tree that are used here. */
interface Syntax {
  readonly type: string
  readonly start: number
  readonly name?: string
  readonly optional?: boolean
  readonly id?: Syntax
  readonly key?: Syntax
  readonly declaration?: Syntax
  readonly extends?: readonly { readonly expression: Syntax }[]
  readonly body?: { readonly body: readonly Syntax[] }
  readonly members?: readonly Syntax[]
  readonly params?: readonly Syntax[]
  readonly returnType?: Syntax
  readonly typeAnnotation?: Syntax
  readonly elementType?: Syntax
  readonly typeName?: Syntax
  readonly typeArguments?: Syntax
}

const source = globSync(fileURLToPath(new URL('../../api/src/ports/*.ts', import.meta.url)))
  .flatMap(
    (path) => readFileSync(path, 'utf8').match(/(^\/\*\*((?!\*\/)[\s\S])*\*\/\n)?^export interface [\s\S]*?(^\}|\{\})$/gm) ?? [],
  )
  .join('\n')
const interfaces = new Map(
  (parseAst(source, { lang: 'ts' }).body as unknown as Syntax[]).map((each) => [each.declaration!.id!.name!, each]),
)

/** Returns a type without the promises and arrays around it. */
function unwrapped(type: Syntax | undefined): Syntax | undefined {
  const inner = /^(Promise|Awaitable)$/.test(type?.typeName?.name ?? '')
    ? type!.typeArguments!.params![0]
    : (type?.typeAnnotation ?? type?.elementType)
  return inner === undefined ? type : unwrapped(inner)
}

const withBases = (name: string): string[] =>
  interfaces.has(name)
    ? [name, ...(interfaces.get(name)!.declaration!.extends ?? []).flatMap(({ expression }) => withBases(expression.name!))]
    : []
const ownMembers = (name: string) => interfaces.get(name)!.declaration!.body!.body
const membersOf = (name = ''): Syntax[] => withBases(name).flatMap(ownMembers)

/** Returns the name of the interface with methods that a member returns or holds. */
function portOf(member: Syntax): string | undefined {
  const name = unwrapped(member.returnType ?? member.typeAnnotation)?.typeName?.name
  return membersOf(name).some(({ params }) => params !== undefined) ? name : undefined
}

/**
 * Returns what a call can pass or leave out: each parameter, and each optional field of one. The compiler demands the other fields. Each
 * comes with the test of whether a list of arguments has it.
 */
function inputsOf(port: string, method: Syntax): [string, (args: readonly unknown[]) => boolean][] {
  return (method.params ?? []).flatMap((parameter, i) => {
    const id = `${port}.${method.key!.name}(${parameter.name})`
    const type = unwrapped(parameter.typeAnnotation)!
    const fields = (type.members ?? membersOf(type.typeName?.name)).flatMap(({ optional, key }) => (optional ? key!.name! : []))
    return [undefined, ...fields].map((field): [string, (args: readonly unknown[]) => boolean] =>
      field === undefined
        ? [id, (args) => args[i] !== undefined]
        : [`${type.typeName?.name ?? id}.${field}`, (args) => [args[i]].flat().some((each) => Object(each)[field] !== undefined)],
    )
  })
}

/** Returns some ports, and all that they return. */
export function reachable(roots: readonly string[]): string[] {
  const ports = new Set(roots)
  for (const port of ports) for (const member of membersOf(port)) ports.add(portOf(member) ?? port)
  return [...ports]
}

/** Returns `Port.member`, `Port.member(parameter)` and `Options.field` for all that a port has. */
export const surfaceOf = (port: string): string[] =>
  membersOf(port).flatMap((member) => [`${port}.${member.key!.name}`, ...inputsOf(port, member).map(([id]) => id)])

/** Returns a view of an implementation that reports each part of the port's surface that is used. */
export function recorded<T>(port: string, implementation: T, onUse: (id: string) => void): T {
  const members = new Map(
    membersOf(port).map((each) => [each.key!.name, { returns: portOf(each), inputs: inputsOf(port, each) }]),
  )
  return new Proxy(Object.create(implementation as object), {
    get(_, key: string) {
      const member = (implementation as Record<string, unknown>)[key]
      const { returns, inputs = [] } = members.get(key) ?? {}
      const wrap = (result: unknown): unknown => {
        if (returns === undefined || result === undefined) return result
        return result instanceof Promise ? result.then(wrap) : recorded(returns, result, onUse)
      }
      if (typeof member !== 'function') {
        // A method that is missing was only looked for.
        if (!membersOf(port).some((each) => each.key!.name === key && each.params)) onUse(`${port}.${String(key)}`)
        return wrap(member)
      }
      return (...args: unknown[]) => {
        onUse(`${port}.${String(key)}`)
        for (const [id, isGiven] of inputs) if (isGiven(args)) onUse(id)
        return wrap(member.apply(implementation, args))
      }
    },
  })
}

/** Returns the error codes of a docstring, and its list items, `@throws` tags and sentences that state an obligation. */
function claimsAt({ start }: Syntax): string[] {
  const before = source.slice(0, start).trimEnd()
  if (!before.endsWith('*/')) return []
  const text = before
    .slice(before.lastIndexOf('/**') + 3, -2)
    .replaceAll(/\s*\n\s*\*?|\s+/g, ' ')
    .replaceAll(/ +/g, ' ')
  return text
    .trim()
    .split(/(?<=\.) (?=[A-Z`])| (?=@|- )/)
    .flatMap((sentence) => {
      const codes = sentence.match(/\b[A-Z]+_[A-Z_]+\b/g) ?? []
      const isRule =
        /\b(must|never|cannot be|always|atomically|durably|(when|once) .* durable)\b|^- |^No /i.test(sentence) ||
        (sentence.startsWith('@throws') && codes.length === 0)
      return [...codes, ...(isRule && !sentence.endsWith(':') ? [sentence] : [])]
    })
}

/** Returns the documented rules of a port, as `Port.member: text`. */
export const claimsOf = (port: string): string[] =>
  withBases(port).flatMap((name) => [
    ...claimsAt(interfaces.get(name)!).map((claim) => `${name}: ${claim}`),
    ...ownMembers(name).flatMap((member) => claimsAt(member).map((claim) => `${name}.${member.key!.name}: ${claim}`)),
  ])
