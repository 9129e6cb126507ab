import { HeddleError } from '@heddle/api'
import { messageOf } from '@heddle/api/utilities'
import { type Step } from '../../extension-points/step-recorder.ts'
import type { Collection } from '../collections.ts'
import { PrivateDataError } from './errors.ts'
import { MAX_BATCH_SETS, MAX_QUEUED_OFFERS } from './limits.ts'
import { type ReferenceInput, Status } from './protocol.ts'
import type { RemotePeers } from './remote-peers.ts'
import type { WriteSetId } from './transient-store.ts'

/** Why a peer did not store a write set, and whether that was for lack of time or room. */
interface Failure {
  readonly reason: string
  readonly isBusy?: boolean
}

interface Offer {
  readonly reference: ReferenceInput
  /** Receives undefined if the peer stored the write set. */
  readonly done: (failure: Failure | undefined) => void
}

const FAILURES: Readonly<Record<number, Failure>> = {
  [Status.NOT_A_MEMBER]: { reason: 'it is not a member of the collection in its copy of the ledger' },
  [Status.STORE_FULL]: { reason: 'its transient store is full', isBusy: true },
}

const TWO_COPIES_ADVICE =
  'A private value must survive the loss of one peer: restore the missing peers, or set requireTwoPrivateCopies: false on the endorser'

/** Pushes write sets to members of their collections. Each peer has one request in flight, and the offers behind it form the next. */
export class Pusher {
  /** The waiting offers of each peer that has a request in flight. */
  private readonly queues = new Map<string, Offer[]>()

  constructor(
    private readonly channel: string,
    private readonly peers: RemotePeers,
  ) {}

  /**
   * Offers a write set of the transient store to `maxPeerCount` members, replacing each that fails with another. Resolves as soon as
   * `requiredPeerCount` of them have it on disk; the other offers continue in the background.
   *
   * @param minimum raises both counts, for the rule of two copies
   * @throws PrivateDataError PRIVATE_DATA_NOT_DISTRIBUTED, or PRIVATE_DATA_PEER_BUSY if a member that failed was overloaded
   */
  push(
    reference: WriteSetId & { readonly creator: string },
    collection: Collection,
    minimum: number,
    step?: Step,
  ): Promise<void> {
    const required = Math.max(collection.requiredPeerCount, minimum)
    const maxPeerCount = Math.max(collection.maxPeerCount, minimum)
    const candidates = maxPeerCount === 0 ? [] : this.peers.of(collection.members)
    return new Promise((resolve, reject) => {
      const failures: Failure[] = []
      let stored = 0
      let next = 0
      const fail = (problem: string): void => {
        const reason = required > collection.requiredPeerCount ? `${problem}. ${TWO_COPIES_ADVICE}` : problem
        reject(this.notDistributed(reference, { reason, isBusy: failures.some(({ isBusy }) => isBusy) }, required, stored))
      }
      const offerNext = (): void => {
        const node = candidates[next++]
        if (node === undefined) return
        const child = step?.child('distribute private data', node)
        const done = (failure: Failure | undefined): void => {
          child?.end(failure)
          answered(node, failure)
        }
        this.enqueue(node, { reference, done })
      }
      const answered = (node: string, failure: Failure | undefined): void => {
        if (failure === undefined) {
          if (++stored === required) resolve()
          return
        }
        failures.push({ ...failure, reason: `${node}: ${failure.reason}` })
        if (candidates.length - failures.length >= required) offerNext()
        else
          fail(
            `${required} more ${required === 1 ? 'peer' : 'peers'} must store it (${failures.map(({ reason }) => reason).join('; ')})`,
          )
      }
      // Fabric's wording, which clients look for.
      if (candidates.length < required)
        return fail(`required to disseminate to at least ${required} peers, but know of only ${candidates.length} eligible peers`)
      if (required === 0) resolve()
      for (let count = Math.min(maxPeerCount, candidates.length); count > 0; count--) offerNext()
    })
  }

  private enqueue(node: string, offer: Offer): void {
    const queue = this.queues.get(node)
    if (queue === undefined) void this.drain(node, [offer])
    else if (queue.length < MAX_QUEUED_OFFERS) queue.push(offer)
    else offer.done({ reason: 'too many write sets are waiting for it', isBusy: true })
  }

  private async drain(node: string, queue: Offer[]): Promise<void> {
    this.queues.set(node, queue)
    while (queue.length > 0) {
      const batch = queue.splice(0, MAX_BATCH_SETS)
      try {
        const answers = await this.peers.offer(
          node,
          batch.map(({ reference }) => reference),
        )
        for (const [index, { done }] of batch.entries()) {
          const status = answers[index]?.status ?? Status.MISSING
          done(status === Status.OK ? undefined : (FAILURES[status] ?? { reason: 'it could not fetch the write set' }))
        }
      } catch (error) {
        const isBusy = error instanceof HeddleError && /_(TIMEOUT|BUSY|OVERLOADED)$/.test(error.code)
        // The waiting offers would each sit through the same timeout.
        for (const { done } of [...batch, ...queue.splice(0)]) done({ reason: messageOf(error), isBusy })
      }
    }
    this.queues.delete(node)
  }

  private notDistributed({ txId, namespace, collection }: WriteSetId, failure: Failure, required: number, stored: number): Error {
    const message = `failed to distribute private collection, txID ${txId}, channel ${this.channel}: collection ${collection} of chaincode ${namespace}: ${failure.reason}`
    const code = failure.isBusy ? 'PRIVATE_DATA_PEER_BUSY' : 'PRIVATE_DATA_NOT_DISTRIBUTED'
    return new PrivateDataError(code, message, { txId, namespace, collection, required, stored })
  }
}
