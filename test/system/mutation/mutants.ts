// A mutator that works on lines. It relies on the formatter's spaces around operators, which the type syntax does not have.
import { stripTypeScriptTypes } from 'node:module'

/** A source with one line changed. */
export interface Mutant {
  /** The line before and after the change, which identifies the mutant. */
  readonly change: string
  readonly source: string
}

/** A pattern and its replacement, in which `$1` is the first group. */
export type Operator = readonly [RegExp, string]

const OPERATORS: readonly Operator[] = [
  [/ === /g, ' !== '],
  [/ !== /g, ' === '],
  [/ ([<>])= /g, ' $1 '],
  [/ ([<>]) /g, ' $1= '],
  [/ && /g, ' || '],
  [/ \|\| /g, ' && '],
  [/ \+ /g, ' - '],
  [/ - /g, ' + '],
  [/= true\b/g, '= false'],
  [/= false\b/g, '= true'],
  [/\bif \(/g, 'if (false && '],
  [/\??\.slice\(\)/g, ''],
  [/\.sort\((?:\w+|.*\))\)/g, ''],
  // A statement of one line that calls or assigns.
  [/(?<=^\s+)(?:await )?\w[\w.?]*(?:\(.*\)| = .*[^{(])$/g, ';'],
]

/** The first line of a function or a method. */
const DECLARATION = /^(export )?(async )?function |^ +private [\w* ]+\(|^ +(async \*?|protected )?\w+\(.*\)(: .*)? \{$/

function parses({ source }: Mutant): boolean {
  try {
    stripTypeScriptTypes(source)
    return true
  } catch {
    return false
  }
}

/** Returns one mutant for each match of each operator, and of those in `more`, unless it is a syntax error. */
export function mutantsOf(source: string, more: readonly Operator[] = []): Mutant[] {
  const lines = source.split('\n')
  return lines.flatMap((line, i) => {
    if (/^\s*(\/[/*]|\*|import )/.test(line)) return []
    return [...OPERATORS, ...more]
      .flatMap(([pattern, replacement]) =>
        [...line.matchAll(pattern)].map(({ index, 0: found, 1: group = '' }) => {
          const mutated = line.slice(0, index) + replacement.replace('$1', group) + line.slice(index + found.length)
          const scope = lines.slice(0, i + 1).findLast((each) => DECLARATION.test(each))
          const change = `${/(\w+)[(<]/.exec(scope ?? '')?.[1] ?? 'top'}: ${mutated.trim() === ';' ? `without ${line.trim()}` : mutated.trim()}`
          return { change, source: lines.with(i, mutated).join('\n') }
        }),
      )
      .filter(parses)
  })
}
