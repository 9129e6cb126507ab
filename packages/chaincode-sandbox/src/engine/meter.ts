// Rewrites the engine's WebAssembly binary so that it enforces its own limits. The engine's interrupt handler cannot do
// that, because built-in functions such as `indexOf` never call it. A violation is a trap, which JavaScript cannot catch.
// The encoding is that of the WebAssembly Core Specification 2.0, chapter 5.

/** The mutable i32 globals that {@link meter} adds and exports. */
const COUNTERS = ['fuel', 'depthLeft', 'pages', 'maxPages', 'operand'] as const
export type Counter = (typeof COUNTERS)[number]

const SECTION = { memory: 5, global: 6, export: 7, code: 10 } as const
const OP = {
  unreachable: 0x00,
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  brTable: 0x0e,
  call: 0x10,
  callIndirect: 0x11,
  globalGet: 0x23,
  globalSet: 0x24,
  memorySize: 0x3f,
  memoryGrow: 0x40,
  const: 0x41,
  lessSigned: 0x48,
  greaterUnsigned: 0x4b,
  add: 0x6a,
  sub: 0x6b,
  shiftRight: 0x76,
  prefix: 0xfc,
} as const
const MEMORY_COPY = 10
const MEMORY_FILL = 11
const NO_RESULT = 0x40
const I32 = 0x7f
const GLOBAL_EXPORT = 3
const HEADER_BYTES = 8
/** `memory.copy` and `memory.fill` cost one unit of fuel for 2^5 bytes. */
const BULK_SHIFT = 5

class Reader {
  readonly bytes: Uint8Array
  at = 0

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  get isDone(): boolean {
    return this.at >= this.bytes.length
  }

  byte(): number {
    return this.bytes[this.at++]!
  }

  /** Reads an unsigned LEB128 number. It also skips a signed one. */
  number(): number {
    for (let value = 0, scale = 1; ; scale *= 128) {
      const byte = this.byte()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
    }
  }

  take(length = this.bytes.length - this.at): Uint8Array {
    this.at += length
    return this.bytes.subarray(this.at - length, this.at)
  }
}

function leb128(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...leb128(value >>> 7)]
}

const sized = (bytes: Uint8Array): Uint8Array => Buffer.concat([Uint8Array.from(leb128(bytes.length)), bytes])

/** Returns the instruction sequences to insert, given the index of the first counter. */
function snippets(firstCounter: number) {
  const index = (name: Counter) => leb128(firstCounter + COUNTERS.indexOf(name))
  const get = (name: Counter) => [OP.globalGet, ...index(name)]
  const set = (name: Counter) => [OP.globalSet, ...index(name)]
  const trapIf = (...condition: number[]) => [...condition, OP.if, NO_RESULT, OP.unreachable, OP.end]
  const trapIfNegative = (value: number[]) => trapIf(...value, OP.const, 0, OP.lessSigned)
  const change = (name: Counter, operator: number, amount = [OP.const, 1]) => [...get(name), ...amount, operator, ...set(name)]
  const charge = (amount?: number[]) => [...change('fuel', OP.sub, amount), ...trapIfNegative(get('fuel'))]
  const realPages = [OP.memorySize, 0]
  return {
    enter: [...charge(), ...trapIfNegative(get('depthLeft'))],
    step: charge(),
    bulk: [...set('operand'), ...charge([...get('operand'), OP.const, BULK_SHIFT, OP.shiftRight]), ...get('operand')],
    beforeCall: change('depthLeft', OP.sub),
    afterCall: change('depthLeft', OP.add),
    size: get('pages'),
    grow: [
      ...set('operand'),
      ...get('pages'),
      ...change('pages', OP.add, get('operand')),
      ...trapIf(...get('pages'), ...get('maxPages'), OP.greaterUnsigned),
      ...[...get('pages'), ...realPages, OP.greaterUnsigned, OP.if, NO_RESULT],
      ...trapIfNegative([...get('pages'), ...realPages, OP.sub, OP.memoryGrow, 0]),
      OP.end,
    ],
  }
}

