import { Buffer } from 'node:buffer'
import type { IdentityProvider } from '@heddle/api'
import type { Membership, MembershipRules } from '@heddle/api/identity'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { compareUtf8 } from '@heddle/api/ledger'
import type { ConfigGroup } from '@heddle/api/model'
import { DecodeError, FabricMSPConfig, MSPConfig } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import type { ApplicationOrganization, OrdererOrganization } from './channel-config.ts'
import { APPLICATION_ORGANIZATION_VALUES, groupValues, ORDERER_ORGANIZATION_VALUES, required } from './group-values.ts'
import { readListing } from './listed-nodes.ts'

/** X.509 and Idemix: both definitions carry the identifier in their first field. */
const FABRIC_MSP_TYPES: ReadonlySet<number> = new Set([0, 1])

/** A channel's MSP definitions by id. An organization that appears in both sections is stored once. */
export class MspDefinitions {
  private readonly provider: Pick<IdentityProvider, 'createMembership'>
  readonly rules: MembershipRules
  readonly byId = new Map<string, Uint8Array>()

  constructor(provider: Pick<IdentityProvider, 'createMembership'>, rules: MembershipRules) {
    this.provider = provider
    this.rules = rules
  }

  /**
   * Adds a definition and returns its id.
   *
   * @throws ChannelError CHANNEL_MSP_CONFLICT, CHANNEL_BAD_MSP
   */
  add(path: string, config: MSPConfig): string {
    const bytes = MSPConfig.encode(config)
    const id = this.identifier(path, config, bytes)
    const known = this.byId.get(id)
    if (known !== undefined && Buffer.compare(known, bytes) !== 0) {
      throw new ChannelError(
        'CHANNEL_MSP_CONFLICT',
        `${path} defines ${id} differently from another organization of the channel`,
        { path, mspId: id },
      )
    }
    this.byId.set(id, bytes)
    return id
  }

  membership(): Membership {
    return this.create([...this.byId].sort(([a], [b]) => compareUtf8(a, b)).map(([, bytes]) => bytes))
  }

  private identifier(path: string, config: MSPConfig, bytes: Uint8Array): string {
    const id = FABRIC_MSP_TYPES.has(config.type) ? nameOf(path, config.config) : this.create([bytes]).mspIds[0]
    if (id === undefined || id === '') throw new ChannelError('CHANNEL_BAD_MSP', `${path} has no MSP identifier`, { path })
    return id
  }

  private create(configs: readonly Uint8Array[]): Membership {
    try {
      return this.provider.createMembership(configs, this.rules)
    } catch (cause) {
      if (!isVerdict(cause)) throw cause
      throw new ChannelError(
        'CHANNEL_BAD_MSP',
        `the MSP definitions of the channel are invalid: ${messageOf(cause)}`,
        cause.data,
        {
          cause,
        },
      )
    }
  }
}

function nameOf(path: string, bytes: Uint8Array): string {
  try {
    return FabricMSPConfig.decode(bytes).name
  } catch (cause) {
    if (!(cause instanceof DecodeError)) throw cause
    throw new ChannelError('CHANNEL_BAD_MSP', `${path} does not decode: ${messageOf(cause)}`, { path }, { cause })
  }
}

export function applicationOrganization(
  path: string,
  name: string,
  group: ConfigGroup,
  msps: MspDefinitions,
): ApplicationOrganization {
  checkNoSubgroups(path, group)
  const values = groupValues(path, group, APPLICATION_ORGANIZATION_VALUES)
  const mspId = msps.add(`${path}/MSP`, required(values.MSP, `${path}/MSP`))
  const anchorPeers = (values.AnchorPeers?.anchorPeers ?? []).map(({ host, port }) => ({ host, port }))
  return { ...readListing(name, group, 'AnchorPeers'), mspId, anchorPeers }
}

export function ordererOrganization(path: string, name: string, group: ConfigGroup, msps: MspDefinitions): OrdererOrganization {
  checkNoSubgroups(path, group)
  const values = groupValues(path, group, ORDERER_ORGANIZATION_VALUES)
  const mspId = msps.add(`${path}/MSP`, required(values.MSP, `${path}/MSP`))
  return { ...readListing(name, group, 'Endpoints'), mspId, endpoints: values.Endpoints?.addresses ?? [] }
}

function checkNoSubgroups(path: string, group: ConfigGroup): void {
  if (group.groups.size > 0)
    throw new ChannelError('CHANNEL_UNKNOWN_GROUP', `organization ${path} must not have subgroups`, { path })
}
