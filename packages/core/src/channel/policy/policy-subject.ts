/** What an endorsement policy governs: a chaincode, one of its collections, or a key of either. */
export interface PolicySubject {
  readonly chaincode: string
  readonly collection?: string | undefined
  readonly key?: string | undefined
}

const MAX_KEY_CHARS = 200

/** Names a subject in an error. A private key shows neither its name nor its hash, which would confirm a guess of the name. */
export function describeSubject({ chaincode, collection, key }: PolicySubject): string {
  if (collection !== undefined) return `${key === undefined ? '' : 'a private key in '}collection ${collection} of ${chaincode}`
  if (key === undefined) return chaincode
  return `key ${JSON.stringify(key.length > MAX_KEY_CHARS ? `${key.slice(0, MAX_KEY_CHARS)}…` : key)} of ${chaincode}`
}