/** Skips the immediate operands of an instruction. An unknown one is an error, since it might do unmetered work. */
function skipOperands(code: Reader, opcode: number): void {
  const within = (first: number, last: number): boolean => opcode >= first && opcode <= last
  let numbers = 0
  if (opcode === OP.brTable) numbers = code.number() + 1
  else if (opcode === OP.callIndirect || within(0x28, 0x3e)) numbers = 2
  else if (within(0x02, 0x04) || within(0x0c, 0x0d) || opcode === OP.call || within(0x20, 0x24) || within(0x3f, 0x42)) numbers = 1
  else if (within(0x43, 0x44)) code.at += opcode === 0x43 ? 4 : 8
  else if (!within(0x45, 0xc4) && ![0x00, 0x01, 0x05, 0x0b, 0x0f, 0x1a, 0x1b].includes(opcode)) throw unknown(opcode)
  while (numbers-- > 0) code.number()
}

const unknown = (opcode: number): Error => new Error(`cannot meter the WebAssembly instruction 0x${opcode.toString(16)}`)

function meterFunction(body: Uint8Array, insert: ReturnType<typeof snippets>): Uint8Array {
  const code = new Reader(body)
  for (let locals = code.number(); locals > 0; locals--) {
    code.number()
    code.byte()
  }
  const output = [...body.subarray(0, code.at), ...insert.enter]
  while (!code.isDone) {
    const start = code.at
    const opcode = code.byte()
    const isCall = opcode === OP.call || opcode === OP.callIndirect
    if (opcode === OP.prefix) {
      const kind = code.number()
      if (kind === MEMORY_COPY || kind === MEMORY_FILL) {
        code.at += kind === MEMORY_COPY ? 2 : 1
        output.push(...insert.bulk)
      } else if (kind > 7) throw unknown((opcode << 8) | kind)
    } else skipOperands(code, opcode)
    if (opcode === OP.memorySize || opcode === OP.memoryGrow) {
      output.push(...(opcode === OP.memorySize ? insert.size : insert.grow))
      continue
    }
    if (isCall) output.push(...insert.beforeCall)
    for (let at = start; at < code.at; at++) output.push(body[at]!)
    if (isCall) output.push(...insert.afterCall)
    else if (opcode === OP.loop) output.push(...insert.step)
  }
  return Uint8Array.from(output)
}

/** Appends entries to a section that is a vector. */
function extended(section: Reader, entries: readonly number[][]): Uint8Array {
  return Buffer.concat([
    Uint8Array.from(leb128(section.number() + entries.length)),
    section.take(),
    Uint8Array.from(entries.flat()),
  ])
}

/**
 * Adds the {@link COUNTERS} to a module that has its own memory and globals and imports only functions.
 *
 * - `fuel` loses one unit at each function entry and loop iteration, and one for every 32 bytes of a bulk operation.
 * - `depthLeft` loses one unit for each nested call. The host's stack would overflow at a point that varies.
 * - `pages` is the memory size that the module sees, up to `maxPages`. Unlike the real size it can be reset, so a used
 *   instance behaves exactly like a new one.
 */
export function meter(binary: Uint8Array): Uint8Array {
  const module = new Reader(binary)
  const output = [module.take(HEADER_BYTES)]
  let firstCounter = 0
  let initialPages = 0
  while (!module.isDone) {
    const id = module.byte()
    const section = new Reader(module.take(module.number()))
    let content = section.bytes
    if (id === SECTION.memory) {
      // Skip the count and the flags.
      section.take(2)
      initialPages = section.number()
    } else if (id === SECTION.global) {
      firstCounter = new Reader(content).number()
      // A signed LEB128 number of two bytes.
      const constant = (value: number) => [OP.const, (value & 0x7f) | 0x80, value >> 7]
      const globals = COUNTERS.map((name) => [I32, 1, ...constant(name === 'pages' ? initialPages : 0), OP.end])
      content = extended(section, globals)
    } else if (id === SECTION.export) {
      const exported = COUNTERS.map((name, i) => [...sized(Buffer.from(name)), GLOBAL_EXPORT, ...leb128(firstCounter + i)])
      content = extended(section, exported)
    } else if (id === SECTION.code) {
      const insert = snippets(firstCounter)
      const bodies = Array.from({ length: section.number() }, () => sized(meterFunction(section.take(section.number()), insert)))
      content = Buffer.concat([Uint8Array.from(leb128(bodies.length)), ...bodies])
    }
    output.push(Uint8Array.of(id), sized(content))
  }
  return Buffer.concat(output)
}
