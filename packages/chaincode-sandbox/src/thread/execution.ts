import { createHash } from 'node:crypto'
import type { Invocation } from '@heddle/api/chaincode-runtime'
import type { LedgerOperation } from '@heddle/chaincode-node'
import { type Engine, type Host, type Limit, Script } from '../engine/engine.ts'
import { GuestError } from '../engine/values.ts'
import { isOperation, priceOf } from '../ledger-calls.ts'
import { MAX_OUTPUT_CHARS, MAX_TRACE_CHARS, PRICE } from '../limits.ts'
import type { Program } from '../program/program.ts'
import { MODULE_HEADER, type StackTraces } from '../program/stack-traces.ts'
import type { Outcome, Step, ThreadSetup } from './protocol.ts'
import { bytes, clientIdentity, SERVICES, text } from './services.ts'

/** What all executions of one chaincode share. */
export interface Sandbox {
  readonly setup: ThreadSetup
  readonly program: Program
  readonly traces: StackTraces
}

const MAX_RANDOM_BYTES = 65_536

/** One use of an engine: an invocation, or the loading of the chaincode. It serves everything that the code can ask for. */
export class Execution implements Host {
  readonly engine: Engine
  readonly now: number
  private readonly sandbox: Sandbox
  private readonly invocation: Invocation | undefined
  private readonly fuel: number
  private operations: LedgerOperation[] = []
  private awaitsReply = false
  private output = ''
  private outputLeft = MAX_OUTPUT_CHARS
  private outcome: Outcome | undefined
  private stack = ''
  private randomDraws = 0

  /** @param invocation undefined while loading, when the time is the epoch and the random seed is constant */
  constructor(sandbox: Sandbox, engine: Engine, fuel: number, invocation?: Invocation) {
    this.sandbox = sandbox
    this.engine = engine
    this.fuel = fuel
    this.invocation = invocation
    const { seconds = 0, nanos = 0 } = invocation?.timestamp ?? {}
    this.now = seconds * 1000 + Math.floor(nanos / 1e6)
    engine.begin(this, fuel)
  }

  /** Runs the engine until the invocation waits for the ledger or ends. Timers run when nothing else can. */
  advance(command: 'invoke' | 'receive', argument: unknown): Step {
    return this.step(() => {
      if (command === 'receive') this.engine.charge(PRICE.ledgerWait)
      this.engine.call(command, argument)
      while (this.outcome === undefined && !this.awaitsReply) {
        if (this.engine.call('runNextTimer') !== true)
          this.end({ code: 'CHAINCODE_TIMEOUT', message: 'it waits for a promise that nothing can settle' })
      }
    })
  }

  /** Runs calls of the engine, and turns an exception or trap into an outcome. */
  step(run: () => void): Step {
    let fuelLeft: number
    try {
      run()
      fuelLeft = this.engine.fuel
    } catch (error) {
      fuelLeft = this.engine.fuel
      this.fail(error)
    }
    const { operations, output, outcome } = this
    this.operations = []
    this.awaitsReply = false
    this.output = ''
    const { traces } = this.sandbox
    const stack = outcome === undefined ? '' : traces.translate(this.stack.slice(0, MAX_TRACE_CHARS))
    return { operations, output: output && traces.translate(output), outcome, stack, fuelUsed: this.fuel - fuelLeft }
  }

  serve(name: unknown, args: readonly unknown[]): unknown {
    const service = SERVICES.get(name)
    if (service !== undefined) {
      this.engine.charge(service[0])
      return service[1](...args)
    }
    const [first, second, third] = args
    switch (name) {
      case 'operations':
        return this.queue(first)
      case 'respond':
        if (!Number.isInteger(first) || (first as number) <= 0 || (first as number) >= 2 ** 31)
          return this.end({ code: 'CHAINCODE_BAD_RESPONSE', message: 'the chaincode returned an invalid status' })
        return this.end({ status: first as number, message: text(second).toWellFormed(), payload: bytes(third) })
      case 'badResponse':
        return this.end({ code: 'CHAINCODE_BAD_RESPONSE', message: text(first).slice(0, MAX_TRACE_CHARS) })
      case 'exit':
        throw new Error(`it called process.exit(${typeof first === 'number' ? first : ''})`)
      case 'stack':
        this.stack = text(first)
        return undefined
      case 'print':
        return this.print(text(first))
      case 'random':
        return this.random(first)
      case 'randomFraction':
        return Number(this.random(8).readBigUInt64LE() >> 11n) / 2 ** 53
      case 'mspId':
        return this.sandbox.setup.mspId
      case 'clientIdentity':
        return clientIdentity(this.invocation?.creator ?? new Uint8Array(0))
      case 'resolve':
        return this.resolve(text(first), text(second))
      case 'module':
        return new Script(text(first), `${MODULE_HEADER}${this.sandbox.program.modules.get(text(first))?.code}\n})`)
      default:
        throw new GuestError('the sandbox has no such service')
    }
  }

  private end(outcome: Outcome): void {
    this.outcome ??= outcome
  }

  /** A failure overrides a response, because work that the chaincode left behind counts against the limits too. */
  private fail(error: unknown): void {
    const limit = this.engine.exceeded
    this.stack = error instanceof GuestError ? String(error.stack) : this.engine.stackAtTrap()
    this.operations = []
    this.outcome =
      limit === undefined
        ? { code: 'CHAINCODE_CRASHED', message: (error as Error).message.slice(0, MAX_TRACE_CHARS) }
        : { code: 'CHAINCODE_LIMIT_EXCEEDED', message: this.describe(limit), limit }
  }

  private describe(limit: Limit): string {
    if (limit === 'depth') return 'its calls or data are nested too deeply'
    const [what, option] =
      limit === 'fuel'
        ? [`${this.fuel} units of fuel`, 'fuel']
        : [`${this.sandbox.setup.memoryLimitBytes / 2 ** 20} MiB of memory`, 'memoryLimit']
    return `it needs more than ${what}; do less at once, or raise the sandbox's option ${option} on every endorser`
  }

  private queue(operations: unknown): void {
    if (!Array.isArray(operations) || !operations.every(isOperation)) throw new Error('it sent a malformed ledger call')
    for (const operation of operations) {
      this.engine.charge(priceOf(operation))
      if (this.outcome === undefined) this.operations.push(operation)
      this.awaitsReply ||= operation[0] !== 0
    }
  }

  private print(line: string): void {
    this.engine.charge(PRICE.service)
    if (this.outputLeft <= 0) return
    this.output += `${line.slice(0, this.outputLeft)}\n`
    this.outputLeft -= line.length + 1
    if (this.outputLeft <= 0) this.output += '(the rest of the output is dropped)\n'
  }

  /** SHAKE256 of the transaction and a counter. The chaincode's name separates the chaincodes of one transaction. */
  private random(size: unknown): Buffer {
    if (typeof size !== 'number' || !Number.isInteger(size) || size < 0 || size > MAX_RANDOM_BYTES)
      throw new GuestError(`the size must be an integer from 0 to ${MAX_RANDOM_BYTES}`)
    this.engine.charge(PRICE.service)
    const { channelId, txId, chaincode } = this.invocation ?? {}
    return createHash('shake256', { outputLength: size })
      .update(JSON.stringify([channelId, txId, chaincode, this.randomDraws++]))
      .digest()
  }

  private resolve(importer: string, specifier: string): string {
    const id = this.sandbox.program.modules.get(importer)?.imports.get(specifier)
    if (id !== undefined) return id
    throw new GuestError(
      `Cannot find module '${specifier.slice(0, 200)}': the sandbox has only the modules that the source names in a string literal`,
    )
  }
}
