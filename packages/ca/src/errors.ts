import { errorFamily } from '@heddle/api/utilities'

/** Errors of the CA service as operators and members see them. HTTP clients get Fabric CA's codes instead. */
export class CaServiceError extends errorFamily('CaServiceError', {
  CA_SERVICE_LISTEN_FAILED: {
    duty: 'fix-config',
    meaning: 'The service cannot listen on its address. The message gives the reason.',
  },
  CA_SERVICE_REGISTER_CORRUPT: {
    duty: 'tell-operator',
    meaning: 'The registry of identities and certificates is damaged or has an unsupported format. Restore it from a backup.',
  },
  CA_SERVICE_REGISTER_FAILED: {
    duty: 'tell-operator',
    meaning: 'The registry could not be written. The service has stopped, and unacknowledged changes may be lost.',
  },
  CA_SERVICE_UNAVAILABLE: { duty: 'retry', meaning: 'The CA service is unreachable or temporarily unavailable.' },
  CA_SERVICE_REFUSED: {
    duty: 'tell-operator',
    meaning: 'The CA service rejected a request. The message contains its response with the Fabric CA error code.',
  },
  CA_SERVICE_BAD_ANSWER: {
    duty: 'tell-operator',
    meaning: 'The CA service returned an invalid response or a certificate other than the requested one.',
  },
  CA_SERVICE_BAD_OPTIONS: { duty: 'fix-config', meaning: 'The options of the CA service are inconsistent.' },
}) {}
