import type { Membership, Signer } from '@heddle/api/identity'
import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import type { Environment } from '@heddle/api/utilities'
import { DEFAULTS } from '../../config/defaults.ts'
import type { NetworkConfig } from '../../config/definition.ts'
import type { EndorserChannel } from '../../endorse/endorser-channel.ts'
import type { EndorserOptions } from '../../endorse/options.ts'
import { packageReferences } from '../../lifecycle/packages/package-references.ts'
import type { ChaincodeRegistry } from '../../lifecycle/running/chaincode-registry.ts'
import { ContractDescriber } from '../../lifecycle/running/describe-contract.ts'
import { checkStaysInSandbox } from '../../lifecycle/running/recorded-settings.ts'
import { LegacyChaincode } from '../../lifecycle/system-chaincode/legacy-chaincode.ts'
import { LifecycleChaincode } from '../../lifecycle/system-chaincode/lifecycle-chaincode.ts'
import { ConfigChaincode } from './system-chaincode/config-chaincode.ts'
import type { StatusQuery } from './system-chaincode/ledger-chaincode.ts'
import { LedgerChaincode } from './system-chaincode/ledger-chaincode.ts'
import { StateChaincode } from './system-chaincode/state-chaincode.ts'

/** What requests without a channel need from the peer. */
export interface PeerAdministration {
  /** Returns the MSP of the peer's organization, with its current revocations. */
  localMembership(): Membership
  /** Joins the channel of a genesis block. */
  join(genesis: Block): Promise<void>
  /** Joins the channel of the snapshot in a folder. A long join continues in the background, where a failure is logged. */
  startJoinBySnapshot(folder: string): Promise<void>
  /** Returns the folder of the snapshot by which the peer is joining a channel. */
  joiningBy(): string | undefined
  /** Returns as JSON data whether a channel can commit and its nodes agree. */
  readonly status: StatusQuery
}

export const PeerAdministrationToken = coreToken<PeerAdministration>('PeerAdministration')

/** Returns the settings of a peer's endorser, with Fabric's system chaincodes `_lifecycle`, `lscc`, `qscc` and `cscc`, and Heddle's `_state`. */
export function endorserOptions(deps: {
  readonly config: NetworkConfig
  readonly signer: Signer
  readonly channels: ReadonlyMap<string, EndorserChannel>
  readonly registry: ChaincodeRegistry
  readonly administration: PeerAdministration
  readonly environment: Pick<Environment, 'disk' | 'clock'>
}): EndorserOptions {
  const { config, channels, registry, administration } = deps
  const { mspId } = deps.signer
  const { disk, clock } = deps.environment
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
        joiningBy: () => administration.joiningBy(),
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
