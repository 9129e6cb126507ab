import { MAX_ENGINE_DEPTH, MAX_RETAINED_GROWTH_BYTES, PRICE, SCRIPT_STACK_BYTES } from '../limits.ts'
import { type Handle, instantiate, type QuickJs } from './quickjs.ts'
import { type Fixtures, GuestError, Values } from './values.ts'

const PAGE_BYTES = 64 * 1024
/** The fuel and the extra memory for building a stack trace after a trap. */
const TRACE_FUEL = 200_000
const TRACE_PAGES = 4
/** How much an invocation may allocate before the first search for cycles, which visits the whole heap. */
const GC_HEADROOM_BYTES = 2 * 1024 * 1024

/** What the code in an engine can reach while it runs. */
export interface Host {
  /** The current time, in milliseconds since the epoch. */
  readonly now: number
  /**
   * Serves a call of the host function. It returns plain data, or a script to evaluate.
   *
   * @throws GuestError to throw in the chaincode
   */
  serve(name: unknown, args: readonly unknown[]): unknown
}

/** JavaScript source, with the file name for stack traces. */
export class Script {
  readonly name: string
  readonly code: string

  constructor(name: string, code: string) {
    this.name = name
    this.code = code
  }
}

/** The complete state of an engine between two calls. */
export interface Snapshot {
  readonly memory: Uint8Array
  readonly stackPointer: number
  readonly fixtures: Fixtures
  readonly entry: Handle
}

export type Limit = 'fuel' | 'memory' | 'depth'

/** An instance of QuickJS. If one of its methods throws, its state is undefined until `restore`. */
export class Engine {
  private readonly js: QuickJs
  private readonly values: Values
  private host: Host | undefined
  /** The function through which the host calls the code in the engine. */
  private entry: Handle = 0

  constructor(compiled: object, memoryLimitBytes: number) {
    this.js = instantiate(compiled, {
      call: (count, args) => this.serve(count, args),
      writeTime: (address) =>
        this.values.memory.writeBigUInt64LE(BigInt.asUintN(64, BigInt(this.host?.now ?? 0) * 1_000_000n), address),
    })
    this.js.maxPages.value = Math.floor(memoryLimitBytes / PAGE_BYTES)
    this.values = new Values(this.js, (fuel) => this.charge(fuel))
  }

  get fuel(): number {
    return Math.max(0, this.js.fuel.value)
  }

  /** The limit that made the last call fail, if any. */
  get exceeded(): Limit | undefined {
    const { fuel, pages, maxPages, depthLeft, __stack_pointer: stack } = this.js
    if (fuel.value < 0) return 'fuel'
    if (pages.value > maxPages.value) return 'memory'
    // The engine's stack is at the start of its memory and grows downward.
    return depthLeft.value < 0 || stack.value < 0 ? 'depth' : undefined
  }

  /** Sets the host and the fuel for the calls that follow. */
  begin(host: Host, fuel: number): void {
    this.host = host
    this.js.fuel.value = fuel
    this.js.depthLeft.value = MAX_ENGINE_DEPTH
  }

  /**
   * Subtracts fuel for work of the host.
   *
   * @throws Error if the fuel is used up
   */
  charge(fuel: number): void {
    const left = Math.max(-1, this.js.fuel.value - Math.ceil(fuel))
    this.js.fuel.value = left
    if (left < 0) throw new Error('out of fuel')
  }

  /** Initializes a new engine with a script that evaluates to a function. It receives the host function and returns the entry. */
  boot(script: Script): void {
    const { js, values } = this
    js._initialize()
    if (js.qjs_init() !== 0) throw new Error('QuickJS failed to initialize')
    js.qjs_set_max_stack_size(SCRIPT_STACK_BYTES)
    values.initialize()
    const hostFunction = values.withCopy('host', (name, length) => js.qjs_new_host_function(name, length, 0))
    this.entry = this.apply(this.checked(this.evaluate(script)), [hostFunction])
  }

