import { errorFamily } from '../model/errors.ts'

/** A block that must not be validated. Its sender is at fault, whatever the source. */
export class BlockRefused extends errorFamily('BlockRefused', {
  BLOCK_WRONG_NUMBER: { duty: 'retry', meaning: 'The block is not the next one in the chain.' },
  BLOCK_WRONG_PREVIOUS_HASH: {
    duty: 'tell-operator',
    meaning: "The block's previous hash does not match this chain.",
  },
  BLOCK_WRONG_DATA_HASH: { duty: 'tell-operator', meaning: 'The data hash in the header does not match the transactions.' },
  BLOCK_WRONG_CHANNEL: { duty: 'tell-operator', meaning: 'The first transaction of the block belongs to another channel.' },
  BLOCK_NOT_CANONICAL: {
    duty: 'tell-operator',
    meaning: 'A transaction in the block is empty, unsigned or not canonically encoded.',
  },
  BLOCK_BAD_METADATA: { duty: 'tell-operator', meaning: 'The signatures in the block metadata are missing or cannot be read.' },
  BLOCK_NOT_SIGNED: { duty: 'tell-operator', meaning: 'The signatures of the block do not satisfy the BlockValidation policy.' },
}) {}
