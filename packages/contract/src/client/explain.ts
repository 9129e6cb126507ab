import type { BuiltInErrors, ContractError, Issue, KeyDescription } from '../errors.ts'
import { MISPLACED } from '../tables/keys.ts'

const KEY_REMEDY = 'deploy the old key again, and copy the records into a new table'

export const listIssues = (issues: readonly Issue[]): string =>
  issues.map(({ path, message }) => (path.length === 0 ? message : `${path.join('.')}: ${message}`)).join('; ')
const record = ({ table, key }: KeyDescription): string => `record ${JSON.stringify(key)} of table ${table}`

const SENTENCES: { readonly [N in keyof BuiltInErrors]: (data: BuiltInErrors[N], call: string, isPast: boolean) => string } = {
  UnknownFunction: ({ functions }, call) =>
    `the deployed contract has no function '${call}'; call one of ${functions.join(', ')}, or deploy the version that has it`,
  InvalidArguments: ({ issues }, call) => `the argument of '${call}' is invalid (${listIssues(issues)})`,
  InvalidTransient: ({ issues }, call) =>
    `the transient data of '${call}' is invalid (${listIssues(issues)}); pass it after the argument, as { transient: { ... } }`,
  NotCallable: ({ callableBy, isCallerUnknown }, call) =>
    `only the contract ${callableBy.join(' or ')} may call '${call}'; ${isCallerUnknown ? 'this peer cannot tell which one is calling, so use a peer of Heddle 0.6 or later' : 'call that contract instead'}`,
  InvalidKey: ({ table, field }) =>
    `the value of '${field}' cannot be part of a key or an index of table ${table}; use a non-empty string, a non-negative integer or a bigint`,
  KeyChanged: ({ table }) => `the records of table ${table} were stored with another key; ${KEY_REMEDY}`,
  InvalidRecord: (data) =>
    data.issues[0]?.message.includes('disclose()')
      ? `the stored ${record(data)} ${listIssues(data.issues)}`
      : `the stored ${record(data)} is invalid (${listIssues(data.issues)}); ${data.issues[0]?.message === MISPLACED.message ? KEY_REMEDY : 'if the schema has changed, add an upgrade to the table'}`,
  InvalidOutput: ({ of, issues }) =>
    `the contract produced an invalid value for ${of} (${listIssues(issues)}); fix its code or the schema`,
  NotFound: (data) => `${record(data)} does not exist; check the key, or create the record first`,
  AlreadyExists: (data) => `${record(data)} already exists; choose another key`,
  NotUnique: (data) =>
    `${record(data)} has the same values in the unique index ${data.index} as ${data.otherKey ? `record ${JSON.stringify(data.otherKey)}` : 'another record'}; change one of the two`,
  IndexNotReady: ({ table, index, advice }, _, isPast) =>
    `index ${index} of table ${table} does not cover all records yet; ${isPast ? 'choose a block after it was last filled, or list the table' : advice}`,
  NewerRecord: (data) => `${record(data)} was written by a later version of the contract; deploy that version again`,
  InvalidPageToken: ({ table }) => `the start of the page belongs to another query of table ${table}; begin at the first page`,
  IncompleteHistory: ({ table }) =>
    `the peer lacks the first blocks, and so a part of the history of table ${table}; ask a peer that has all blocks, or pass { acceptPartial: true } to history()`,
  InvalidDisclosure: ({ table, problem }) => `what the call has shown of table ${table} ${problem}`,
  InvalidParties: ({ table, problem }) => `in table ${table}, ${problem}`,
}

/** Replaces the JSON of a built-in error with a sentence, in the error's message and stack. Programs read `reason` instead. */
export function explain(error: Error & Pick<ContractError, 'reason'>, encoded: string, call: string, isPast: boolean): void {
  const { name, data } = error.reason
  if (!Object.hasOwn(SENTENCES, name)) return
  try {
    const sentence = `[${name}] ${SENTENCES[name as keyof BuiltInErrors](data as never, (data as { call?: string }).call ?? call, isPast)}`
    // JSON had escaped the control characters, with which a peer could forge lines in the client's log.
    const reword = (text = '') => text.replace(encoded, () => sentence.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, ' '))
    Object.assign(error, { stack: reword(error.stack), message: reword(error.message) })
  } catch {
    // A peer can send data of any shape. The message then keeps the JSON.
  }
}
