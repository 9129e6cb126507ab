// How the peer and a process of the runtime `process` reach each other.

/** The process's event loop reads invocations and the ledger's replies here. */
export const FROM_PEER_FD = 3
/** The process asks for modules and files here. */
export const FILES_FD = 4
/** The process writes here, without its event loop. The peer writes only one byte for each message `blocked`. */
export const TO_PEER_FD = 5

/** The environment variable that names the chaincode. */
export const SETUP_VARIABLE = 'HEDDLE_CHAINCODE'
