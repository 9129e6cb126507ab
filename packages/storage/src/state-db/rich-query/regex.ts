import { malformed } from '@heddle/api/internal/ports/query-errors'
import { RE2JS } from 're2js'
import type { StepMeter } from './step-meter.ts'

// The prices are measured worst cases of re2js.
const SOURCE_CHAR_STEPS = 200
const INSTRUCTION_STEPS = 400
/** A class such as `\pL` has hundreds of ranges. */
const UNICODE_CLASS_STEPS = 30_000
/** A case-insensitive range is folded character by character. A wide one ends beyond the Cyrillic script. */
const FOLDED_RANGE_STEPS = 20_000
const FOLDED_WIDE_RANGE_STEPS = 500_000
/** The analysis of an anchored expression compares its branches with each other. */
const BRANCH_PAIR_STEPS = 200
/** For each instruction and each character of the text. A Unicode class takes longer to search. */
const MATCH_STEPS = 2
const UNICODE_MATCH_STEPS = 4
/** RE2 refuses repetitions whose counts multiply to more than this. */
const MAX_REPEAT = 1000

/**
 * Compiles a `$regex`. Expressions often come from clients and run on the peer, so the engine is RE2, whose time is at most the
 * product of the program's size and the text's length.
 *
 * @throws QueryError QUERY_MALFORMED, QUERY_TOO_EXPENSIVE
 */
export function compileRegex(source: string, meter: StepMeter): (text: string) => boolean {
  meter.spend(source.length * SOURCE_CHAR_STEPS)
  meter.spend(compileSteps(source))
  let expression: RE2JS
  try {
    expression = RE2JS.compile(source)
  } catch (error) {
    throw malformed(`$regex: ${(error as Error).message.slice(0, 200)} (look-around and back references are not supported)`)
  }
  const charSteps = expression.programSize() * (/\\p/i.test(source) ? UNICODE_MATCH_STEPS : MATCH_STEPS)
  return (text) => {
    meter.spend(charSteps * (text.length + 1))
    // `test` would build a cache of states, which takes tens of megabytes for each expression.
    return expression.matcher(text).find()
  }
}

/** Estimates the cost of compiling from the source alone. It takes an escaped character for an operator, and so errs high. */
function compileSteps(source: string): number {
  const count = (pattern: RegExp): number => source.match(pattern)?.length ?? 0
  const isFolded = /\(\?[a-zA-Z-]*i/.test(source)
  const foldingSteps =
    count(/-(?:[^ -~]|\\)/g) * FOLDED_RANGE_STEPS +
    count(/-(?:[\u0530-\uffff]|\\x\{|\\[\u0530-\uffff])/g) * FOLDED_WIDE_RANGE_STEPS
  return (
    programSizeBound(source) * INSTRUCTION_STEPS +
    count(/\\p/gi) * UNICODE_CLASS_STEPS +
    (isFolded ? foldingSteps : 0) +
    (/\^|\\A/.test(source) ? count(/[?*|{]/g) ** 2 * BRANCH_PAIR_STEPS : 0)
  )
}

/** A counted repetition copies one character or class, or else a group, which is at most everything before it. */
function programSizeBound(source: string): number {
  let size = 0
  let scanned = 0
  for (const { 0: repetition, 1: min, 2: max = '', index } of source.matchAll(/\{(\d+)(?:,(\d*))?\}/g)) {
    const copies = Math.min(Math.max(Number(min), Number(max), 1), MAX_REPEAT)
    size += index - scanned
    scanned = index + repetition.length
    // An empty quotation, `\Q\E`, may stand between a group and its count.
    const mayBeGroup = source[index - 1] === ')' || source.endsWith('\\E', index)
    size = mayBeGroup ? Math.min((size + 1) * copies, 2 * index * MAX_REPEAT) : size + 2 * copies
  }
  return size + source.length - scanned
}
