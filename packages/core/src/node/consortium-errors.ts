import { errorFamily } from '@heddle/api'

/** A file from another organization was refused. Nothing was stored. */
export class ConsortiumError extends errorFamily('ConsortiumError', {
  BUNDLE_INVALID: {
    duty: 'fix-input',
    meaning: 'The file is not a valid organization bundle. The message names the field. Ask its organization to export it again.',
  },
  BUNDLE_PRIVATE_KEY: {
    duty: 'fix-input',
    meaning:
      'The bundle contains a private key. Tell its organization, which must treat the key as leaked, replace it and export a new bundle.',
  },
  BUNDLE_CONFLICT: {
    duty: 'fix-input',
    meaning: 'Two bundles have the same MSP ID, name, CA, node or address. The message names both.',
  },
  CONSORTIUM_FOREIGN_BLOCK: {
    duty: 'fix-input',
    meaning:
      'The block does not list this organization, does not have the expected hash, or differs from the genesis block that was joined under the same channel name.',
  },
  CONSORTIUM_CHANGED_ROOT: {
    duty: 'fix-input',
    meaning:
      "A block or folder gives an organization other CAs, administrators or roles than it has. Do not use it: it could let another party act in the organization's name.",
  },
  CONSORTIUM_CHANGED_MEMBER: {
    duty: 'fix-input',
    meaning:
      'A block gives this organization nodes, addresses or policies that are not its own. Export a new bundle and have the channel founded or updated with it.',
  },
}) {}
