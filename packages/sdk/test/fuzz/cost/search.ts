// A search for inputs that use more than their cost allows, after SlowFuzz (Petsios et al., CCS 2017) and PerfFuzz (Lemieux et al., ISSTA
// 2018). As in PerfFuzz, an input is kept if it is the best at anything: here, at one resource for one way in which requests end.
import { MAX_TRANSACTION_COST } from '@heddle/api/ledger'
import { Seeded } from '../seeded.ts'
import { BOUND, excess, type Finding, isViolation, RESOURCES, share } from './bound.ts'
import { slowdown } from './meter.ts'
import { fit, headroom, mutate, scale } from './mutate.ts'
import type { Input, Sequence, Single } from './ordinary.ts'
import { Runner } from './runner.ts'
import { enlarged, mutateSequence, sweepSequences } from './sequences.ts'
import { sweep } from './sweep.ts'
import { describe, type Node } from './tree.ts'

export interface Report {
  readonly inputs: number
  /** How many of the inputs were sequences whose later steps met stored state, with warm and with cold caches. */
  readonly sequences: number
  readonly violations: readonly (Finding & { readonly input: Input })[]
  /** The slowest step of each kind that stayed within its allowance, but used more than `BOUND.maxCpuMs`. They were measured only once. */
  readonly aboveTarget: readonly Finding[]
  /** The accepted transaction that used the most CPU time. A single one is measured again. A short search may have accepted none. */
  readonly worst: Finding | undefined
  /** The largest share of its bound that any kept input used, by kind of request or step. A step may exceed 1 with prepaid work. */
  readonly shareOfBound: Readonly<Record<string, number>>
  readonly slowdown: number
}

export interface SearchOptions {
  readonly seconds: number
  readonly seed: number
  /** Whether to end at the first violation. */
  readonly stopsEarly: boolean
  /** Limits the search to `singles`, or to the sequences that begin with this transaction. */
  readonly only?: string | undefined
  readonly progress: (line: string) => void
}

/** An input is a violation only if it exceeds the bound this many times in a row, each time in a new network. */
const CONFIRMATIONS = 2

/** The use of a smaller request says little about a large one of its shape. */
const MIN_TELLING_BYTES = 60_000
/** An estimate must beat the record by this factor, because measurements are noisy. */
const RECORD_MARGIN = 1.2

/** The search begins with small requests, which quickly show the ways in which requests can end, and give the slower stages parents. */
const QUICK_INPUTS = 200
const QUICK_BYTES = 2 ** 14

const nameOf = ({ kind, step }: Finding): string => (step === undefined ? kind : `${step.name} with ${step.caches} caches`)

export class Search {
  private readonly options: SearchOptions
  private readonly random: Seeded
  private readonly best = new Map<string, { readonly score: number; readonly input: Input; readonly finding: Finding }>()
  private readonly violations: Report['violations'][number][] = []
  private readonly runner = new Runner()
  /** For each later step of each story, the sequence in which it has used the most CPU time. `larger` is still to be tried. */
  private readonly slowestSteps = new Map<string, { readonly cpuMs: number; larger: Sequence | undefined }>()
  /** The most of each resource that an input would use at full size, by extrapolation. */
  private readonly records = { cpuMs: 0, heapMiB: 0 }
  private sequences = 0
  private end = Number.POSITIVE_INFINITY
  private inputs = 0

  constructor(options: SearchOptions) {
    this.options = options
    this.random = new Seeded(options.seed)
  }

