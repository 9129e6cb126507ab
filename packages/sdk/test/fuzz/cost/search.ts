// A search for inputs that use more than their cost allows, after SlowFuzz (Petsios et al., CCS 2017) and PerfFuzz (Lemieux et al., ISSTA
// 2018). As in PerfFuzz, an input is kept if it is the best at anything: here, at one resource for one way in which requests end.
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MAX_ENDORSEMENTS } from '@heddle/api/internal/model/protocol-limits'
import { payloadCost } from '@heddle/api/internal/model/transaction-cost'
import { type Cost, EnvelopeView, MAX_TRANSACTION_COST } from '@heddle/api/model'
import { Seeded } from '../seeded.ts'
import { TooLargeToBuild } from './member.ts'
import { metered, slowdown, type Usage } from './meter.ts'
import { fit, headroom, mutate, scale } from './mutate.ts'
import { sweep } from './sweep.ts'
import { type Input, Target } from './target.ts'
import { describe, type Node } from './tree.ts'

/** What a request may use: a fixed amount, and an amount for each unit of its cost. Times are those of the reference machine. */
export const BOUND = {
  cpuMs: { fixed: 60, perUnit: 0.005 },
  heapMiB: { fixed: 48, perUnit: 200 / 2 ** 20 },
  /** A config update makes both nodes load the whole configuration, whatever it changes. */
  unitsOfUpdate: 500_000,
  /** A proposal, or a transaction that bypasses the orderer's filters, is held to this many units for each byte if that is less. */
  unitsPerByte: 4,
} as const

/** One request and what it has used. */
export interface Finding extends Usage {
  readonly kind: 'transaction' | 'forced transaction' | 'config update' | 'proposal'
  /** The validation code, the status of the response, or the code of the refusal. */
  readonly outcome: string
  readonly isAccepted: boolean
  readonly bytes: number
  readonly cost: number
  /** The cost to which the bound applies. */
  readonly units: number
  /** How the request, and the config update before it, differ from ordinary ones. */
  readonly shape: readonly string[]
}

export interface Report {
  readonly inputs: number
  readonly violations: readonly (Finding & { readonly input: Input })[]
  /** The accepted transaction that used the most CPU time, when it was measured again. */
  readonly worst: Finding
  /** The largest share of its bound that any kept input used, by kind of request. */
  readonly shareOfBound: Readonly<Record<string, number>>
  readonly slowdown: number
}

export interface SearchOptions {
  readonly seconds: number
  readonly seed: number
  /** Whether to end at the first violation. */
  readonly stopsEarly: boolean
  readonly progress: (line: string) => void
}

/** The network is replaced when its ledger has this size. */
const MAX_STORED_BYTES = 300 * 2 ** 20
/** An input is a violation only if it exceeds the bound this many times in a row, each time in a new network. */
const CONFIRMATIONS = 2

/** The use of a smaller request says little about a large one of its shape. */
const MIN_TELLING_BYTES = 60_000
/** An estimate must beat the record by this factor, because measurements are noisy. */
const RECORD_MARGIN = 1.2

const ONE_SIGNATURE = payloadCost(new Uint8Array(0)).signatures

const RESOURCES = ['cpuMs', 'heapMiB'] as const

/** Returns the share of its bound that a request has used of one resource. An accepted one cannot claim more than the maximum cost. */
function share(finding: Finding, resource: (typeof RESOURCES)[number], speed: number): number {
  const { fixed, perUnit } = BOUND[resource]
  return finding[resource] / (resource === 'cpuMs' ? speed : 1) / (fixed + perUnit * finding.units)
}

const excess = (finding: Finding, speed: number): number => Math.max(...RESOURCES.map((each) => share(finding, each, speed)))

export class Search {
  private readonly options: SearchOptions
  private readonly random: Seeded
  private readonly best = new Map<string, { readonly score: number; readonly input: Input; readonly finding: Finding }>()
  private readonly violations: Report['violations'][number][] = []
  private readonly folder = mkdtempSync(join(tmpdir(), 'heddle-cost-'))
  private ordinary: Input[] = []
  private target: Target | undefined
  /** The most of each resource that an input would use at full size, by extrapolation. */
  private readonly records = { cpuMs: 0, heapMiB: 0 }
  private speed = 1
  private inputs = 0

  constructor(options: SearchOptions) {
    this.options = options
    this.random = new Seeded(options.seed)
  }

