import type { MessageSigner, Signer } from '@heddle/api/identity'
import type { Endorsement } from '@heddle/api/model'
import { enabledFormat, type FormatProvider } from '../channel/policy/transaction-signatures.ts'
import type { OwnSignatures } from '../validate/own-signatures.ts'
import type { EndorserChannelConfig } from './endorser-channel.ts'

/** Signs a peer's endorsements, in the identity plugin's signature format on the channels that have enabled it. */
export class EndorsementSigner {
  /** Only ordinary signatures are remembered, because only they are valid under every config. */
  private readonly ordinary: MessageSigner = {
    sign: async (message) => {
      const signature = await this.signer.sign(message)
      this.ownSignatures?.remember(message, signature)
      return signature
    },
  }
  private formatted: MessageSigner | undefined

  constructor(
    private readonly signer: Signer,
    private readonly provider: FormatProvider,
    private readonly ownSignatures: OwnSignatures | undefined,
  ) {}

  /** @param payload a serialized ProposalResponsePayload */
  async sign(payload: Uint8Array, config: EndorserChannelConfig | undefined): Promise<Endorsement> {
    const endorser = this.signer.identity
    const message = Buffer.concat([payload, endorser])
    const format = enabledFormat(this.provider, config)?.format
    if (format === undefined) return { endorser, signature: await this.ordinary.sign(message) }
    this.formatted ??= format.signer(this.ordinary)
    const signature = await this.formatted.sign(message)
    // A format may sign later, and so with the key of a certificate that was renewed meanwhile.
    return Buffer.compare(endorser, this.signer.identity) === 0 ? { endorser, signature } : this.sign(payload, config)
  }
}
