import { fabricMspOf } from '@heddle/api/internal/channel/fabric-msp'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'

/** Returns the TLS root and intermediate certificates of a channel's member, in PEM. */
export function tlsAuthoritiesOf({ config, organizations }: ChannelConfig, mspId: string): string[] {
  for (const [section, members] of [
    ['Application', organizations.application],
    ['Orderer', organizations.orderer],
  ] as const) {
    const name = members.find((each) => each.mspId === mspId)?.name
    const msp = name && fabricMspOf(config.channelGroup!.groups.get(section)!.groups.get(name)!.values.get('MSP')!.value, name)
    if (msp) return [...msp.tlsRootCerts, ...msp.tlsIntermediateCerts].map((pem) => Buffer.from(pem).toString())
  }
  return []
}
