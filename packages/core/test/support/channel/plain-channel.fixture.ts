import type { Signer } from '@heddle/api/identity'
import type { Config } from '@heddle/api/model'
import { ConfigUpdate } from '@heddle/api/model'
import type { ChannelConfig } from '../../../src/channel/config/channel-config.ts'
import { channelConfigFrom } from '../../../src/channel/config/load-config.ts'
import type { GenesisDefinition } from '../../../src/channel/genesis/definition.ts'
import { genesisConfig } from '../../../src/channel/genesis/genesis-block.ts'
import { computeConfigUpdate } from '../../../src/channel/update/compute-update.ts'
import { configUpdateEnvelope, signConfigUpdate } from '../../../src/channel/update/sign-update.ts'
import { plainMsp, plainProvider, plainSigner } from './plain-identity.fixture.ts'

/** Two peer organizations and one orderer organization, all with test identities. */
export function plainDefinition(changes: Partial<GenesisDefinition> = {}): GenesisDefinition {
  return {
    channel: 'trade',
    consortium: 'banks',
    ordering: {
      type: 'solo',
      organizations: [{ name: 'Orderers', mspConfig: plainMsp('OrdererMSP'), endpoints: ['localhost:7050'] }],
    },
    application: {
      organizations: [
        { name: 'Org1', mspConfig: plainMsp('Org1MSP'), anchorPeers: [{ host: 'localhost', port: 7051 }] },
        { name: 'Org2', mspConfig: plainMsp('Org2MSP') },
      ],
    },
    ...changes,
  }
}

export function plainChannel(changes: Partial<GenesisDefinition> = {}): ChannelConfig {
  const definition = plainDefinition(changes)
  return channelConfigFrom(definition.channel, genesisConfig(definition), plainProvider)
}

export const admin1: Signer = plainSigner('Org1MSP', 'admin')
export const admin2: Signer = plainSigner('Org2MSP', 'admin')
export const ordererAdmin: Signer = plainSigner('OrdererMSP', 'admin')

const seed = { timestamp: 1_700_000_000_000, nonce: new Uint8Array(24).fill(7) }

/** Returns the signed update envelope from the current configuration to the next. */
export function updateTo(current: ChannelConfig, next: Config, ...signers: readonly Signer[]): Promise<Uint8Array> {
  return signedUpdate(computeConfigUpdate(current.channel, current.config, next), ...signers)
}

/** Signs an update and wraps it in an envelope. */
export async function signedUpdate(update: ConfigUpdate, ...signers: readonly Signer[]): Promise<Uint8Array> {
  const bytes = ConfigUpdate.encode(update)
  const signatures = await Promise.all(signers.map((signer) => signConfigUpdate(bytes, signer, seed.nonce)))
  return configUpdateEnvelope(bytes, signatures, signers[0] ?? admin1, seed)
}
