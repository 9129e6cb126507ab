// Sends the requests of an input to a network, and measures each of them.
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { EnvelopeView } from '@heddle/api/ledger'
import { BOUND, excess, type Finding, isViolation, unitsOf } from './bound.ts'
import { TooLargeToBuild } from './member.ts'
import { idle, metered, slowdown } from './meter.ts'
import { scale } from './mutate.ts'
import { INDEXES, type Input, ordinaryInputs, type Sequence, type Single, type Step } from './ordinary.ts'
import { Target } from './target.ts'
import { describe, type Node } from './tree.ts'

/** The network is replaced when its ledger has this size. */
const MAX_STORED_BYTES = 300 * 2 ** 20
/** How often a step is made smaller before the member gives up on it. */
const MAX_SHRINKS = 8
/** More than the price of a private write to a collection of its own. */
const MAX_UNITS_PER_WRITE = 128

const writesIn = ({ name, count, fields = [] }: Node): number =>
  count * (/writes$/i.test(name) ? 1 : fields.reduce((sum, each) => sum + writesIn(each), 0))

async function measured(
  kind: Finding['kind'],
  request: Uint8Array,
  shape: string[],
  work: () => Promise<string>,
): Promise<Finding> {
  const { cost } = new EnvelopeView(request)
  // Garbage from building a large request would be collected at its expense.
  if (request.length > 2 ** 18) globalThis.gc?.()
  const { result: outcome, ...usage } = await metered(work)
  const isAccepted = kind !== 'forced transaction' && !/^(ORDER|ENDORSER)/.test(outcome)
  const units = unitsOf(kind, cost, request.length)
  return { kind, outcome, isAccepted, bytes: request.length, cost: cost.total, units, ...usage, shape }
}

const describeStep = ({ name, rounds, request }: Step): string =>
  [rounds > 1 ? `${name} in ${rounds} rounds` : name, ...describe(request)].join('; ')

export class Runner {
  /** How many times slower this machine is than the reference machine. */
  speed = 1
  private readonly folder = mkdtempSync(join(tmpdir(), 'heddle-cost-'))
  private target: Target | undefined
  private ordinaryUpdate: Single['update']

  /** Creates the network of which all later ones are copies, so that the certificates in the inputs stay valid. Returns the seeds. */
  async start(): ReturnType<typeof ordinaryInputs> {
    this.target = await Target.start(join(this.folder, 'pristine'))
    const { singles, sequences } = await ordinaryInputs(this.target.network)
    this.ordinaryUpdate = this.target.ordinaryUpdate()
    await this.reset()
    return { singles: [...singles, { ...singles[0]!, update: this.ordinaryUpdate }], sequences }
  }

  async stop(): Promise<void> {
    await this.discard()
    rmSync(this.folder, { recursive: true })
  }

  /** Gives the next input a new network, and measures the speed of the machine again. */
  async reset(): Promise<void> {
    await this.discard()
    globalThis.gc?.()
    this.speed = slowdown()
  }

  /**
   * Returns a finding for each request that was sent. The steps of a sequence are made smaller, in place, until they are accepted.
   *
   * @param deadline the time of `performance.now` at which a sequence is cut short
   */
  async execute(input: Input, deadline = Number.POSITIVE_INFINITY): Promise<Finding[]> {
    try {
      if (input.kind !== 'sequence') return await this.single(input)
      const warm = await this.sequence(input, 'warm', deadline)
      const isSettled = warm.at(-1)!.step!.index === 0 || isViolation(warm.at(-1)!, this.speed)
      return isSettled ? warm : [...warm, ...(await this.sequence(input, 'cold', deadline))]
    } catch (error) {
      // As in Fabric, a majority that defines an unknown validation plugin halts the channel. Any other halt is a fault.
      const isAgreedHalt = (error as { cause?: { code?: string } }).cause?.code === 'VALIDATION_PLUGIN_UNKNOWN'
      if (!(error instanceof TooLargeToBuild || isAgreedHalt)) {
        const shape = input.kind === 'sequence' ? input.steps.map(describeStep) : describe(input.request)
        throw new Error(`the network failed at this input: ${shape.join(' / ')}`, { cause: error })
      }
      // The input's config update may already be committed.
      await this.discard()
      return []
    } finally {
      if (input.kind === 'sequence') await this.discard()
    }
  }

  private async discard(): Promise<void> {
    await this.target?.stop()
    this.target = undefined
  }

  private async open(indexes?: typeof INDEXES): Promise<Target> {
    if (this.target !== undefined) return this.target
    const copy = join(this.folder, 'copy')
    rmSync(copy, { recursive: true, force: true })
    // Without the markers, the orderer does not take its folder for a copy.
    cpSync(join(this.folder, 'pristine'), copy, { recursive: true, filter: (path) => !path.includes('/.origin-') })
    this.target = await Target.start(copy, indexes)
    return this.target
  }

