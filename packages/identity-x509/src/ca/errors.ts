import { errorFamily } from '@heddle/api'

/** Errors of the CA and of MSP folders. */
export class CaError extends errorFamily('CaError', {
  CA_ALREADY_REGISTERED: { duty: 'fix-input', meaning: 'The enrollment ID is already in use. Choose another one.' },
  CA_KEY_UNAVAILABLE: {
    duty: 'fix-config',
    meaning: "The CA's key is in an HSM or a key service and could not sign. The message has the reason.",
  },
  CA_BAD_REQUEST: {
    duty: 'fix-input',
    meaning:
      'The certificate signing request is malformed, is not signed by its own key, or has a key of a type that the CA does not certify.',
  },
  CA_BAD_ARGUMENT: {
    duty: 'fix-input',
    meaning:
      'The requested certificate is invalid, for example because of an unknown role, an empty validity period or a malformed host. The message gives the reason.',
  },
  CA_UNKNOWN_CERTIFICATE: { duty: 'fix-input', meaning: 'This CA did not issue the certificate that it should revoke or renew.' },
  CA_BAD_CERTIFICATE: {
    duty: 'fix-input',
    meaning: 'The certificate cannot be parsed. Provide one X.509 certificate in PEM format.',
  },
  CA_PATH_LENGTH: { duty: 'fix-config', meaning: 'The path length constraint of this CA does not allow the intermediate CA.' },
  CA_EXPIRED: {
    duty: 'tell-operator',
    meaning: 'The CA certificate has expired or is not valid yet, so the CA cannot issue a valid certificate. Check the clock.',
  },
  CA_BAD_FOLDER: {
    duty: 'fix-config',
    meaning: 'A file in the MSP folder is missing or unreadable. The message names it.',
  },
}) {}
