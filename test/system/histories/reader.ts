import { setTimeout as pause } from 'node:timers/promises'
import type { Checkpointer } from '@heddle/client'
import type { Gateway } from '@heddle/sdk'
import type { SeenEvent } from './check-chain.ts'

/** A client that follows a chaincode's events, repeatedly disconnects, and resumes from its checkpoint. */
export class EventReader {
  readonly seen: SeenEvent[] = []
  /** The number of times it has connected. */
  connections = 0
  readonly chaincode: string
  private readonly checkpoint: Checkpointer
  private readonly eventsPerConnection: () => number
  private abort = new AbortController()
  private reading: Promise<void> = Promise.resolve()

  /** @param eventsPerConnection Returns the number of events to read before the next disconnect. */
  constructor(chaincode: string, checkpoint: Checkpointer, eventsPerConnection: () => number) {
    this.chaincode = chaincode
    this.checkpoint = checkpoint
    this.eventsPerConnection = eventsPerConnection
  }

  start(gateway: Gateway, channel: string): void {
    this.abort = new AbortController()
    this.reading = this.read(gateway, channel, this.abort.signal)
  }

  async stop(): Promise<void> {
    this.abort.abort()
    await this.reading
  }

  private async read(gateway: Gateway, channel: string, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.connections++
      try {
        let left = this.eventsPerConnection()
        const events = gateway
          .channel(channel)
          .chaincodeEvents(this.chaincode, { startBlock: 0, checkpoint: this.checkpoint, signal })
        for await (const event of events) {
          const { blockNumber: block, transactionId: txId, eventName: name, payload } = event
          this.seen.push({ block, txId, name, payload: Buffer.from(payload).toString() })
          await this.checkpoint.checkpointChaincodeEvent(event)
          if (--left === 0) break
        }
      } catch {
        // The peer is down, so retry.
      }
      await pause(2)
    }
  }
}
