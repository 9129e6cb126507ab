// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/sdk/cli` is internal. It has the steps of `@heddle/sdk/admin` between which commands talk to their user.

export {
  type ChannelUpdates,
  migrationFileText,
  parseMigrationFile,
  signersOf,
} from '../features/migration/steps/migration-file.ts'
export { exactYaml } from '../governance/config-diff.ts'
export { draftUpdate } from '../governance/draft-update.ts'
export { countEdits, type Edits } from '../governance/edited-config.ts'
export { outdatedOrdererAddresses } from '../governance/members.ts'
export { type ReviewedStep, reviewSteps, reviewUpdate } from '../governance/review.ts'
export {
  type Inspected,
  isInspected,
  mspIdOf,
  parseUpdateFile,
  signedUpdateIn,
  updateFileText,
} from '../governance/update-file.ts'
