/** What the peers of Fabric, and of Heddle up to 0.5, answer to a proposal with `asOfBlock`. */
export const CANNOT_READ_PAST = /: epoch is non-zero$/

/** Peers answer in Fabric's exact words, because programs match them. The client adds what those words mean, and what to do. */
const ADVICE: readonly (readonly [fabricText: RegExp, advice: string])[] = [
  [CANNOT_READ_PAST, 'That peer cannot evaluate as of a block. The option asOfBlock needs a peer of Heddle 0.6 or later.'],
  [/and try again: chaincode \S+ not found$/, 'No chaincode of that name is deployed. Check the name, or deploy the chaincode.'],
  [
    /collection \S+ could not be found$/,
    "The chaincode has no private data collection of that name. Check the name, or add it to the chaincode's `collections`.",
  ],
  [
    /access permission on privatedata in chaincodeName:\S+ collectionName: \S+$/,
    "The caller's organization is not a member of that collection. Call as a member, or add the organization to the collection's policy.",
  ],
]

/** Appends advice to a message that ends in one of Fabric's texts, and returns any other message unchanged. */
export function withAdvice(message: string): string {
  const advice = ADVICE.find(([text]) => text.test(message))?.[1]
  return advice === undefined ? message : `${message}. ${advice}`
}
