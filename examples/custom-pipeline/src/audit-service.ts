import { createToken, inject, injectable, type LedgerReader, Tokens, validationCodeName } from '@heddle/sdk'

/** One committed transaction, valid or not. */
export interface AuditRecord {
  readonly channel: string
  readonly block: number
  readonly transactionId: string
  readonly status: string
}

/** Where the audit service writes. The application registers it. */
export const AuditTrail = createToken<AuditRecord[]>('AuditTrail')

/** Records every transaction that a peer commits on a channel. Its scope starts and stops it. */
@injectable()
export class AuditService {
  private unsubscribe: (() => void) | undefined

  constructor(
    @inject(Tokens.ChannelName) private readonly channel: string,
    @inject(Tokens.LedgerReader) private readonly ledger: LedgerReader,
    @inject(AuditTrail) private readonly trail: AuditRecord[],
  ) {}

  async start(): Promise<void> {
    this.unsubscribe = this.ledger.onCommit(({ block, transactions }) => {
      for (const { transactionId, code } of transactions)
        this.trail.push({ channel: this.channel, block: block.number, transactionId, status: validationCodeName(code) })
    })
  }

  async stop(): Promise<void> {
    this.unsubscribe?.()
  }
}
