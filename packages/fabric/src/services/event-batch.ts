import { ChaincodeEventsResponse } from '@heddle/api/model'
import type { ChaincodeEvent } from '@heddle/client'
import type { StreamCall } from '../grpc/method.ts'
import { EVENT_BATCH_BYTES } from './limits.ts'

/** Sends the events of a block in one response, as Fabric does. Large events get their own, because clients limit the size of a message. */
export class EventBatch {
  /** Whether the client has fallen behind. */
  mustWait = false
  private events: ChaincodeEvent[] = []
  private bytes = 0

  constructor(private readonly call: StreamCall) {}

  add(event: ChaincodeEvent): void {
    const bytes = event.transactionId.length + event.chaincodeName.length + event.eventName.length + event.payload.length
    if (this.bytes + bytes > EVENT_BATCH_BYTES) this.send()
    this.events.push(event)
    this.bytes += bytes
    if (this.bytes > EVENT_BATCH_BYTES) this.send()
  }

  /** Must be called at the end of each block. */
  send(): void {
    const [first] = this.events
    if (first === undefined) return
    const events = this.events.map(({ chaincodeName: chaincodeId, transactionId: txId, eventName, payload }) => ({
      chaincodeId,
      txId,
      eventName,
      payload,
    }))
    this.events = []
    this.bytes = 0
    if (!this.call.send(ChaincodeEventsResponse.encode({ blockNumber: first.blockNumber, events }))) this.mustWait = true
  }

  async drained(): Promise<void> {
    await this.call.drained()
    this.mustWait = false
  }
}