  /** Leaves a network behind that no config update has changed. */
  private async single(input: Single): Promise<Finding[]> {
    const target = await this.open()
    const findings: Finding[] = []
    const trees = input.update === undefined ? [input.request] : [input.update.group, input.update.envelope, input.request]
    const send = async (kind: Finding['kind'], request: Uint8Array, work: () => Promise<string>): Promise<Finding> => {
      findings.push(await measured(kind, request, trees.flatMap(describe), work))
      return findings.at(-1)!
    }
    const update = input.update && target.updateOf(input.update)
    const isUpdated = update !== undefined && (await send('config update', update, () => target.broadcast(update))).isAccepted
    if (update !== undefined && !isUpdated) return findings
    const request = target.signing().request(input.request)
    if (input.kind === 'proposal') await send('proposal', request, () => target.endorse(request))
    else if ((await send('transaction', request, () => target.broadcast(request))).outcome === 'ORDER_TOO_LARGE')
      await send('forced transaction', request, () => target.force(request))
    const undo = isUpdated ? target.updateOf(this.ordinaryUpdate!) : undefined
    const isOrdinary = !isUpdated || (undo !== undefined && (await target.broadcast(undo)) === 'VALID')
    if (target.stored > MAX_STORED_BYTES || !isOrdinary) await this.discard()
    return findings
  }

  /**
   * Sends the steps to a new network, until one is a violation.
   *
   * Some work is paid for by one transaction and done during a later one, such as expiry or the compaction of a store. A transaction may
   * therefore use what the earlier ones have left of their bounds. Such work is done only once, so a step that needs this credit is sent
   * again until it needs none. It is a violation if the credit runs out, or if it has outlasted one block for each earlier transaction.
   */
  private async sequence({ steps }: Sequence, caches: 'warm' | 'cold', deadline: number): Promise<Finding[]> {
    await this.discard()
    const target = await this.open(INDEXES)
    const findings: Finding[] = []
    let [credit, committed] = [0, 0]
    /** The bytes that each step has stored. */
    const stored = steps.map(() => 0)
    const send = async (index: number, round: number, prepaidUnits = credit): Promise<Finding> => {
      const { envelope: request, privateBytes } = await target.simulate(steps[index]!.request, round)
      if (caches === 'cold') await target.restartPeer()
      await idle()
      const shape = steps.slice(0, index + 1).map(describeStep)
      const finding = await measured('transaction', request, shape, () => target.broadcast(request))
      const { unitsPerKeyUnit, unitsPerPrivateByte, unitsPerStoredByte } = BOUND.step
      // Reads and range queries count toward `keys` too, but need no upkeep.
      const keyUnits = Math.min(new EnvelopeView(request).cost.keys, writesIn(steps[index]!.request) * MAX_UNITS_PER_WRITE)
      const paid = finding.units + keyUnits * unitsPerKeyUnit + privateBytes * unitsPerPrivateByte
      const units = Math.ceil(stored.slice(0, index).reduce((sum, bytes) => sum + bytes * unitsPerStoredByte, paid))
      if (finding.outcome === 'VALID') stored[index] = (round + 1) * (request.length + privateBytes)
      findings.push({
        ...finding,
        units,
        step: { index, name: steps[index]!.name, caches, allowanceUnits: units - finding.units, prepaidUnits },
      })
      if (finding.isAccepted) {
        const used = Math.max(0, finding.cpuMs / this.speed - BOUND.cpuMs.fixed) / BOUND.cpuMs.perUnit
        credit = Math.max(0, Math.round(credit + paid - used))
        committed++
      }
      return findings.at(-1)!
    }
    for (const [index, { request, rounds }] of steps.entries()) {
      // The first step must store something. The others cause work whatever their verdict is.
      const hasFailed = ({ outcome, isAccepted }: Finding): boolean => (index === 0 ? outcome !== 'VALID' : !isAccepted)
      let last = await send(index, 0)
      const goesOn = (): boolean => !isViolation(last, this.speed) && performance.now() < deadline
      const shrink = (): boolean => scale(request, () => (last.isAccepted ? 0.1 : 0.5))
      for (let i = 0; i < MAX_SHRINKS && goesOn() && hasFailed(last) && shrink(); i++) last = await send(index, 0)
      for (let round = 1; round < rounds && goesOn() && !hasFailed(last); round++) last = await send(index, round)
      for (let left = committed; goesOn() && excess(last, this.speed) > 1; left--)
        last = await send(index, rounds - 1, left > 0 ? credit : 0)
      if (!goesOn() || (index === 0 && hasFailed(last))) break
    }
    return findings
  }
}
