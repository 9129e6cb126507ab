import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { seededRandom } from '@heddle/api/utilities'
import { verifyFolder } from '@heddle/sdk/admin'
import { type Acknowledged, LedgerModel } from './ledger-model.ts'
import { CASES, ledgerFolder, type OlderCopy, removeDatabases, restoreCopy, takeCopy } from './older-copy.ts'
import type { ProcessOptions, ReportLine } from './report-line.ts'
import { type KillPlan, type RunResult, runProcess } from './run-process.ts'

export const PEERS = ['peer0.org1', 'peer0.org2']
const ORDERER = 'orderer0.orderer'

/** The range of time after the first acknowledgment within which a process under load is killed. */
const MIN_KILL_DELAY_MS = 50
const MAX_KILL_DELAY_MS = 800
/** The share of processes that are killed during startup. */
const STARTUP_KILL_SHARE = 0.35
/** After at most this many kills, older databases are restored and the ledger is examined from block 0. */
const RESTORE_PERIOD_KILLS = 10
/** The number of transactions with an unknown outcome that are resent after a kill. */
const MAX_RESENT = 16

export interface CampaignOptions {
  readonly kills: number
  readonly seed: string
  /** Makes syncs write nothing. The campaign must then detect a loss. */
  readonly withoutFsync: boolean
  readonly log: (text: string) => void
}

/** One examination of the ledgers. */
export interface Examination {
  /** What came before it. `verified PEER` is the run of the verifier on that peer's files. */
  readonly occasion: 'first start' | 'kill' | 'older databases' | 'last kill' | `verified ${string}`
  readonly detail: string
  readonly complaints: readonly string[]
}

interface Loss {
  /** The number of kills before the loss. */
  readonly kill: number
  readonly what: string
  /** The number of acknowledged transactions missing from the block files. It is counted only when a loss is expected. */
  readonly lostTransactions: number
}

export interface CampaignReport {
  readonly kills: number
  /** How many of the kills hit during startup or recovery. */
  readonly killsDuringStart: number
  readonly acknowledged: Acknowledged
  readonly blocks: number
  readonly examinations: readonly Examination[]
  /** The first problem that was found. */
  readonly loss: Loss | undefined
  /** The counts of client calls that failed before a kill, by error code. */
  readonly refused: Readonly<Record<string, number>>
}

