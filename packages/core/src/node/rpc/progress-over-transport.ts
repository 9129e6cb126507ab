import { HeddleError } from '../../model/errors.ts'
import { bool, bytes, string, uint64 } from '../../model/protobuf/field.ts'
import { message } from '../../model/protobuf/message.ts'
import type { Transport } from '../../ports/transport.ts'
import type { DirectoryNode } from '../network-directory.ts'
import { statedIdentity } from '../peer-state.ts'
import { knownProblem, type NodeProgress } from '../status/node-progress.ts'
import { askPeerState } from './endorser-over-transport.ts'

/** In release 0.2, only orderers serve it. */
const SERVICE = 'orderer-progress'
const NONE = new Uint8Array(0)

const Progress = message('heddle.NodeProgress', {
  height: uint64(1),
  isLeader: bool(2),
  identity: bytes(3),
  problem: string(4),
  isFollower: bool(5),
  blockHash: bytes(6),
  commitHash: bytes(7),
})

/** Answers other nodes' requests for this one's progress, until the returned function is called. */
export function serveProgress(
  transport: Pick<Transport, 'onRequest' | 'withdraw'>,
  source: { readonly channel: string; progress(): Promise<NodeProgress> },
): () => void {
  transport.onRequest(SERVICE, source.channel, async () => Progress.encode(await source.progress()))
  return () => transport.withdraw(SERVICE, source.channel)
}

/** Returns a function that asks a node for its progress on a channel. Its result is undefined if there is no usable answer. */
export function progressAsker(transport: Transport, channel: string) {
  return async (
    { name: to, role }: Pick<DirectoryNode, 'name' | 'role'>,
    signal: AbortSignal,
  ): Promise<NodeProgress | undefined> => {
    const askOlderPeer = async (error: unknown) => {
      if (!(role === 'peer' && error instanceof HeddleError && error.code === 'TRANSPORT_NO_SERVICE')) throw error
      const state = await askPeerState(transport, { to, channel }, signal)
      return (
        state && Progress.create({ height: state.height, identity: statedIdentity(state) ?? NONE, problem: state.problem ?? '' })
      )
    }
    try {
      const progress = await transport
        .request({ to, service: SERVICE, channel }, NONE, signal)
        .then((answer) => Progress.decode(answer), askOlderPeer)
      if (progress === undefined) return undefined
      const height = Math.min(Number(progress.height), Number.MAX_SAFE_INTEGER)
      return { ...progress, height, problem: knownProblem(progress.problem) }
    } catch (error) {
      if (error instanceof HeddleError) return undefined
      throw error
    }
  }
}
