import { errorFamily } from '@heddle/core/plugin/utilities'

/** A listener for Fabric's services cannot be opened or reconfigured, or it refuses a call. */
export class ServiceError extends errorFamily('ServiceError', {
  SERVICE_LISTEN_FAILED: {
    duty: 'fix-config',
    meaning: 'A service cannot listen on its address: the port is in use, or the address does not belong to this machine.',
  },
  SERVICE_BAD_CERTIFICATE: {
    duty: 'fix-config',
    meaning: 'The TLS key or certificate of a service is unreadable, or the two do not match.',
  },
  SERVICE_OVERLOADED: {
    duty: 'retry',
    meaning:
      "The caller has used its share of a gRPC server's memory. Read the pending responses, or make fewer large calls at a time.",
  },
  SERVICE_OPEN_TO_ALL: {
    duty: 'fix-config',
    meaning:
      'Anyone who can reach the address could administer the node. Require client certificates and remove `seed`, or use a loopback address.',
  },
}) {}
