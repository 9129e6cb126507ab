import { errorFamily } from '@heddle/api/utilities'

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
      "The caller has used its share of a gRPC server's memory, which shrinks while the node is overloaded. Retry later, read the pending responses, or make fewer large calls at a time.",
  },
  SERVICE_OPEN_TO_ALL: {
    duty: 'fix-config',
    meaning:
      'Anyone who can reach the address could administer the node or read its traffic. Use TLS, require client certificates of administrators and remove `seed`, or use a loopback address.',
  },
}) {}

/** A node of Fabric cannot be imported, or its channel cannot be followed. Fabric's files are unchanged. */
export class AdoptionError extends errorFamily('AdoptionError', {
  ADOPT_BAD_SOURCE: {
    duty: 'fix-input',
    meaning: "A file, key or setting of Fabric's node is missing, damaged or not supported.",
  },
  ADOPT_SOURCE_RUNNING: {
    duty: 'fix-input',
    meaning: "Fabric's node is running, or ran during the import. Stop it and import again.",
  },
  ADOPT_BAD_TARGET: {
    duty: 'fix-input',
    meaning: 'The network file or its data folder belongs to another organization, node or chain.',
  },
  ADOPT_NO_ACCESS: {
    duty: 'fix-input',
    meaning: 'The node to follow is unreachable, cannot be verified, or does not deliver the channel.',
  },
}) {}
