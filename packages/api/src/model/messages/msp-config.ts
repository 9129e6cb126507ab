// Messages of msp/msp_config.proto.
import { bool, bytes, embed, int32, repeated, string } from '../protobuf/field.ts'
import { type Infer, message } from '../protobuf/message.ts'

export const MSPConfig = message('msp.MSPConfig', {
  type: int32(1),
  config: bytes(2),
})
export type MSPConfig = Infer<typeof MSPConfig>

export const KeyInfo = message('msp.KeyInfo', {
  keyIdentifier: string(1),
  keyMaterial: bytes(2),
})
export type KeyInfo = Infer<typeof KeyInfo>

export const SigningIdentityInfo = message('msp.SigningIdentityInfo', {
  publicSigner: bytes(1),
  privateSigner: embed(2, KeyInfo),
})
export type SigningIdentityInfo = Infer<typeof SigningIdentityInfo>

export const FabricOUIdentifier = message('msp.FabricOUIdentifier', {
  certificate: bytes(1),
  organizationalUnitIdentifier: string(2),
})
export type FabricOUIdentifier = Infer<typeof FabricOUIdentifier>

export const FabricCryptoConfig = message('msp.FabricCryptoConfig', {
  signatureHashFamily: string(1),
  identityIdentifierHashFunction: string(2),
})
export type FabricCryptoConfig = Infer<typeof FabricCryptoConfig>

export const FabricNodeOUs = message('msp.FabricNodeOUs', {
  enable: bool(1),
  clientOuIdentifier: embed(2, FabricOUIdentifier),
  peerOuIdentifier: embed(3, FabricOUIdentifier),
  adminOuIdentifier: embed(4, FabricOUIdentifier),
  ordererOuIdentifier: embed(5, FabricOUIdentifier),
})
export type FabricNodeOUs = Infer<typeof FabricNodeOUs>

export const FabricMSPConfig = message('msp.FabricMSPConfig', {
  name: string(1),
  rootCerts: repeated(bytes(2)),
  intermediateCerts: repeated(bytes(3)),
  admins: repeated(bytes(4)),
  revocationList: repeated(bytes(5)),
  signingIdentity: embed(6, SigningIdentityInfo),
  organizationalUnitIdentifiers: repeated(embed(7, FabricOUIdentifier)),
  cryptoConfig: embed(8, FabricCryptoConfig),
  tlsRootCerts: repeated(bytes(9)),
  tlsIntermediateCerts: repeated(bytes(10)),
  fabricNodeOus: embed(11, FabricNodeOUs),
})
export type FabricMSPConfig = Infer<typeof FabricMSPConfig>