  async run(): Promise<Report> {
    const { seconds, seed, only, progress } = this.options
    try {
      const { singles, sequences: all } = await this.runner.start()
      const sequences = all.filter(({ steps }) => only === undefined || steps[0]!.name === only)
      for (const input of singles) await this.consider(input)
      for (const input of sequences) await this.exploreSequence(input)
      this.end = performance.now() + 1000 * seconds
      for (let i = 0; i < QUICK_INPUTS && only === undefined && !this.isOver; i++) {
        const { kind, request } = this.next(singles)
        await this.consider({ kind, request: fit(structuredClone(request), QUICK_BYTES) })
      }
      // With a generator of its own, the sweep of sequences has the same order on every machine.
      const [sweptSingles, sweptSequences] = [sweep(singles, this.random), sweepSequences(sequences, new Seeded(seed))]
      const single = (planned?: Single) => (planned ? this.exploreAccepted(planned) : this.explore(this.next(singles)))
      const sequence = (planned?: Sequence) =>
        this.exploreSequence(planned ?? mutateSequence(...this.parents(sequences), this.random))
      // The stages share the time by their weights. One that has nothing planned makes random mutations. Enlarging is slow, and starts late.
      const stages = [
        { kind: 'sequences', weight: 4, run: () => sequence(sweptSequences.next().value), spent: 0 },
        { kind: 'singles', weight: 2, run: () => single(sweptSingles.next().value), spent: 0 },
        { kind: 'singles', weight: 1, run: single, spent: 0 },
        { kind: 'sequences', weight: 1, run: sequence, spent: 0 },
        { kind: 'sequences', weight: 2, run: () => sequence(this.takeLarger()), spent: 30_000 },
      ].filter(({ kind }) => only === undefined || kind === (only === 'singles' ? only : 'sequences'))
      for (let logAt = 0; !this.isOver; ) {
        const started = performance.now()
        const stage = stages.reduce((a, b) => (b.spent < a.spent ? b : a))
        await stage.run()
        stage.spent += (performance.now() - started) / stage.weight
        if (performance.now() < logAt) continue
        logAt = performance.now() + 15_000
        await this.runner.reset()
        const heap = Math.round(process.memoryUsage().heapUsed / 2 ** 20)
        progress(
          `${this.inputs} inputs, ${this.sequences} sequences, ${this.best.size} kept, ${this.violations.length} violations, heap of ${heap} MiB`,
        )
      }
      return await this.report()
    } finally {
      await this.runner.stop()
    }
  }

  private get speed(): number {
    return this.runner.speed
  }

  private get isOver(): boolean {
    return performance.now() >= this.end || (this.options.stopsEarly && this.violations.length > 0)
  }

  /** Picks an input to mutate, and a donor of parts. Of several kept inputs that are drawn, the one nearest to its bound wins. */
  private parents<T extends Input>(ordinary: readonly T[]): [input: T, donor: T] {
    const { random } = this
    const kept = [...this.best.values()].filter(({ input }) => ordinary.some(({ kind }) => kind === input.kind))
    if (kept.length === 0) return [random.pick(ordinary), random.pick(ordinary)]
    const drawn = Array.from({ length: random.pick([1, 2, 6]) }, () => random.pick(kept))
    const chosen = drawn.reduce((a, b) => (excess(b.finding, this.speed) > excess(a.finding, this.speed) ? b : a))
    const input = random.chance(20) ? random.pick(ordinary) : chosen.input
    return [input as T, random.chance(50) ? random.pick(ordinary) : (random.pick(kept).input as T)]
  }

  private next(ordinary: readonly Single[]): Single {
    const { random } = this
    const [input, donor] = this.parents(ordinary)
    const changed = (tree: Node, other: Node | undefined): Node => mutate(tree, other ?? tree, random)
    const { update, request } = input
    if (update === undefined || random.chance(30)) return { ...input, request: changed(request, donor.request) }
    if (random.chance(15)) return { ...input, update: { ...update, envelope: changed(update.envelope, donor.request) } }
    // A config matters through the requests that follow it.
    const following = donor.kind === input.kind && random.chance(50) ? donor.request : request
    return { ...input, request: following, update: { ...update, group: changed(update.group, donor.update?.group) } }
  }

  /** Shortens the longest list of a config update until the orderer accepts it, because only then does the request follow. */
  private async exploreAccepted(input: Single): Promise<void> {
    const [first] = await this.explore(input)
    if (first?.kind !== 'config update' || first.isAccepted) return
    const shorter = structuredClone(input)
    const { group, envelope } = shorter.update!
    const shorten = (length: number): number => (length > 100 ? length ** -0.25 : 0.25)
    if (scale(group, shorten) || scale(envelope, shorten)) await this.exploreAccepted(shorter)
  }