  async run(): Promise<Report> {
    const { seconds, stopsEarly, progress } = this.options
    try {
      this.target = await Target.start(join(this.folder, 'pristine'))
      this.ordinary = await this.target.ordinaryInputs()
      await this.restart()
      for (const input of this.ordinary) await this.consider(input)
      const end = performance.now() + 1000 * seconds
      const planned = sweep(this.ordinary, this.random)
      for (let [logAt, lead] = [0, 0]; performance.now() < end && !(stopsEarly && this.violations.length > 0); ) {
        const started = performance.now()
        // The sweep gets two thirds of the time until it ends.
        const swept = lead <= 0 ? planned.next().value : undefined
        await (swept === undefined ? this.explore(this.next()) : this.exploreAccepted(swept))
        lead += (performance.now() - started) * (swept === undefined ? -2 : 1)
        if (performance.now() < logAt) continue
        logAt = performance.now() + 15_000
        progress(`${this.inputs} inputs, ${this.best.size} kept, ${this.violations.length} violations`)
      }
      return await this.report()
    } finally {
      await this.target?.stop()
      rmSync(this.folder, { recursive: true })
    }
  }

  /** Starts a copy of the first network, so that the certificates in the inputs stay valid. */
  private async restart(): Promise<void> {
    await this.target?.stop()
    this.target = undefined
    const copy = join(this.folder, 'copy')
    rmSync(copy, { recursive: true, force: true })
    cpSync(join(this.folder, 'pristine'), copy, { recursive: true })
    this.target = await Target.start(copy)
    globalThis.gc?.()
    this.speed = slowdown()
  }

  /** Mutates a kept input. Of several that are drawn, the one nearest to its bound wins. */
  private next(): Input {
    const { random } = this
    const kept = [...this.best.values()]
    const drawn = Array.from({ length: random.pick([1, 2, 6]) }, () => random.pick(kept))
    const chosen = drawn.reduce((a, b) => (excess(b.finding, this.speed) > excess(a.finding, this.speed) ? b : a))
    const input = random.chance(20) ? random.pick(this.ordinary) : chosen.input
    const donor = random.chance(50) ? random.pick(this.ordinary) : random.pick(kept).input
    const changed = (tree: Node, other: Node | undefined): Node => mutate(tree, other ?? tree, random)
    const { update, request } = input
    if (update === undefined || random.chance(30)) return { ...input, request: changed(request, donor.request) }
    if (random.chance(15)) return { ...input, update: { ...update, envelope: changed(update.envelope, donor.request) } }
    // A config matters through the requests that follow it.
    const following = donor.kind === input.kind && random.chance(50) ? donor.request : request
    return { ...input, request: following, update: { ...update, group: changed(update.group, donor.update?.group) } }
  }

  /** Shortens the longest list of a config update until the orderer accepts it, because only then does the request follow. */
  private async exploreAccepted(input: Input): Promise<void> {
    const [first] = await this.explore(input)
    if (first?.kind !== 'config update' || first.isAccepted) return
    const shorter = structuredClone(input)
    const { group, envelope } = shorter.update!
    const shorten = (length: number): number => (length > 100 ? length ** -0.25 : 0.25)
    if (scale(group, shorten) || scale(envelope, shorten)) await this.exploreAccepted(shorter)
  }

  /** Tries an input. If it promises to be the most expensive so far, also tries it just below the maximum cost, and at full size. */
  private async explore(input: Input): Promise<Finding[]> {
    const findings = await this.consider(input)
    const last = findings.at(-1)
    if (last === undefined || last.kind === 'config update' || last.bytes < MIN_TELLING_BYTES) return findings
    // A larger form of a violation shows nothing new, and might exhaust this process's memory.
    if (excess(last, this.speed) > 1) return findings
    const room = headroom(input.request)
    const beaten = RESOURCES.filter((each) => last[each] * room > RECORD_MARGIN * this.records[each])
    if (beaten.length === 0) return findings
    for (const each of beaten) this.records[each] = last[each] * room
    const affordable = (0.97 * MAX_TRANSACTION_COST) / last.cost
    for (const factor of affordable < room ? [affordable, room] : [room]) {
      const request = structuredClone(input.request)
      if (!scale(request, () => factor)) break
      // A large input may kill this process, and the log is then all that is left of it.
      this.options.progress(`trying ${describe(fit(request)).join('; ')}`)
      const large = (await this.consider({ ...input, request })).at(-1)
      // A small input's use is mostly fixed, so the estimate is replaced by the measurement.
      if (factor === room) for (const each of beaten) this.records[each] = Math.max(large?.[each] ?? 0, this.records[each] / 2)
    }
    return findings
  }

  private async consider(input: Input): Promise<Finding[]> {
    this.inputs++
    const findings = await this.execute(input).catch(async (error: unknown): Promise<Finding[]> => {
      if (!(error instanceof TooLargeToBuild)) throw error
      // The input's config update may already be committed.
      if (input.update !== undefined) await this.restart()
      return []
    })
    for (const finding of findings) this.keep(input, finding)
    const suspect = findings.find((finding) => excess(finding, this.speed) > 1)
    if (suspect !== undefined) await this.confirm(input, suspect.kind)
    return findings
  }

