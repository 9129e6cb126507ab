import { errorFamily } from '@heddle/api'

/** Errors in locating or reading a ledger offline, and in verifying a receipt. */
export class VerifyError extends errorFamily('VerifyError', {
  VERIFY_IMPORT_DIFFERS: {
    duty: 'tell-operator',
    meaning:
      'A ledger cannot be imported: it is damaged, has another verdict than Heddle gives, or does not continue what the node has.',
  },
  VERIFY_NO_LEDGER: {
    duty: 'fix-input',
    meaning: 'The folder contains no NNNN.block or CHANNEL_N.block files and no block files of a node.',
  },
  VERIFY_SEVERAL_LEDGERS: {
    duty: 'fix-input',
    meaning: 'The folder contains several ledgers. Specify the folder of one of them.',
  },
  VERIFY_BEGINS_AT_SNAPSHOT: {
    duty: 'fix-input',
    meaning:
      'The ledger lacks the blocks before a snapshot. Name the snapshot if the command has `--from-snapshot`, or use the ledger of a peer that has all blocks.',
  },
  VERIFY_IDENTITY_PLUGIN_MISSING: {
    duty: 'fix-input',
    meaning:
      "The ledger seems to need another identity plugin than the tool has, so it is not verified. Name the network's plugin. If that is the one that was used, the ledger is forged.",
  },
  VERIFY_RECEIPT_REFUSED: {
    duty: 'fix-input',
    meaning: 'The receipt proves nothing to the holder of this trust file. The message and `data.reason` say why.',
  },
  VERIFY_BAD_TRUST: {
    duty: 'fix-input',
    meaning:
      'The trust file for receipts is malformed, or its policy names an organization that it lacks. `heddle receipt trust` writes one.',
  },
  VERIFY_FOLDER_UNREADABLE: { duty: 'fix-input', meaning: 'The folder, or a file in it, cannot be read.' },
}) {}