/** Repeatedly starts and kills a network on one data folder, and checks what it recovers against what was acknowledged. */
export async function campaign(options: CampaignOptions): Promise<CampaignReport> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-crash-'))
  try {
    return await new Campaign(options, join(folder, 'network'), join(folder, 'older')).run()
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

/**
 * Kills a network during its first start, while identities, the genesis block and files are being created. A second
 * start must succeed from whatever is left. Returns what is wrong with it.
 */
export async function killDuringFirstStart(seed: string, delay: number): Promise<string[]> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-crash-'))
  try {
    const model = new LedgerModel()
    const onLine = (line: ReportLine): void => model.record(line)
    const options: ProcessOptions = { folder, ignoreSync: false, seed, from: 0, examineOnly: true, resend: [] }
    await runProcess(options, { after: 'spawn', delay }, onLine)
    model.startProcess()
    const second = await runProcess(options, { after: 'never' }, onLine)
    const complaints = second.examined ? model.check(PEERS) : []
    if (second.fault !== undefined) complaints.unshift(`${second.fault.code}: ${second.fault.message}`)
    return complaints
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

class Campaign {
  private readonly options: CampaignOptions
  private readonly folder: string
  private readonly copies: string
  private readonly model = new LedgerModel()
  private readonly examinations: Examination[] = []
  private readonly refused = new Map<string, number>()
  private readonly random: ReturnType<typeof seededRandom>
  private older: OlderCopy | undefined
  private kills = 0
  private killsDuringStart = 0
  private startupMs = 700
  private loss: Loss | undefined
  /** The problems in what the last process reported. */
  private found: readonly string[] = []

  constructor(options: CampaignOptions, folder: string, copies: string) {
    this.options = options
    this.folder = folder
    this.copies = copies
    this.random = seededRandom(`crash ${options.seed}`)
  }

  async run(): Promise<CampaignReport> {
    const { kills, withoutFsync } = this.options
    // Short enough to restore every case. The control restores nothing, so that only the missing syncs can explain its loss.
    const period = withoutFsync ? kills : Math.min(RESTORE_PERIOD_KILLS, Math.max(2, Math.floor((kills - 1) / CASES.length)))
    while (this.kills < kills && this.loss === undefined) {
      const { kills: before } = this
      const restored = this.prepare(period)
      const result = await this.round(this.killPlan(restored !== undefined), before % period === 0)
      if (restored !== undefined) this.record('older databases', restored, result)
      else this.record(before === 0 ? 'first start' : 'kill', `after kill ${before}`, result)
    }
    if (this.loss === undefined) await this.finish()
    else if (this.options.withoutFsync) await this.count()
    return {
      kills: this.kills,
      killsDuringStart: this.killsDuringStart,
      acknowledged: this.model.acknowledged,
      blocks: this.model.height,
      examinations: this.examinations,
      loss: this.loss,
      refused: Object.fromEntries(this.refused),
    }
  }

  /** Alternates between backing up databases and restoring the backups. Returns a description of what it restored. */
  private prepare(period: number): string | undefined {
    const { kills, model } = this
    if (kills === 0) return undefined
    const turn = Math.floor(kills / period)
    if (kills % period === Math.floor(period / 2)) this.older = takeCopy(this.folder, this.copies, turn, model.height)
    if (kills % period !== 0 || this.older === undefined) return undefined
    const { node, databases, height } = this.older
    restoreCopy(this.folder, this.older)
    return `older ${databases.join(' and ')} of ${node} (at block ${height}, now ${model.height})`
  }

  /** Chooses when to kill. A process that must be examined is not killed before it has reported. */
  private killPlan(examine: boolean): KillPlan {
    const { random } = this
    const duringStart = !examine && this.kills > 0 && random.float() < STARTUP_KILL_SHARE
    const fraction = random.float()
    if (duringStart) return { after: 'spawn', delay: Math.round(fraction * this.startupMs * 0.95) }
    return { after: 'acknowledgment', delay: Math.round(MIN_KILL_DELAY_MS + fraction * (MAX_KILL_DELAY_MS - MIN_KILL_DELAY_MS)) }
  }

  private async round(killPlan: KillPlan, all: boolean): Promise<RunResult> {
    const { model, options } = this
    const before = model.acknowledged
    const result = await this.runProcess(killPlan, all ? 0 : Math.max(0, model.height - 1), false)
    if (result.killed) {
      this.kills++
      if (!result.examined) this.killsDuringStart++
    }
    if (result.startupMs !== undefined) this.startupMs = result.startupMs
    for (const [code, count] of result.refused) this.refused.set(code, (this.refused.get(code) ?? 0) + count)
    const { ordered, committed } = model.acknowledged
    const when =
      killPlan.after === 'never'
        ? ''
        : `${killPlan.delay} ms after ${killPlan.after === 'spawn' ? 'its start' : 'the first acknowledgment'}`
    options.log(
      `kill ${this.kills} of ${options.kills} ${when}${result.examined ? '' : ' (during startup)'}: ${ordered - before.ordered} more acknowledged as ordered, ${committed - before.committed} as committed; ${model.height} blocks at startup`,
    )
    return result
  }

  private runProcess(killPlan: KillPlan, from: number, examineOnly: boolean): Promise<RunResult> {
    const { model, folder, options } = this
    const processOptions: ProcessOptions = {
      folder,
      ignoreSync: options.withoutFsync,
      seed: `${options.seed} ${this.kills}`,
      from,
      examineOnly,
      resend: model.outstanding(MAX_RESENT),
    }
    model.startProcess()
    this.found = []
    return runProcess(processOptions, killPlan, (line) => {
      model.record(line)
      // Check now, before the process acknowledges more.
      if (line[0] === 'examined') this.found = model.check(PEERS)
    })
  }

  private record(occasion: Examination['occasion'], detail: string, result: RunResult): boolean {
    // A process that was killed before it finished reporting is not checked. The next one is.
    const complaints = [...this.found]
    if (result.fault !== undefined) complaints.unshift(`${result.fault.code}: ${result.fault.message}`)
    const passed = complaints.length === 0
    if (result.examined || !passed) this.examinations.push({ occasion, detail, complaints })
    if (!passed) this.loss = { kill: this.kills, what: complaints[0]!, lostTransactions: 0 }
    return passed
  }

  /** Counts the lost transactions. The databases are removed first, so that the nodes start from the block files alone. */
  private async count(): Promise<void> {
    removeDatabases(this.folder, [...PEERS, ORDERER])
    this.model.forgetChains()
    await this.runProcess({ after: 'never' }, 0, true)
    this.loss = { ...this.loss!, lostTransactions: this.model.lost() }
  }

  /** Examines the whole ledger once more, and then runs the verifier on the files of each peer. */
  private async finish(): Promise<void> {
    const result = await this.runProcess({ after: 'never' }, 0, true)
    if (!this.record('last kill', `after kill ${this.kills}`, result)) return
    for (const peer of PEERS) {
      this.options.log(`verifying the ledger of ${peer} from its genesis block`)
      const report = await verifyFolder(ledgerFolder(this.folder, peer))
      const state = this.model.state(peer)
      const complaints: string[] = []
      if (!report.verified) complaints.push(`does not verify: ${JSON.stringify(report.firstDifference)}`)
      if (report.blocks !== state?.height) complaints.push(`${report.blocks} blocks verified, the peer had ${state?.height}`)
      if (report.commitHash !== state?.commitHash) complaints.push("the commit hash differs from the peer's")
      if (report.contentHash !== state?.contentHash) complaints.push("the replayed state differs from the peer's")
      this.examinations.push({ occasion: `verified ${peer}`, detail: `${report.blocks} blocks`, complaints })
    }
  }
}
