// The entry `@heddle/fabric/adopt`: what `heddle follow` and `heddle import` do.

export { AdoptionError } from '../errors.ts'
export { type FollowOptions, prepareFollower } from './follow.ts'
export { type ImportOptions, type ImportReport, importNode } from './import-node.ts'
export type { TargetOptions } from './node-file.ts'
