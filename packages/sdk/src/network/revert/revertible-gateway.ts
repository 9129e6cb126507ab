// A call that began before a network was reverted to a snapshot must not reach the reverted ledgers. Clients and gateways know nothing of
// that: a network in memory wraps the places where a call can wait.

import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import type {
  EventsCall,
  GatewayConnection,
  ProposalCall,
  StatusCall,
  SubmitCall,
} from '@heddle/client/internal/gateway/connection'
import { EventsError, SubmitError } from '@heddle/client/internal/gateway/errors'
import type { ClientIdentity } from '@heddle/client/internal/gateway/options'
import type { Generation } from './generation.ts'

/** Returns an identity's signer, made to fail with GATEWAY_REVERTED if the network is reverted while it signs. */
export function revertibleSigner({ signer }: ClientIdentity, generation: Generation): ClientIdentity['signer'] {
  if (signer === undefined) return undefined
  const sign = (message: Uint8Array) => {
    const started = generation.current
    const signature = signer.sign(message)
    if (signature instanceof Uint8Array) return signature
    return Promise.resolve(signature).then((signed) => {
      generation.assertStill(started)
      return signed
    })
  }
  return { sign }
}

/** A gateway whose endorsements, repeated submissions and streams fail if the network is reverted meanwhile. */
export class RevertibleGateway implements GatewayConnection {
  /** The generation in which each failed submission began. A retry passes the same call. */
  private readonly failed = new WeakMap<SubmitCall, number>()

  constructor(
    private readonly connection: GatewayConnection,
    private readonly generation: Generation,
  ) {}

  get channels(): readonly string[] {
    return this.connection.channels
  }

  evaluate(call: ProposalCall, signal: AbortSignal | undefined) {
    return this.connection.evaluate(call, signal)
  }

  async endorse(call: ProposalCall, signal: AbortSignal | undefined) {
    const started = this.generation.current
    const transaction = await this.connection.endorse(call, signal)
    this.generation.assertStill(started)
    return transaction
  }

  async submit(call: SubmitCall, signal: AbortSignal | undefined): Promise<void> {
    const started = this.failed.get(call) ?? this.generation.current
    if (started !== this.generation.current) {
      const message = `transaction ${call.transactionId} was not sent again: the network was reverted to a snapshot`
      throw new SubmitError('SUBMIT_UNAVAILABLE', message, { transactionId: call.transactionId })
    }
    try {
      await this.connection.submit(call, signal)
    } catch (error) {
      this.failed.set(call, started)
      throw error
    }
  }

  commitStatus(call: StatusCall, cancellation: Cancellation | undefined) {
    return this.connection.commitStatus(call, cancellation)
  }

  chaincodeEvents(call: EventsCall & { readonly chaincode: string }, signal: AbortSignal) {
    return this.untilReverted(call, this.connection.chaincodeEvents(call, signal))
  }

  blocks(call: EventsCall, signal: AbortSignal) {
    return this.untilReverted(call, this.connection.blocks(call, signal))
  }

  blocksWithWriteSets(call: EventsCall, signal: AbortSignal) {
    return this.untilReverted(call, this.connection.blocksWithWriteSets(call, signal))
  }

  /** A consumer that was busy during a revert would otherwise continue in the middle of a different history. */
  private async *untilReverted<T>({ channel }: EventsCall, stream: AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
    const started = this.generation.current
    const check = (): void => {
      if (this.generation.current === started) return
      throw new EventsError('EVENTS_UNAVAILABLE', 'the network was reverted to a snapshot; open a new stream', { channel })
    }
    for await (const item of stream) {
      check()
      yield item
      check()
    }
  }
}
