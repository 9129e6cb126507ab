import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { sortUtf8 } from '@heddle/api/internal/model/utf8'
import type { CollectionConfigPackage } from '@heddle/api/model'
import { LifecycleStateMetadata } from '@heddle/api/model'
import type { EndorserChannelConfig } from '../../endorse/endorser-channel.ts'
import type { TransactionSimulator } from '../../endorse/simulator.ts'
import { LEGACY_LIFECYCLE_NAMESPACE } from '../definitions.ts'
import { configuredPackageId } from '../packages/configured-package.ts'
import { markSalted } from '../salt-marker.ts'
import { approvalName, CHAINCODE_SOURCES, metadataKey, NAMESPACES } from '../state-layout.ts'
import {
  type DefinitionParameters,
  definitionRecord,
  firstDifference,
  type ProposedDefinition,
  parametersRecord,
  readParameters,
} from './definition.ts'
import { checkCollectionsRetained, checkDefinitionInput } from './definition-input.ts'
import { entriesBelow, organizationState, publicState } from './lifecycle-state.ts'
import {
  differences,
  type HashedState,
  type LifecycleRecord,
  type ReadableState,
  readField,
  readMetadata,
  writeRecord,
} from './records.ts'
import { LifecycleRefusal } from './refusal.ts'

/** An organization's stored approval. */
export interface Approval extends DefinitionParameters {
  readonly sequence: number
  readonly packageId: string
}

/**
 * The lifecycle operations of one channel, which read and write through the transaction's simulator. Endorsers must
 * agree on the read set, so this class reads exactly the keys that Fabric reads, even needless ones
 * (core/chaincode/lifecycle/lifecycle.go).
 */
export class DefinitionFlow {
  private readonly simulator: TransactionSimulator
  private readonly config: EndorserChannelConfig
  private readonly mspId: string
  private readonly state: ReturnType<typeof publicState>

  /** @param mspId the organization of the peer */
  constructor(simulator: TransactionSimulator, config: EndorserChannelConfig, mspId: string) {
    this.simulator = simulator
    this.config = config
    this.mspId = mspId
    this.state = publicState(simulator)
  }

  async checkInput(name: string, version: string, collections: CollectionConfigPackage | undefined): Promise<void> {
    const proposed = await checkDefinitionInput(name, version, collections, this.config.membership)
    if ((await readMetadata(this.state, NAMESPACES, name)) === undefined) {
      // Fabric then queries the legacy lifecycle, and that read is recorded.
      await this.simulator.read(LEGACY_LIFECYCLE_NAMESPACE, name)
      return
    }
    await this.sequence(name)
    checkCollectionsRetained(proposed, (await readParameters(this.state, NAMESPACES, name)).collections)
  }

  async approve(name: string, definition: ProposedDefinition, packageId: string): Promise<void> {
    const current = await this.sequence(name)
    const { sequence } = definition
    if (sequence === 0 && current === 0) {
      throw new LifecycleRefusal('requested sequence is 0, but first definable sequence number is 1')
    }
    if (sequence < current) {
      throw new LifecycleRefusal(`currently defined sequence ${current} is larger than requested sequence ${sequence}`)
    }
    if (sequence > current + 1) {
      throw new LifecycleRefusal(
        `requested sequence ${sequence} is larger than the next available sequence number ${current + 1}`,
      )
    }
    if (sequence === current) await this.checkSameAsCommitted(name, definition)
    const own = organizationState(this.simulator, this.mspId)
    const approval = approvalName(name, sequence)
    if (await this.isAlreadyApproved(own, approval, definition, packageId)) {
      throw new LifecycleRefusal(
        sequence === current
          ? `attempted to redefine the current committed sequence (${sequence}) for namespace ${name}`
          : `attempted to redefine uncommitted sequence (${sequence}) for namespace ${name} with unchanged content`,
      )
    }
    await writeRecord(own, NAMESPACES, approval, parametersRecord(definition))
    await writeRecord(own, CHAINCODE_SOURCES, approval, packageRecord(packageId))
    if (packageId === configuredPackageId(name, definition.version)) await markSalted(this.simulator, name, this.mspId)
  }

  /** Checks that a definition has the next sequence, and returns its `approvals`. */
  async readiness(name: string, definition: ProposedDefinition): Promise<ReadonlyMap<string, readonly string[]>> {
    const next = (await this.sequence(name)) + 1
    if (definition.sequence !== next) {
      throw new LifecycleRefusal(`requested sequence is ${definition.sequence}, but new definition must be sequence ${next}`)
    }
    return this.approvals(name, definition)
  }

  /** Returns, for each organization of the channel, the parameters in which its approval differs; none if it approved. */
  async approvals(name: string, definition: ProposedDefinition): Promise<ReadonlyMap<string, readonly string[]>> {
    const found = new Map<string, readonly string[]>()
    const approval = approvalName(name, definition.sequence)
    for (const { mspId } of this.config.organizations.application) {
      const state = organizationState(this.simulator, mspId)
      found.set(mspId, await differences(state, NAMESPACES, approval, parametersRecord(definition)))
    }
    return found
  }

