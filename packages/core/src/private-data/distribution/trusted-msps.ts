// A majority of a channel's members can replace the group of another member, and so put their own CA under its MSP ID. Validation has to
// follow the channel config all the same. For private data, a peer therefore keeps its own record of who each member is.

import type { IdentityProvider } from '@heddle/api'
import { trustedMspsFile } from '@heddle/api/internal/files/data-folder'
import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { unlessRefused } from '@heddle/api/internal/model/errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import { sha256Hex } from '@heddle/api/model'
import type { Disk, Logger } from '@heddle/api/utilities'
import { Mutex, readFile } from '@heddle/api/utilities'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { isWithinMspLimits } from '../../channel/update/organization-quota.ts'
import { PrivateDataError } from './errors.ts'
import { MspTrust, membershipOf } from './msp-trust.ts'
import { type ConfigStep, type ConfiguredLedger, configsIn, pastConfigs } from './past-configs.ts'
import { applySignedChange, isSignedByAdministrator, signaturesByMsp, withRevocationsOf } from './signed-msp-change.ts'

const FORMAT = 1

interface TrustRecord {
  /** The sequence of the last config that the record takes into account. */
  readonly sequence: number
  /** The hash in hex of the later config block with which the peer joined, or an empty string. */
  readonly joinBlock: string
  /** Serialized msp.MSPConfigs by MSP ID. Those of removed members stay, so that readmitting the ID does not start afresh. */
  readonly definitions: ReadonlyMap<string, Uint8Array>
}

export interface TrustedMspsDeps extends ConfiguredLedger {
  readonly disk: Disk
  readonly logger: Logger
  /** The later config block with which the organization has joined, if any. */
  readonly joinBlock?: Block | undefined
}

export const TrustedMspsToken = coreToken<TrustedMsps>('TrustedMsps')

/**
 * The definition of each MSP that a peer trusts with the private data of a channel. It starts as the definition that the peer joined
 * with, or with which the channel first admitted the MSP ID. It changes only by an update that an administrator of the trusted
 * definition has signed, or when the peer's own administrator accepts a change.
 */
export class TrustedMsps {
  private readonly mutex = new Mutex()
  private views = new WeakMap<ChannelConfig, MspTrust>()

  private constructor(
    private readonly deps: Pick<TrustedMspsDeps, 'disk' | 'provider' | 'logger'>,
    private readonly path: string,
    private record: TrustRecord,
  ) {}

  /**
   * Reads the record, and brings it up to the ledger. A ledger without one is new, imported or from an earlier release, and its record
   * is derived from its config blocks.
   *
   * @throws NetworkError NETWORK_DATA_CORRUPT; DiskError
   */
  static async open(deps: TrustedMspsDeps): Promise<TrustedMsps> {
    const { disk, provider, logger, config, joinBlock, ledger } = deps
    const path = trustedMspsFile(config.channel)
    // A join block that is stored after the peer has started on the channel, as for a new orderer, must not accept any changes.
    const isJoining = joinBlock !== undefined && joinBlock.number >= ledger.height
    const empty = { sequence: -1, joinBlock: isJoining ? hashOf(joinBlock) : '', definitions: new Map() }
    const msps = new TrustedMsps({ disk, provider, logger }, path, (await readTrustRecord(disk, path)) ?? empty)
    if (msps.record.sequence < config.sequence) await msps.advance(undefined, pastConfigs(deps, msps.record.sequence))
    msps.warn(config)
    return msps
  }

  /** Makes the config of a snapshot the starting point. Call it before joining by the snapshot, which later looks like one from pruning. */
  static startFrom(disk: Disk, { channel, sequence, mspDefinitions }: ChannelConfig): Promise<void> {
    return writeRecord(disk, trustedMspsFile(channel), { sequence, joinBlock: '', definitions: mspDefinitions })
  }

  /** Returns the decisions under a config of the channel. */
  under(config: ChannelConfig): MspTrust {
    let view = this.views.get(config)
    if (view === undefined) {
      view = new MspTrust(config, this.record.definitions, this.deps.provider)
      this.views.set(config, view)
    }
    return view
  }

  /**
   * Takes the validated block that leads to `next` into account, before the block is committed. No request is then judged by a config that the record does
   * not know, and pruning cannot remove a block that it needs. After a crash the same block comes again, and is skipped.
   */
  follow(previous: ChannelConfig, next: ChannelConfig, block: Block, flags: Uint8Array): Promise<void> {
    return this.mutex.run(async () => {
      // The previous config applies until the commit, and keeps its own decisions until then.
      this.under(previous)
      await this.advance(previous, configsIn(block, flags, next, this.deps.provider))
      this.warn(next)
    })
  }

  /**
   * Trusts the definition with a fingerprint in the current config from now on, and returns its MSP ID. Accepting a trusted definition changes nothing.
   *
   * @throws PrivateDataError PRIVATE_DATA_UNKNOWN_MSP_CHANGE; DiskError
   */
  accept(config: ChannelConfig, fingerprint: string): Promise<string> {
    return this.mutex.run(async () => {
      const { record } = this
      const found = [...config.mspDefinitions].find(([, definition]) => sha256Hex(definition) === fingerprint)
      if (found === undefined || config.sequence !== record.sequence) {
        const message = `no MSP in the latest config of channel ${config.channel} has this fingerprint; the status of the channel shows the changes that await acceptance`
        throw new PrivateDataError('PRIVATE_DATA_UNKNOWN_MSP_CHANGE', message, { channel: config.channel })
      }
      const [mspId, definition] = found
      await this.store({ ...record, definitions: new Map(record.definitions).set(mspId, definition) })
      this.views = new WeakMap()
      this.deps.logger.info({ mspId, fingerprint }, 'an administrator accepted the definition of an MSP')
      return mspId
    })
  }

