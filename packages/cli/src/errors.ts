import { errorFamily } from '@heddle/api/utilities'

/** Errors of CLI commands. */
export class CommandError extends errorFamily('CommandError', {
  COMMAND_NO_CHAINCODE: {
    duty: 'fix-input',
    meaning: 'The folder contains no Node.js, Go or Java chaincode project.',
  },
  COMMAND_PORT_TAKEN: {
    duty: 'fix-config',
    meaning: 'A port that the network needs is in use. Stop the other program or choose other ports.',
  },
  COMMAND_NO_SERVICE: {
    duty: 'fix-config',
    meaning: "No node of the organization has an address under 'services', or the network was never started.",
  },
  COMMAND_NO_PEER: {
    duty: 'fix-input',
    meaning: 'The command needs the state or the chaincodes of a peer, and the organization runs only orderers.',
  },
  COMMAND_NO_IDENTITY: { duty: 'fix-input', meaning: 'The data folder has no certificate and key for that user.' },
  COMMAND_NO_KEY: { duty: 'fix-input', meaning: 'The state of the chaincode has no value for that key on this peer.' },
  COMMAND_UNREACHABLE: { duty: 'retry', meaning: 'No node responds at the configured address. Check that it is running.' },
  COMMAND_BLOCK_DAMAGED: {
    duty: 'tell-operator',
    meaning:
      "A block on the peer's disk is damaged. Read from another peer with --peer, check this one with `heddle verify`, and restore its ledger.",
  },
  COMMAND_REFUSED: {
    duty: 'fix-input',
    meaning:
      'The network rejected the request. The message and `data.details` give the response of each node, and `data.reason` the code that a Heddle gateway sent.',
  },
  COMMAND_NOT_VALID: {
    duty: 'fix-input',
    meaning: 'The transaction is in a block but is invalid, so it changed nothing. `data.status` is its validation code.',
  },
  COMMAND_OUTCOME_UNKNOWN: {
    duty: 'ask-status',
    meaning: 'The transaction was sent, but its outcome is unknown. `data.transactionId` identifies it.',
  },
  COMMAND_FILE_EXISTS: { duty: 'fix-input', meaning: 'A file that the command would write already exists.' },
  COMMAND_FILE_FAILED: {
    duty: 'tell-operator',
    meaning: 'The command cannot read or write a file. Check its owner, its permissions and the free disk space.',
  },
  COMMAND_BAD_PACKAGE: {
    duty: 'fix-input',
    meaning: 'The file is not a Fabric chaincode package, which is a tar.gz with metadata.json and code.tar.gz.',
  },
  COMMAND_BAD_CHANNEL_CONFIG: {
    duty: 'fix-input',
    meaning: 'The edited channel configuration cannot be parsed or changes something immutable. The message gives the location.',
  },
  COMMAND_SIGNATURES_MISSING: {
    duty: 'fix-input',
    meaning: 'The config update needs the signatures of more organizations, so it was not sent. `data.missing` names them.',
  },
  COMMAND_REVOCATION_PENDING: {
    duty: 'tell-operator',
    meaning:
      'The CA has revoked a user, but a channel could not be updated. Until it has the revocation list, it accepts that user.',
  },
  COMMAND_NOT_CONFIRMED: {
    duty: 'fix-input',
    meaning: 'The user declined or could not be prompted. Use --yes to confirm in advance.',
  },
  COMMAND_PACKAGE_MISSING: {
    duty: 'fix-input',
    meaning:
      'The command needs a package of Heddle that is not installed. The message gives the `npx heddle add` command that installs it.',
  },
  COMMAND_INSTALL_FAILED: {
    duty: 'fix-input',
    meaning:
      "Packages could not be added, because the package manager failed or one of the project's archives is missing or damaged.",
  },
  COMMAND_NOT_FOR_DEV: {
    duty: 'fix-input',
    meaning: 'The command does not apply to the network of `heddle dev`. The message says what to do instead.',
  },
  COMMAND_BAD_ARGUMENT: { duty: 'fix-input', meaning: 'A command argument is invalid. The message says what is expected.' },
}) {}

/** Thrown when `heddle verify` finds a difference. */
export class VerificationFailed extends errorFamily('VerificationFailed', {
  LEDGER_DIFFERS: {
    duty: 'tell-operator',
    meaning:
      'The ledger does not match its own transactions, so it is damaged or was tampered with. `data.firstDifference` gives the location.',
  },
}) {}
