import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { ChaincodeConfig } from '@heddle/core/internal/config/definition'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import type { DeploymentPeers } from '../../admin/chaincode/deploy-chaincode.ts'
import type { LifecycleClient } from '../../admin/chaincode/lifecycle-client.ts'
import { committedDefinition, mostAdvancedPeer, waitForHeight } from '../channels/channel-peers.ts'

/**
 * Deploys through the peers of this process. Their heights are known, so it waits for commits instead of retrying: it fails fast and
 * works on a manual clock.
 */
export function localPeers(
  channel: string,
  { name }: Pick<ChaincodeConfig, 'name'>,
  peers: () => readonly PeerChannel[],
  approvers: () => readonly LifecycleClient[],
  isInMemory: boolean,
): DeploymentPeers {
  const noPeers = () => new NetworkError('NETWORK_DEPLOY_UNAVAILABLE', `no peer of channel ${channel} is running`, { channel })
  const synchronize = async (): Promise<void> => {
    await waitForHeight(peers(), mostAdvancedPeer(peers())?.committed ?? 0)
  }
  return {
    get config() {
      return mostAdvancedPeer(peers())?.config
    },
    approvers,
    isInMemory,
    async definition() {
      if (peers().length === 0) throw noPeers()
      return committedDefinition(peers, name)
    },
    definitionAfterFailure: () => synchronize().then(() => committedDefinition(peers, name)),
    async complete(step) {
      if (step.isOptional() && (await step.isDone())) return
      // A peer that has just restarted would simulate the step on old state, and the transaction would be invalid.
      await synchronize()
      await step.run().catch(async (error: unknown) => {
        // The same transaction from before a crash may be in a block that the peers are only now committing.
        await synchronize()
        if (!(await step.isDone().catch(() => false))) throw error
      })
    },
    async waitForApprovals(approvals) {
      await Promise.all(approvals)
      await synchronize()
      const [first] = approvers()
      if (first === undefined) throw noPeers()
      return first
    },
    waitForDefinition: synchronize,
  }
}
