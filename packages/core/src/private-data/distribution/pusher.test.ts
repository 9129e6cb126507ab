import { expect, it } from 'vitest'
import { NodeError } from '../../node/errors.ts'
import type { Collection } from '../collections.ts'
import { PrivateDataError } from './errors.ts'
import { MAX_QUEUED_OFFERS } from './limits.ts'
import { Status } from './protocol.ts'
import { Pusher } from './pusher.ts'
import type { RemotePeers } from './remote-peers.ts'

const REFERENCE = { txId: 'tx', namespace: 'vault', collection: 'prices', hash: new Uint8Array(32), creator: 'Org1MSP' }
const COLLECTION = { requiredPeerCount: 1, maxPeerCount: 1 } as Collection

/** Returns a function that pushes to members, each of which answers with a status, or fails. */
function pushTo(...members: (number | Error | Promise<never>)[]): () => Promise<void> {
  const peers = {
    of: () => Object.keys(members),
    async offer(node: string) {
      const status = await members[Number(node)]
      return status instanceof Error ? Promise.reject(status) : [{ status }]
    },
  }
  const pusher = new Pusher('main', peers as unknown as RemotePeers)
  return () => pusher.push(REFERENCE, COLLECTION, 0)
}

const [late, stopped] = [new PrivateDataError('PRIVATE_DATA_TIMEOUT', 'late'), new NodeError('NODE_STOPPED', 'stopped')]

it.each([
  ['PRIVATE_DATA_PEER_BUSY', [late, stopped]],
  ['PRIVATE_DATA_PEER_BUSY', [stopped, new PrivateDataError('PRIVATE_DATA_PEER_BUSY', 'busy')]],
  ['PRIVATE_DATA_PEER_BUSY', [Status.STORE_FULL]],
  ['PRIVATE_DATA_NOT_DISTRIBUTED', [stopped, Status.NOT_A_MEMBER, Status.MISSING]],
  ['PRIVATE_DATA_NOT_DISTRIBUTED', []],
])('fails with %s after %s', async (code, members) => {
  await expect(pushTo(...members)()).rejects.toMatchObject({ code })
})

it('replaces a member that is overloaded', async () => {
  await expect(pushTo(late, Status.OK)()).resolves.toBeUndefined()
})

it('calls a member busy if too many offers wait for it', async () => {
  const push = pushTo(new Promise<never>(() => {}))
  for (let count = 0; count <= MAX_QUEUED_OFFERS; count++) void push()
  await expect(push()).rejects.toMatchObject({ code: 'PRIVATE_DATA_PEER_BUSY' })
})
