import { SourceMap, type SourceMapping } from 'node:module'
import { posix } from 'node:path'
import type { Program } from './program.ts'

/** The file name of the sandbox's own code. */
export const PRELUDE_NAME = 'sandbox:prelude'
/** The first line of every module's script. */
export const MODULE_HEADER = '(function (exports, require, module, __filename, __dirname) {\n'

/** A frame as QuickJS writes it: `at name (file:line:column)` or `at file:line:column`. */
const FRAME = /^( {4}at (?:[^(]*\()?)([^()]+):(\d+):(\d+)(\)?)$/

/** Translates the positions in stack traces to the files and lines that the chaincode's author wrote. */
export class StackTraces {
  private readonly program: Program
  private readonly parsed = new Map<string, SourceMap | undefined>()

  constructor(program: Program) {
    this.program = program
  }

  /** Returns the text with its frames translated, and without those of the sandbox and the engine. */
  translate(text: string): string {
    const lines = text.trimEnd().split('\n')
    return lines.flatMap((line) => this.translateLine(line) ?? []).join('\n')
  }

  private translateLine(text: string): string | undefined {
    if (text.startsWith('    at ') && text.endsWith('(native)')) return undefined
    const [, before, id = '', ...rest] = FRAME.exec(text) ?? []
    if (id === PRELUDE_NAME) return undefined
    const module = this.program.modules.get(id)
    if (module === undefined) return text
    // Subtract the header, and count from zero as source maps do.
    let [file, line, column] = [id, Number(rest[0]) - 2, Number(rest[1]) - 1]
    for (const json of module.sourceMaps) {
      const found: Partial<SourceMapping> | undefined = this.parse(json)?.findEntry(line, column)
      if (found?.originalLine === undefined) break
      line = found.originalLine
      column = found.originalColumn ?? 0
      const source = String(found.originalSource)
      if (source !== '<stdin>') file = /^(\/|\w+:)/.test(source) ? source : posix.join(posix.dirname(id), source)
    }
    return `${before}${file}:${line + 1}:${column + 1}${rest[2]}`
  }

  private parse(json: string): SourceMap | undefined {
    if (!this.parsed.has(json)) {
      try {
        this.parsed.set(json, new SourceMap(JSON.parse(json)))
      } catch {
        // An invalid map leaves the positions of the compiled file.
        this.parsed.set(json, undefined)
      }
    }
    return this.parsed.get(json)
  }
}
