import { errorFamily } from '../model/errors.ts'

/** An invalid identity or MSP config. `data` contains the MSP ID and, if known, the subject and serial number. */
export class IdentityError extends errorFamily('IdentityError', {
  IDENTITY_BAD_MSP_CONFIG: {
    duty: 'fix-config',
    meaning: 'An MSP config is invalid. The message names the certificate or revocation list and the reason.',
  },
  IDENTITY_UNKNOWN_MSP: { duty: 'fix-input', meaning: 'The identity names an MSP that is not a member of the channel.' },
  IDENTITY_MALFORMED: {
    duty: 'fix-input',
    meaning: 'The bytes are not a serialized identity with a PEM-encoded X.509 certificate.',
  },
  IDENTITY_UNSUPPORTED_KEY: {
    duty: 'fix-input',
    meaning:
      "The certificate's key type is not allowed for members. Ed25519 needs the channel capability V3_0, and other types need an identity plugin for them.",
  },
  IDENTITY_NOT_TRUSTED: {
    duty: 'fix-input',
    meaning: 'The certificate has no unique valid chain to a root of its MSP, or is a CA certificate.',
  },
  IDENTITY_REVOKED: { duty: 'fix-input', meaning: 'The certificate is on a revocation list of its MSP.' },
  IDENTITY_BAD_ROLE: {
    duty: 'fix-input',
    meaning: "The certificate's organizational units do not determine exactly one role that its MSP accepts.",
  },
  IDENTITY_TOO_EXPENSIVE: {
    duty: 'fix-input',
    meaning:
      'Checking an identity or loading an MSP would take too long. `data` has the estimate, the maximum and what contributes most. Use fewer CAs with one subject, faster keys or simpler certificates.',
  },
  IDENTITY_OVERLOADED: {
    duty: 'retry',
    meaning:
      'Too many identities of this MSP that the node has not seen before await their check, or an overloaded node has no time for costly TLS certificates. Retry later or use another node.',
  },
}) {}