  /** Calls the entry with plain data, runs all promise jobs, and returns the entry's result. */
  call(...args: readonly unknown[]): unknown {
    const handles = args.map((arg) => this.values.write(arg))
    const result = this.values.take(this.apply(this.entry, handles))
    for (let status = 1; status !== 0; ) {
      status = this.js.qjs_execute_pending_job()
      if (status < 0) throw this.pendingException()
    }
    return result
  }

  snapshot(): Snapshot {
    const { js, values, entry } = this
    js.qjs_run_gc()
    js.qjs_set_gc_threshold(js.qjs_get_allocated_size() + GC_HEADROOM_BYTES)
    const memory = new Uint8Array(values.memory.subarray(0, js.pages.value * PAGE_BYTES))
    return { memory, stackPointer: js.__stack_pointer.value, fixtures: values.fixtures, entry }
  }

  /** Whether the engine is small enough to keep for another invocation. */
  isReusable({ memory }: Snapshot): boolean {
    return this.js.pages.value <= this.js.maxPages.value && this.values.memory.length <= memory.length + MAX_RETAINED_GROWTH_BYTES
  }

  /** Overwrites every byte of the memory, so that nothing of an earlier invocation remains. */
  restore({ memory, stackPointer, fixtures, entry }: Snapshot): void {
    const { js, values } = this
    const missing = memory.length - values.memory.length
    if (missing > 0) js.memory.grow(missing / PAGE_BYTES)
    values.memory.fill(0, memory.length).set(memory)
    js.pages.value = memory.length / PAGE_BYTES
    js.__stack_pointer.value = stackPointer
    values.fixtures = fixtures
    this.entry = entry
    this.host = undefined
  }

  /** Returns the JavaScript stack at which a trap stopped the engine, or '' if the engine is too damaged to tell. */
  stackAtTrap(): string {
    const { js, values } = this
    const { pages, maxPages } = js
    const [wanted, limit] = [pages.value, maxPages.value]
    this.host = undefined
    js.fuel.value = TRACE_FUEL
    js.depthLeft.value = MAX_ENGINE_DEPTH
    pages.value = Math.min(wanted, values.memory.length / PAGE_BYTES)
    maxPages.value = Math.min(limit, pages.value + TRACE_PAGES)
    try {
      return String(values.take(values.property(js.qjs_new_error(), 'stack')) ?? '')
    } catch {
      return ''
    } finally {
      maxPages.value = limit
    }
  }

  private evaluate({ name, code }: Script): Handle {
    const { js, values } = this
    return values.withCopy(name, (fileName) =>
      values.withCopy(code, (address, length) => js.qjs_eval(address, length, fileName, 0)),
    )
  }

  private apply(callee: Handle, args: readonly Handle[]): Handle {
    return this.checked(this.values.withArguments(args, (count, address) => this.js.qjs_call(callee, callee, count, address)))
  }

  private checked(result: Handle): Handle {
    if (this.js.qjs_is_exception(result)) throw this.pendingException()
    return result
  }

  private pendingException(): GuestError {
    const exception = this.js.qjs_get_exception()
    const text = (name: string): string => {
      const handle = this.values.property(exception, name)
      return this.js.qjs_is_string(handle) ? (this.values.take(handle) as string) : ''
    }
    return Object.assign(new GuestError(text('message') || 'a value that is not an Error was thrown'), { stack: text('stack') })
  }

  private serve(count: number, address: number): Handle {
    const { js, values, host } = this
    if (host === undefined) throw new Error('the invocation has ended')
    this.charge(PRICE.hostCall)
    try {
      const args: unknown[] = []
      while (args.length < count) args.push(values.read(values.memory.readUInt32LE(address + 4 * args.length)))
      const result = host.serve(args.shift(), args)
      if (!(result instanceof Script)) return values.write(result)
      const value = this.evaluate(result)
      // A null handle tells the engine that an exception is pending.
      return js.qjs_is_exception(value) ? 0 : value
    } catch (error) {
      if (!(error instanceof GuestError)) throw error
      this.charge(PRICE.service)
      const thrown = js.qjs_new_error()
      values.define(thrown, 'message', error.message)
      js.qjs_throw(thrown)
      js.qjs_free_value(thrown)
      return 0
    }
  }
}