  async commit(name: string, definition: ProposedDefinition): Promise<void> {
    if (!this.config.organizations.application.some(({ mspId }) => mspId === this.mspId)) {
      throw new LifecycleRefusal("this peer's org is processing requests for a channel it is not a member of")
    }
    const approvals = await this.readiness(name, definition)
    await writeRecord(this.state, NAMESPACES, name, definitionRecord(definition))
    if (approvals.get(this.mspId)?.length !== 0) {
      throw new LifecycleRefusal(`chaincode definition not agreed to by this org (${this.mspId})`)
    }
  }

  /** Returns the committed definition. */
  async committed(name: string): Promise<ProposedDefinition> {
    const metadata = await readMetadata(this.state, NAMESPACES, name)
    if (metadata === undefined) throw new LifecycleRefusal(`namespace ${name} is not defined`, 404)
    return { sequence: await this.sequence(name), ...(await readParameters(this.state, NAMESPACES, name)) }
  }

  /** Returns the names of all chaincodes that are defined on the channel. */
  async names(): Promise<string[]> {
    const prefix = metadataKey(NAMESPACES, '')
    const names: string[] = []
    for (const [key, value] of await entriesBelow(this.simulator, prefix)) {
      if (LifecycleStateMetadata.decode(value).datatype === 'ChaincodeDefinition') names.push(key.slice(prefix.length))
    }
    return names
  }

  /**
   * Returns this organization's approval of a sequence. Sequence 0 means the next definition if approved, else the
   * current one.
   */
  async approval(name: string, sequence: number): Promise<Approval> {
    const own = organizationState(this.simulator, this.mspId)
    const current = await this.sequence(name)
    let wanted = sequence
    if (wanted === 0) {
      const next = await own.getHash(metadataKey(NAMESPACES, approvalName(name, current + 1)))
      wanted = next === undefined ? current : current + 1
    }
    const key = approvalName(name, wanted)
    if ((await own.getHash(metadataKey(NAMESPACES, key))) === undefined) {
      throw new LifecycleRefusal(`could not fetch approved chaincode definition (name: '${name}', sequence: '${wanted}')`)
    }
    const committed = current > 0 && wanted === current ? await this.committed(name) : undefined
    // Use the committed parameters if they match, because another peer of the organization may have endorsed the
    // approval.
    const isCommitted =
      committed !== undefined && (await differences(own, NAMESPACES, key, parametersRecord(committed))).length === 0
    const parameters = isCommitted ? committed : await readParameters(own, NAMESPACES, key)
    return { ...parameters, sequence: wanted, packageId: await packageIdOf(own, key) }
  }

  /**
   * Returns this organization's approvals on the channel: those of committed definitions, and others whose values this
   * peer has.
   */
  async ownApprovals(): Promise<readonly (Approval & { readonly name: string })[]> {
    const own = organizationState(this.simulator, this.mspId)
    const prefix = metadataKey(NAMESPACES, '')
    const keys = new Set(await own.keys(prefix))
    for (const name of await this.names()) keys.add(prefix + approvalName(name, await this.sequence(name)))
    const approvals: (Approval & { name: string })[] = []
    for (const key of sortUtf8([...keys])) {
      const found = /^(.+)#(\d{1,15})$/.exec(key.slice(prefix.length))
      // The organization may not have approved a committed definition.
      if (found === null || (await own.getHash(key)) === undefined) continue
      const [, name, sequence] = found as unknown as [string, string, string]
      // This peer may not have received the approval's values yet.
      const approval = await ifAvailable(this.approval(name, Number(sequence)))
      if (approval !== undefined) approvals.push({ name, ...approval })
    }
    return approvals
  }

  private async sequence(name: string): Promise<number> {
    return Number((await readField(this.state, NAMESPACES, name, 'Sequence')).int64 ?? 0)
  }

  private async checkSameAsCommitted(name: string, definition: ProposedDefinition): Promise<void> {
    const difference = firstDifference(await this.committed(name), definition)
    if (difference !== undefined) {
      throw new LifecycleRefusal(
        `attempted to redefine the current committed sequence (${definition.sequence}) for namespace ${name} with different parameters: ${difference}`,
      )
    }
  }

  private async isAlreadyApproved(
    own: HashedState,
    approval: string,
    definition: ProposedDefinition,
    packageId: string,
  ): Promise<boolean> {
    // Compare hashes, because only the peer that endorsed the approval has its values.
    if ((await own.getHash(metadataKey(NAMESPACES, approval))) === undefined) return false
    if ((await differences(own, NAMESPACES, approval, parametersRecord(definition))).length > 0) return false
    if ((await own.getHash(metadataKey(CHAINCODE_SOURCES, approval))) === undefined) return false
    return (await differences(own, CHAINCODE_SOURCES, approval, packageRecord(packageId))).length === 0
  }
}

function packageRecord(packageId: string): LifecycleRecord {
  return { type: 'ChaincodeLocalPackage', fields: { PackageID: { string: packageId } } }
}

/**
 * Returns the approved package ID. It is empty (shown as unavailable) if this peer neither endorsed the approval nor
 * has the package.
 */
async function packageIdOf(own: ReadableState, approval: string): Promise<string> {
  return (await ifAvailable(readField(own, CHAINCODE_SOURCES, approval, 'PackageID')))?.string ?? ''
}

/** Returns undefined if the read needs private values that this peer lacks. */
async function ifAvailable<T>(read: Promise<T>): Promise<T | undefined> {
  try {
    return await read
  } catch (error) {
    if (error instanceof ChaincodeError && error.code === 'PRIVATE_DATA_UNAVAILABLE') return undefined
    throw error
  }
}
