import type { ClientOf } from '@heddle/client'
import { contractReference } from '@heddle/contract/reference'
import type contract from './chaincode.ts'

/** The contract's name and types. A client loads none of its code. */
export const LETTERS = contractReference<typeof contract>('letters')

export type Letters = ClientOf<typeof LETTERS>
