import { contractReference } from '@heddle/contract'
import type { ClientOf } from '@heddle/sdk'
import type contract from './chaincode.ts'

/** The contract's name and types. A client loads none of its code. */
export const LETTERS = contractReference<typeof contract>('letters')

export type Letters = ClientOf<typeof LETTERS>
