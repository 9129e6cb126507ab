import type { Membership, Signer } from '@heddle/api/identity'
import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import type { Environment } from '@heddle/api/utilities'
import { DEFAULTS } from '../../config/defaults.ts'
import type { NetworkConfig } from '../../config/definition.ts'
import type { EndorserOptions } from '../../flow/endorse/endorser.ts'
import type { EndorserChannel } from '../../flow/endorse/endorser-channel.ts'
import { packageReferences } from '../../flow/lifecycle/packages/package-references.ts'
import { ConfigChaincode } from '../../flow/lifecycle/system-chaincode/config-chaincode.ts'
import { LedgerChaincode } from '../../flow/lifecycle/system-chaincode/ledger-chaincode.ts'
import { LegacyChaincode } from '../../flow/lifecycle/system-chaincode/legacy-chaincode.ts'
import { LifecycleChaincode } from '../../flow/lifecycle/system-chaincode/lifecycle-chaincode.ts'
import { StateChaincode } from '../../flow/lifecycle/system-chaincode/state-chaincode.ts'
import type { SnapshotInfo } from '../../flow/snapshot/format.ts'
import type { ChannelStatus, StatusCaller } from '../status/channel-status.ts'
import type { ChaincodeRegistry } from './chaincode/chaincode-registry.ts'
import { ContractDescriber } from './chaincode/describe-contract.ts'
import { checkStaysInSandbox } from './chaincode/recorded-settings.ts'
import type { JoinBySnapshotOptions, SnapshotProgress } from './snapshots/ledger-snapshot.ts'

/** What requests without a channel need from the peer. */
export interface PeerAdministration {
  /** Returns the MSP of the peer's organization, with its current revocations. */
  localMembership(): Membership
  /** Joins the channel of a genesis block. */
  join(genesis: Block): Promise<void>
  /** Joins the channel of the snapshot in a folder. */
  joinBySnapshot(folder: string, options: JoinBySnapshotOptions): Promise<SnapshotInfo>
  /** Like `joinBySnapshot`, but a long join continues in the background, where a failure is logged. */
  startJoinBySnapshot(folder: string): Promise<void>
  /** Finds out whether a channel can commit and its nodes agree. */
  status(channel: string, caller?: StatusCaller): Promise<ChannelStatus>
  /** Returns the join by snapshot that is in progress. */
  joining(): { readonly folder: string; readonly progress: SnapshotProgress | undefined } | undefined
}

export const PeerAdministrationToken = coreToken<PeerAdministration>('PeerAdministration')

/** Returns the settings of a peer's endorser, with Fabric's system chaincodes `_lifecycle`, `lscc`, `qscc` and `cscc`, and Heddle's `_state`. */
export function endorserOptions(
  config: NetworkConfig,
  { mspId }: Signer,
  channels: ReadonlyMap<string, EndorserChannel>,
  registry: ChaincodeRegistry,
  administration: PeerAdministration,
  { disk, clock }: Pick<Environment, 'disk' | 'clock'>,
): EndorserOptions {
  const { readWriteSetBytes, valueBytes, responseBytes, readBytes } = config.limits
  const channel = (name: string) => channels.get(name)
  const all = () => [...channels.values()]
  const describer = new ContractDescriber(registry, { disk, clock })
  return {
    channel,
    systemChaincodes: [
      new LifecycleChaincode(
        mspId,
        registry.packages,
        () => packageReferences(all(), mspId),
        (approval) => checkStaysInSandbox(disk, registry, approval),
        (packageId, { proposal }) => describer.describe(packageId, proposal),
      ),
      new LegacyChaincode(),
      new LedgerChaincode(channel, (name, caller) => administration.status(name, caller)),
      new StateChaincode(channel),
      new ConfigChaincode({
        all,
        join: (genesis) => administration.join(genesis),
        startJoinBySnapshot: (folder) => administration.startJoinBySnapshot(folder),
        joiningBy: () => administration.joining()?.folder,
      }),
    ],
    localMembership: () => administration.localMembership(),
    timeLimit: Math.max(DEFAULTS['chaincodes.timeout'].value, ...config.chaincodes.map(({ timeout }) => timeout)),
    maxConcurrent: config.limits.concurrentEndorsements,
    maxSimulations: config.limits.concurrentSimulations,
    yieldToEventLoop,
    timeWindow: config.limits.proposalTimeWindow,
    limits: {
      maxResponseBytes: responseBytes,
      maxReadBytes: readBytes,
      ...(readWriteSetBytes === undefined ? {} : { maxResultsBytes: readWriteSetBytes }),
      ...(valueBytes === undefined ? {} : { maxValueBytes: valueBytes }),
    },
  }
}