  private keep(input: Input, finding: Finding): void {
    const scores = {
      cpu: share(finding, 'cpuMs', this.speed),
      heap: share(finding, 'heapMiB', this.speed),
      // Without this, the search would keep only one long list at a time.
      lists: finding.shape.reduce((sum, line) => sum + Math.log(Number(/(\d+) times/.exec(line)?.[1] ?? 1)) ** 0.5, 0),
      ...(finding.isAccepted && { time: finding.cpuMs / this.speed }),
    }
    for (const [objective, score] of Object.entries(scores)) {
      const niche = `${finding.kind} ${input.update === undefined} ${finding.outcome} ${objective}`
      if (score > (this.best.get(niche)?.score ?? 0)) this.best.set(niche, { score, input, finding })
    }
  }

  private async confirm(input: Input, kind: Finding['kind']): Promise<void> {
    let finding: Finding | undefined
    for (let i = 0; i < CONFIRMATIONS; i++) {
      await this.restart()
      finding = (await this.execute(input)).find((each) => each.kind === kind && excess(each, this.speed) > 1)
      if (finding !== undefined) continue
      // The first measurement was noise, and must not keep better inputs out.
      for (const [niche, kept] of this.best) if (kept.input === input && this.best.size > 1) this.best.delete(niche)
      return
    }
    this.violations.push({ ...finding!, input })
    this.options.progress(`violation: ${JSON.stringify(finding)}`)
  }

  /** Sends the requests of an input, and leaves a network behind that no config update has changed. */
  private async execute(input: Input): Promise<Finding[]> {
    const target = this.target!
    const findings: Finding[] = []
    const trees = input.update === undefined ? [input.request] : [input.update.group, input.update.envelope, input.request]
    const shape = trees.flatMap(describe)
    const send = async (kind: Finding['kind'], request: Uint8Array, work: () => Promise<string>): Promise<Finding> => {
      const { cost } = new EnvelopeView(request)
      // Garbage from building a large request would be collected at its expense.
      if (request.length > 2 ** 18) globalThis.gc?.()
      const { result: outcome, ...usage } = await metered(work)
      const isAccepted = kind !== 'forced transaction' && !/^(ORDER|ENDORSER)/.test(outcome)
      const units = unitsOf(kind, cost, request.length)
      findings.push({ kind, outcome, isAccepted, bytes: request.length, cost: cost.total, units, ...usage, shape })
      return findings.at(-1)!
    }
    const update = input.update && target.updateOf(input.update)
    const isUpdated = update !== undefined && (await send('config update', update, () => target.broadcast(update))).isAccepted
    if (input.update !== undefined && update !== undefined && !isUpdated) return findings
    const request = target.signing().request(input.request)
    if (input.kind === 'proposal') await send('proposal', request, () => target.endorse(request))
    else if ((await send('transaction', request, () => target.broadcast(request))).outcome === 'ORDER_TOO_LARGE')
      await send('forced transaction', request, () => target.force(request))
    if (target.stored > MAX_STORED_BYTES || (isUpdated && !(await this.undoUpdate()))) await this.restart()
    return findings
  }

  private async undoUpdate(): Promise<boolean> {
    const undo = this.target!.updateOf(this.ordinary.find(({ update }) => update !== undefined)!.update!)
    return undo !== undefined && (await this.target!.broadcast(undo)) === 'VALID'
  }

  private async report(): Promise<Report> {
    const kept = [...this.best.values()]
    const accepted = kept.filter(({ finding }) => finding.kind === 'transaction' && finding.isAccepted)
    const measured: Finding[] = []
    for (const input of [...new Set(accepted.sort((a, b) => b.finding.cpuMs - a.finding.cpuMs).map((each) => each.input))].slice(
      0,
      3,
    )) {
      await this.restart()
      measured.push(...(await this.execute(input)).filter(({ kind }) => kind === 'transaction'))
    }
    const shareOfBound: Record<string, number> = {}
    for (const { finding } of kept)
      shareOfBound[finding.kind] = Math.max(shareOfBound[finding.kind] ?? 0, excess(finding, this.speed))
    const worst = measured.reduce((a, b) => (b.cpuMs > a.cpuMs ? b : a))
    return { inputs: this.inputs, violations: this.violations, worst, shareOfBound, slowdown: this.speed }
  }
}

function unitsOf(kind: Finding['kind'], cost: Cost, bytes: number): number {
  // Each signature covers its own copy of the results, but peers verify only so many.
  const verified = Math.min(1, (MAX_ENDORSEMENTS * ONE_SIGNATURE) / cost.signatures)
  const linear = cost.bytes * verified + BOUND.unitsPerByte * bytes
  if (kind === 'proposal') return linear
  if (kind === 'forced transaction') return Math.min(cost.total, linear)
  return Math.min(cost.total, MAX_TRANSACTION_COST) + (kind === 'config update' ? BOUND.unitsOfUpdate : 0)
}
