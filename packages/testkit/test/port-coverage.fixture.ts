// Reads the ports from their source, because optional members, parameters and docstrings do not exist at run time.
import { globSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { inspect } from 'node:util'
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

/** A parameter, or a field of one. */
interface Input {
  readonly id: string
  readonly index: number
  readonly field?: string
}

function inputsOf(port: string, method: Syntax): Input[] {
  return (method.params ?? []).flatMap((parameter, index) => {
    const id = `${port}.${method.key!.name}(${parameter.name})`
    const type = unwrapped(parameter.typeAnnotation)!
    const members = type.members ?? membersOf(type.typeName?.name)
    // The host's own ports are not data. Only what is optional in them can be left out.
    const isData = members.filter(({ params, optional }) => params !== undefined && !optional).length === 0
    const fields = members.flatMap(({ optional, key }) => (optional || isData ? (key?.name ?? []) : []))
    return [{ id, index }, ...fields.map((field) => ({ id: `${type.typeName?.name ?? id}.${field}`, index, field }))]
  })
}

/** Returns whether a value is a function, a signal, a socket or a port, which a rule can pass but not vary. */
const isOpaque = (value: unknown): boolean =>
  typeof value === 'function' ||
  value instanceof EventTarget ||
  (value instanceof Object &&
    !ArrayBuffer.isView(value) &&
    Object.values(value)
      .slice(0, 30)
      .some((each) => typeof each === 'function'))

const print = (value: unknown): string =>
  isOpaque(value) ? '' : inspect(value, { depth: 3, maxArrayLength: 64, maxStringLength: 200 })

/** What the rules have done with the ports. */
export class Usage {
  readonly used = new Set<string>()
  readonly varied = new Set<string>()
  /** The value that each input had in the current rule, by its ID and the parameters that identify the subject of the call. */
  private values: Map<string, string> | undefined

  /** Call it before each rule. */
  begin(isCounted: boolean): void {
    this.values = isCounted ? new Map() : undefined
  }

  member(id: string): void {
    if (this.values !== undefined) for (const each of [this.used, this.varied]) each.add(id)
  }

  /**
   * A plugin can ignore an input that is always the same, or that changes only together with a name. So an input counts as varied once
   * a single rule has given it two values, and for a field, while the call's parameters of type string were the same.
   */
  call(inputs: readonly Input[], args: readonly unknown[]): void {
    const { used, varied, values } = this
    for (const { id, index, field } of values === undefined ? [] : inputs) {
      if (varied.has(id)) continue
      const names = field === undefined ? [] : args.filter((each) => typeof each === 'string')
      const key = [id, ...names].join()
      for (const value of field === undefined ? [args[index]] : [args[index]].flat().map((each) => Object(each)[field])) {
        const printed = print(value)
        if (isOpaque(value) || (values!.get(key) ?? printed) !== printed) varied.add(id)
        if (value !== undefined || varied.has(id)) used.add(id)
        values!.set(key, printed)
      }
    }
  }
}

/** Returns some ports, and all that they return. */
export function reachable(roots: readonly string[]): string[] {
  const ports = new Set(roots)
  for (const port of ports) for (const member of membersOf(port)) ports.add(portOf(member) ?? port)
  return [...ports]
}

/** Returns `Port.member`, `Port.member(parameter)` and `Options.field` for all that a port has. */
export const surfaceOf = (port: string): string[] =>
  membersOf(port).flatMap((member) => [`${port}.${member.key!.name}`, ...inputsOf(port, member).map(({ id }) => id)])

/** Returns a view of an implementation that reports each part of the port's surface that is used. */
export function recorded<T>(port: string, implementation: T, usage: Usage): T {
  const members = new Map(
    membersOf(port).map((each) => [each.key!.name, { returns: portOf(each), inputs: inputsOf(port, each) }]),
  )
  return new Proxy(Object.create(implementation as object), {
    get(_, key: string) {
      const member = (implementation as Record<string, unknown>)[key]
      const { returns, inputs = [] } = members.get(key) ?? {}
      const wrap = (result: unknown): unknown => {
        if (returns === undefined || result === undefined) return result
        return result instanceof Promise ? result.then(wrap) : recorded(returns, result, usage)
      }
      if (typeof member !== 'function') {
        // A method that is missing was only looked for.
        if (!membersOf(port).some((each) => each.key!.name === key && each.params)) usage.member(`${port}.${String(key)}`)
        return wrap(member)
      }
      return (...args: unknown[]) => {
        usage.member(`${port}.${String(key)}`)
        usage.call(inputs, args)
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
