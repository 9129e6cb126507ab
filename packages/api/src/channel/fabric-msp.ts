import { FabricMSPConfig, MSPConfig } from '../model/messages/msp-config.ts'
import { DecodeError } from '../model/protobuf/errors.ts'
import { ChannelError } from './errors.ts'

/** Whether an MSP tells orderers from its other members. */
export function hasOrdererRole({ fabricNodeOus }: FabricMSPConfig): boolean {
  return fabricNodeOus?.enable === true && fabricNodeOus.ordererOuIdentifier !== undefined
}

/** Returns the X.509 definition in a serialized msp.MSPConfig, or undefined for another MSP type. */
export function fabricMspOf(mspConfig: Uint8Array, organization: string): FabricMSPConfig | undefined {
  if (!(mspConfig instanceof Uint8Array))
    throw new ChannelError(
      'CHANNEL_BAD_DEFINITION',
      `the MSP definition of ${organization} is invalid: mspConfig must be bytes`,
      {
        organization,
      },
    )
  try {
    const { type, config } = MSPConfig.decode(mspConfig)
    return type === 0 ? FabricMSPConfig.decode(config) : undefined
  } catch (cause) {
    if (!(cause instanceof DecodeError)) throw cause
    throw new ChannelError(
      'CHANNEL_BAD_DEFINITION',
      `the MSP definition of ${organization} does not decode`,
      { organization },
      { cause },
    )
  }
}
