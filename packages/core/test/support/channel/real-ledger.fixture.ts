import { readFileSync } from 'node:fs'
import type { IdentityProvider } from '@heddle/api'
import { Block } from '@heddle/api/ledger'
import { HeaderType } from '@heddle/api/model'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'

const BLOCKS = 52

/** Returns a block recorded from a Hyperledger Fabric peer. */
export function realBlock(number: number): Block {
  const name = `${number}`.padStart(4, '0')
  return Block.decode(readFileSync(new URL(`../../vectors/fabric-ledger/${name}.block`, import.meta.url)))
}

/** Returns the ledger's genesis and config blocks, in order. */
export function realConfigBlocks(): Block[] {
  return Array.from({ length: BLOCKS }, (_, number) => realBlock(number)).filter((block) => {
    if (block.data.length !== 1) return false
    try {
      return block.envelope(0).type === HeaderType.CONFIG
    } catch {
      // Some transactions of this ledger are malformed on purpose.
      return false
    }
  })
}

/** The production identity provider, verifying signatures on this thread. */
export function realProvider(): IdentityProvider {
  return new X509IdentityProvider(new InlineSignaturePool())
}
