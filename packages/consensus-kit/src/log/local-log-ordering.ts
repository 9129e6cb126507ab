import type { OrderingService } from '@heddle/api'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { LogError } from '@heddle/api/internal/ordering/errors'
import type { ConfigSubmission, Ordered, Submission } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { displayPath, readFile } from '@heddle/api/utilities'
import type { LogOrderingDeps } from './log-ordering.ts'
import { LogOrdering } from './log-ordering.ts'
import { logName } from './log-record.ts'

/** Has a file for each channel with the number of the last block that predates its current log. */
const LOG_STARTS_FOLDER = 'log-starts'

/**
 * Orders a channel through a log that is lost with its only orderer. No log has the records of the blocks that a recovery has
 * fetched, so the channel then continues in a new one.
 */
export class LocalLogOrdering implements OrderingService {
  private readonly failure = Promise.withResolvers<never>()
  readonly failed = handled(this.failure.promise)
  private isStopped = false
  private current: LogOrdering | undefined

  constructor(private readonly deps: LogOrderingDeps) {}

  async start(): Promise<void> {
    const { recovery, tip, environment } = this.deps.host
    if (recovery.isPending) {
      await writeAtomic(environment.disk, this.path, Buffer.from(`${tip.number}\n`))
      await recovery.complete()
    }
    await this.openLog(await this.readStart())
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await this.current?.stop()
  }

  async submit(submission: Submission, signal?: AbortSignal): Promise<Ordered> {
    return this.running().submit(submission, signal)
  }

  async configure(submission: ConfigSubmission, signal?: AbortSignal): Promise<Ordered> {
    return this.running().configure(submission, signal)
  }

  receive(): void {}

  adopted(): void {}

  status(): Readonly<Record<string, unknown>> {
    return this.current?.status() ?? {}
  }

  get notReadyReason(): string | undefined {
    return this.current?.notReadyReason
  }

  private running(): LogOrdering {
    if (this.current !== undefined) return this.current
    throw new OrderError('ORDER_UNAVAILABLE', this.notReadyReason ?? 'the orderer is not started')
  }

  private async openLog(lastRecovered: number): Promise<void> {
    if (this.isStopped) return
    const { host, provider } = this.deps
    // A migration since the recovery has started a later log.
    const last = Math.max(lastRecovered, host.genesisNumber)
    this.current = new LogOrdering({
      ...this.deps,
      provider: {
        open: (_, about) => provider.open(logName(host.channel, last), about),
        startsAfterBlock: (channel) => Math.max(last, provider.startsAfterBlock?.(channel) ?? 0),
      },
    })
    this.current.failed.catch(this.failure.reject)
    await this.current.start()
  }

  private async readStart(): Promise<number> {
    const { disk } = this.deps.host.environment
    if (!(await disk.exists(this.path))) return 0
    const text = (await readFile(disk, this.path)).toString()
    if (/^\d{1,15}\n$/.test(text)) return Number(text)
    throw new LogError('LOG_CORRUPT', `${displayPath(disk, this.path)} does not contain a block number`)
  }

  private get path(): string {
    return `${LOG_STARTS_FOLDER}/${this.deps.host.channel}`
  }
}