  /** @throws NetworkError NETWORK_DATA_CORRUPT if the file is damaged, which would keep the peer from starting */
  async checkFile(): Promise<void> {
    await this.mutex.run(() => readTrustRecord(this.deps.disk, this.path))
  }

  /** Resolves when no write is in flight. */
  async stop(): Promise<void> {
    await this.mutex.idle()
  }

  private async advance(from: ChannelConfig | undefined, steps: Iterable<ConfigStep> | AsyncIterable<ConfigStep>): Promise<void> {
    let { record } = this
    let previous = from
    for await (const step of steps) {
      const { config } = step
      if (config.sequence > record.sequence) {
        const definitions = new Map(record.definitions)
        const isJoin = step.block !== undefined && hashOf(step.block) === record.joinBlock
        for (const [mspId, definition] of await signedDefinitions(definitions, previous, step, this.deps.provider))
          definitions.set(mspId, definition)
        for (const [mspId, definition] of config.mspDefinitions)
          if (isJoin || !definitions.has(mspId)) definitions.set(mspId, definition)
        record = { ...record, sequence: config.sequence, definitions }
      }
      previous = config
    }
    await this.store(record)
  }

  private async store(record: TrustRecord): Promise<void> {
    await writeRecord(this.deps.disk, this.path, record)
    this.record = record
  }

  private warn(config: ChannelConfig): void {
    if (config.sequence !== this.record.sequence) return
    for (const change of this.under(config).changes)
      this.deps.logger.warn(
        { ...change },
        'an MSP was changed without the signature of its administrators, and the change gives no access to private data; see the status of the channel',
      )
  }
}

/** Returns the new trusted definitions of the MSPs that an update changes, or may have changed, with the signature of a trusted administrator. */
async function signedDefinitions(
  trusted: ReadonlyMap<string, Uint8Array>,
  previous: ChannelConfig | undefined,
  { config, update }: ConfigStep,
  provider: IdentityProvider,
): Promise<ReadonlyMap<string, Uint8Array>> {
  const signed = new Map<string, Uint8Array>()
  // After a gap it is unknown what the update has changed, so its signatures count for nothing. Revocations must last all the same.
  if (update === undefined || previous?.sequence !== config.sequence - 1) {
    for (const [mspId, after] of config.mspDefinitions)
      if (trusted.has(mspId)) signed.set(mspId, withRevocationsOf(trusted.get(mspId)!, after))
    return signed
  }
  const signatures = signaturesByMsp(update)
  for (const [mspId, after] of config.mspDefinitions) {
    const definition = trusted.get(mspId)
    const before = previous.mspDefinitions.get(mspId)
    if (definition === undefined || Buffer.compare(after, before ?? definition) === 0) continue
    const membership = membershipOf(definition, previous, provider)
    if (membership === undefined || !(await isSignedByAdministrator(signatures.get(mspId) ?? [], membership, provider))) continue
    const changed = applySignedChange(definition, before, after)
    if (changed !== after && !isAdmissible(changed, definition, provider)) continue
    // A signed part can depend on an unsigned one, as an intermediate CA does on its root.
    if (membershipOf(changed, config, provider) !== undefined) signed.set(mspId, changed)
  }
  return signed
}

/**
 * Whether a definition is within the limits that orderers apply. One that is merged from several has not passed them, and a member could
 * grow it without end by signing only the updates that add to its MSP.
 */
function isAdmissible(definition: Uint8Array, previous: Uint8Array, provider: IdentityProvider): boolean {
  const isWithinLimits = unlessRefused(() => {
    provider.screenMsp?.(definition, previous)
    return isWithinMspLimits(definition)
  })
  return isWithinLimits === true
}

function writeRecord(disk: Disk, path: string, record: TrustRecord): Promise<void> {
  const definitions = [...record.definitions].map(([mspId, bytes]) => [mspId, Buffer.from(bytes).toString('base64')])
  const checksum = checksumOf(record.sequence, record.joinBlock, definitions)
  return writeAtomic(disk, path, Buffer.from(`${JSON.stringify({ format: FORMAT, ...record, definitions, checksum })}\n`))
}

function checksumOf(...fields: unknown[]): string {
  return sha256Hex(Buffer.from(JSON.stringify(fields)))
}

export async function readTrustRecord(disk: Disk, path: string): Promise<TrustRecord | undefined> {
  if (!(await disk.exists(path))) return undefined
  const text = (await readFile(disk, path)).toString()
  try {
    const { format, sequence, joinBlock, definitions, checksum } = JSON.parse(text)
    const entries = (definitions as [string, string][]).map(([mspId, bytes]) => [mspId, Buffer.from(bytes, 'base64')] as const)
    // Release 0.4 wrote no checksum.
    const isIntact = checksum === undefined || checksum === checksumOf(sequence, joinBlock, definitions)
    if (format === FORMAT && Number.isSafeInteger(sequence) && isIntact)
      return { sequence, joinBlock, definitions: new Map(entries) }
  } catch {
    // Reported below.
  }
  const message = `a peer's ${path} is damaged or of a newer release; take it from a backup, or delete it so that the peer derives it from its blocks; a pruned peer then trusts the members that were admitted in the pruned blocks as its base snapshot has them`
  throw new NetworkError('NETWORK_DATA_CORRUPT', message, { path })
}

function hashOf(block: Block): string {
  return Buffer.from(block.hash()).toString('hex')
}