  /** Tries an input. If it promises to be the most expensive so far, also tries it just below the maximum cost, and at full size. */
  private async explore(input: Single): Promise<Finding[]> {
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

  private async exploreSequence(sequence: Sequence): Promise<void> {
    const findings = await this.consider(sequence)
    if (findings.some(({ step }) => step!.caches === 'cold' && step!.index > 0)) this.sequences++
    if (findings.some((finding) => isViolation(finding, this.speed))) return
    for (const { step, cpuMs } of findings) {
      const niche = `${sequence.steps[0]!.name} ${step!.name}`
      if (step!.index === 0 || cpuMs < RECORD_MARGIN * (this.slowestSteps.get(niche)?.cpuMs ?? 0)) continue
      this.slowestSteps.set(niche, { cpuMs, larger: enlarged({ ...sequence, steps: sequence.steps.slice(0, step!.index + 1) }) })
    }
  }

  /** Returns the sequence with the slowest step that has not been tried with more state, and gives it more. */
  private takeLarger(): Sequence | undefined {
    const [slowest] = [...this.slowestSteps.values()].filter(({ larger }) => larger).sort((a, b) => b.cpuMs - a.cpuMs)
    const larger = slowest?.larger
    if (slowest !== undefined) slowest.larger = undefined
    return larger
  }

  private async consider(input: Input): Promise<Finding[]> {
    this.inputs++
    const findings = await this.runner.execute(input, this.end)
    const suspect = findings.find((finding) => isViolation(finding, this.speed))
    // A suspect is not kept. Noise would keep better inputs out, and the offspring of a violation would only repeat it.
    if (suspect === undefined) for (const finding of findings) this.keep(input, finding)
    else await this.confirm(input, suspect)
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
      const niche = `${nameOf(finding)} ${'update' in input} ${finding.outcome} ${objective}`
      if (score > (this.best.get(niche)?.score ?? 0)) this.best.set(niche, { score, input, finding })
    }
  }

  private async confirm(input: Input, { kind, step }: Finding): Promise<void> {
    let finding: Finding | undefined
    let { speed } = this
    for (let i = 0; i < CONFIRMATIONS; i++) {
      await this.runner.reset()
      const findings = await this.runner.execute(input)
      // The speed of a shared machine changes within seconds, so the slowest sample counts.
      speed = Math.max(speed, this.speed, slowdown())
      finding = findings.find((each) => each.kind === kind && each.step?.index === step?.index && isViolation(each, speed))
      if (finding === undefined) return
    }
    this.violations.push({ ...finding!, input })
    this.options.progress(`violation: ${JSON.stringify(finding)}`)
  }

  private async report(): Promise<Report> {
    const kept = [...this.best.values()]
    const isAccepted = (finding: Finding): boolean => finding.kind === 'transaction' && finding.isAccepted
    const [slowest] = kept.filter(({ finding }) => isAccepted(finding)).sort((a, b) => b.finding.cpuMs - a.finding.cpuMs)
    await this.runner.reset()
    const again = slowest && (slowest.input.kind === 'sequence' ? [slowest.finding] : await this.runner.execute(slowest.input))
    const measured = [...(again ?? []), ...this.violations].filter(isAccepted)
    const shareOfBound: Record<string, number> = {}
    for (const { finding } of kept)
      shareOfBound[nameOf(finding)] = Math.max(shareOfBound[nameOf(finding)] ?? 0, excess(finding, this.speed))
    const aboveTarget = [...this.best].flatMap(([niche, { score, finding }]) =>
      finding.step && niche.endsWith(' time') && score > BOUND.maxCpuMs ? [finding] : [],
    )
    const worst = measured.sort((a, b) => b.cpuMs - a.cpuMs)[0] ?? slowest?.finding
    return {
      inputs: this.inputs,
      sequences: this.sequences,
      violations: this.violations,
      aboveTarget,
      worst,
      shareOfBound,
      slowdown: this.speed,
    }
  }
}
