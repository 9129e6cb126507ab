import type { DeliverEndpoint } from '@heddle/api/dissemination'
import { SILENT_ORDERER_CHECKS } from '../limits.ts'

/**
 * Finds out whether one channel of a peer can reach an orderer, by asking for its height. An idle block stream cannot tell, and with
 * gossip most peers have none. The probe counts rounds instead of time, so a process that was suspended does not raise an alarm.
 */
export class OrdererProbe {
  /** The least height that an orderer has reported, so that one which lies cannot keep the peer from becoming ready. */
  firstHeight: number | undefined
  private readonly orderers: () => readonly DeliverEndpoint[]
  private round = new AbortController()
  /** The rounds that have started since the last response. */
  private unanswered = 0
  private lastResponder: string | undefined

  constructor(orderers: () => readonly DeliverEndpoint[]) {
    this.orderers = orderers
  }

  get isCutOff(): boolean {
    return this.unanswered > SILENT_ORDERER_CHECKS
  }

  /** Abandons the requests in flight and starts a round. It asks a single orderer for as long as that one responds. */
  ask(): void {
    this.stop()
    this.round = new AbortController()
    const all = this.orderers()
    const usual = this.unanswered === 0 ? all.find(({ name }) => name === this.lastResponder) : undefined
    this.unanswered++
    for (const orderer of usual === undefined ? all : [usual]) void this.request(orderer, this.round.signal)
  }

  stop(): void {
    this.round.abort()
  }

  private async request(orderer: DeliverEndpoint, signal: AbortSignal): Promise<void> {
    try {
      // An endpoint that cannot report a height is assumed to be reachable.
      const height = (await orderer.height?.(signal)) ?? 0
      this.firstHeight = Math.min(height, this.firstHeight ?? height)
      this.unanswered = 0
      this.lastResponder = orderer.name
    } catch {
      // The transport logs why a connection was refused.
    }
  }
}
