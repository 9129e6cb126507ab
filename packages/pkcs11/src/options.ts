import { type Secret, secretSchema } from '@heddle/api/utilities'

/** The options of the plugin. Files and environment variables are read only by a process that uses the token. */
export interface Pkcs11Options {
  /** The absolute path of the HSM's PKCS#11 library. */
  readonly library: Secret
  /** The label of the token. */
  readonly token: Secret
  /** The source of the user PIN. */
  readonly pin: Exclude<Secret, string>
  /** Fabric's `AltID`: the text that is the `CKA_ID` of a key which is not stored under its subject key identifier. */
  readonly altId?: Secret
  /** The nodes and CAs, such as `peer0.org1` and `ca.org1`, whose keys are generated in the token. Default: all. */
  readonly generateFor?: readonly string[]
}

export const optionsSchema = {
  type: 'object',
  additionalProperties: false,
  required: ['library', 'token', 'pin'],
  properties: {
    library: { ...secretSchema, description: 'Absolute path of the PKCS#11 library: text, { file: PATH } or { env: NAME }.' },
    token: { ...secretSchema, description: 'Label of the token: text, { file: PATH } or { env: NAME }.' },
    pin: {
      oneOf: secretSchema.oneOf.filter(({ type }) => type === 'object'),
      description: 'The user PIN: { file: PATH } or { env: NAME }.',
    },
    altId: {
      ...secretSchema,
      description:
        "Fabric's AltID, the ID of existing keys that are not stored under their subject key identifier: text, { file: PATH } or { env: NAME }.",
    },
    generateFor: {
      type: 'array',
      items: { type: 'string' },
      description: 'The nodes and CAs whose keys are generated in the token. Default: all.',
    },
  },
} as const
