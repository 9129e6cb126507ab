import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { hashedKey, hashedNamespace, implicitCollection, LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { ChaincodeEndorsementInfo, LifecycleStateData, LifecycleStateMetadata, sha256 } from '@heddle/api/model'
import type { Height, VersionedValue } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import { BoundedMap } from '@heddle/api/utilities'
import { configuredPackageId } from '../lifecycle/packages/configured-package.ts'
import { predatesSalts } from '../lifecycle/salt-marker.ts'
import { approvalName, CHAINCODE_SOURCES, fieldKey, metadataKey, NAMESPACES, RECORDS } from '../lifecycle/state-layout.ts'
import type { EndorserChannelConfig, RunningDefinition } from './endorser-channel.ts'
import type { TransactionSimulator } from './simulator.ts'

/** A committed definition, combined with the approval of this peer's organization. */
export interface EndorsementDefinition extends RunningDefinition {
  readonly initRequired: boolean
  readonly endorsementPlugin: string
  /** Whether its private tables must store records without salts, as the peers of release 0.5 do. */
  readonly predatesSalts?: boolean
}

type Organizations = EndorserChannelConfig['organizations']['application']

interface CachedDefinition {
  readonly definition: EndorsementDefinition
  readonly committed: Height
  /** The key of the organization's approved package ID, and the version of it that was read. */
  readonly packageKey: string
  readonly approved: Height | undefined
  /** Whether the organization approved a package that this peer cannot identify until it is installed. */
  readonly isPackageUnresolved: boolean
}

/** The capacity of the cache. A channel has few chaincodes. */
const MAX_CACHED_DEFINITIONS = 1_000

/** Returns Fabric's exact message for a chaincode that cannot run, because users search for it and some clients match it. */
export function cannotRun(chaincode: string, channel: string, why: string): string {
  return `make sure the chaincode ${chaincode} has been successfully defined on channel ${channel} and try again: ${why}`
}

/**
 * The definitions of a channel's chaincodes as one peer runs them.
 *
 * Each lookup records a read of the definition's sequence, so that an upgrade between endorsement and commit is a
 * conflict. The rest is cached as long as that entry and the organization's approval keep their versions.
 */
export class RunningDefinitions {
  private readonly known = new BoundedMap<string, CachedDefinition>(MAX_CACHED_DEFINITIONS)
  private readonly channel: string
  private readonly approvals: string
  private readonly collection: string

  constructor(channel: string, mspId: string) {
    this.channel = channel
    this.collection = implicitCollection(mspId)
    this.approvals = hashedNamespace(LIFECYCLE_NAMESPACE, this.collection)
  }

  /**
   * @param organizations those of the channel, which only `predatesSalts` needs
   * @throws ChaincodeError CHAINCODE_NOT_DEFINED, CHAINCODE_NOT_APPROVED
   */
  async find(
    simulator: TransactionSimulator,
    chaincode: string,
    organizations: Organizations = [],
  ): Promise<EndorsementDefinition> {
    const found = await simulator.read(LIFECYCLE_NAMESPACE, fieldKey(NAMESPACES, chaincode, 'Sequence'))
    if (found === undefined) {
      const message = cannotRun(chaincode, this.channel, `chaincode ${chaincode} not found`)
      throw new ChaincodeError('CHAINCODE_NOT_DEFINED', message, { chaincode })
    }
    const known = this.known.get(chaincode)
    if (known === undefined || !same(known.committed, found.version)) return this.load(simulator, chaincode, found, organizations)
    const approved = await simulator.peek(this.approvals, known.packageKey)
    if (!same(known.approved, approved?.version)) return this.load(simulator, chaincode, found, organizations)
    if (!known.isPackageUnresolved) return known.definition
    const source = await this.sourceOf(simulator, approvalName(chaincode, known.definition.sequence), approved)
    return source === undefined ? known.definition : this.load(simulator, chaincode, found, organizations)
  }

  private async load(
    simulator: TransactionSimulator,
    chaincode: string,
    found: VersionedValue,
    organizations: Organizations,
  ): Promise<EndorsementDefinition> {
    const sequence = Number(LifecycleStateData.decode(found.value).int64 ?? 0)
    const name = approvalName(chaincode, sequence)
    await this.checkApproved(simulator, chaincode, name, sequence)
    const packageKey = hashedKey(sourceKey(name))
    const approved = await simulator.peek(this.approvals, packageKey)
    const source = await this.sourceOf(simulator, name, approved)
    const info = ChaincodeEndorsementInfo.decode(await field(simulator, chaincode, 'EndorsementInfo'))
    const packageId = (source && LifecycleStateData.decode(source).string) || undefined
    const isConfigured = packageId === configuredPackageId(chaincode, info.version)
    const definition: EndorsementDefinition = {
      name: chaincode,
      version: info.version,
      sequence,
      packageId,
      predatesSalts: isConfigured && (await predatesSalts(simulator, chaincode, found.version, organizations)),
      initRequired: info.initRequired,
      endorsementPlugin: info.endorsementPlugin,
    }
    const isPackageUnresolved = approved !== undefined && source === undefined
    this.known.set(chaincode, {
      definition,
      committed: found.version,
      packageKey,
      approved: approved?.version,
      isPackageUnresolved,
    })
    return definition
  }

  /** Returns the encoded ID of the approved package, if this peer can resolve its hash. */
  private sourceOf(
    simulator: TransactionSimulator,
    name: string,
    approved: VersionedValue | undefined,
  ): Awaitable<Uint8Array | undefined> {
    return approved && simulator.peekPrivate(LIFECYCLE_NAMESPACE, this.collection, sourceKey(name), approved)
  }

  /** Checks that the hashes in the organization's implicit collection match the committed fields. */
  private async checkApproved(simulator: TransactionSimulator, chaincode: string, name: string, sequence: number): Promise<void> {
    const type = LifecycleStateMetadata.encode({ datatype: 'ChaincodeParameters', fields: [...RECORDS.ChaincodeParameters] })
    let approved = await this.isHashOf(simulator, metadataKey(NAMESPACES, name), type)
    for (const each of RECORDS.ChaincodeParameters) {
      const committed = await simulator.peek(LIFECYCLE_NAMESPACE, fieldKey(NAMESPACES, chaincode, each))
      approved &&= committed !== undefined && (await this.isHashOf(simulator, fieldKey(NAMESPACES, name, each), committed.value))
    }
    if (approved) return
    const definition = `chaincode definition for '${chaincode}' at sequence ${sequence} on channel '${this.channel}'`
    const message = cannotRun(chaincode, this.channel, `${definition} has not yet been approved by this org`)
    throw new ChaincodeError('CHAINCODE_NOT_APPROVED', message, { chaincode, sequence })
  }

  private async isHashOf(simulator: TransactionSimulator, key: string, value: Uint8Array): Promise<boolean> {
    const hash = await simulator.peek(this.approvals, hashedKey(key))
    return hash !== undefined && Buffer.compare(hash.value, sha256(value)) === 0
  }
}

function sourceKey(approval: string): string {
  return fieldKey(CHAINCODE_SOURCES, approval, 'PackageID')
}

async function field(simulator: TransactionSimulator, chaincode: string, name: string): Promise<Uint8Array> {
  const found = await simulator.peek(LIFECYCLE_NAMESPACE, fieldKey(NAMESPACES, chaincode, name))
  return (found && LifecycleStateData.decode(found.value).bytes) ?? new Uint8Array(0)
}

function same(a: Height | undefined, b: Height | undefined): boolean {
  return a === undefined || b === undefined ? a === b : a.blockNumber === b.blockNumber && a.txNumber === b.txNumber
}
