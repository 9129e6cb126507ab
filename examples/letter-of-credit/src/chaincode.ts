import { type ChaincodeStub, KeyEndorsementPolicy } from '@heddle/core'
import {
  type BillOfLading,
  CARRIER,
  type DatedChange,
  EXPORTER_BANK,
  IMPORTER_BANK,
  type Letter,
  type LetterPage,
  type LetterStatus,
  type LetterWithBill,
  type Terms,
} from './letter.ts'

/**
 * The business rules of the letter of credit.
 *
 * The chaincode checks the caller and the status of the letter. The endorsement policy (both banks) and the key-level
 * policy of the bill of lading (the carrier and the exporter's bank) ensure that no organization can write a change
 * alone.
 *
 * Terms and balances are in the private data collection of the two banks. Arguments and responses of a transaction go into its
 * block, so these values arrive as transient data, and only queries return them.
 */
export default class LetterOfCreditChaincode {
  async invoke(stub: ChaincodeStub): Promise<string> {
    const { fcn, params } = stub.getFunctionAndParameters()
    // Exclude inherited properties such as `constructor`.
    const step = Object.hasOwn(steps, fcn) ? steps[fcn] : undefined
    if (step === undefined) throw new Error(`unknown function '${fcn}'; available functions: ${Object.keys(steps).join(', ')}`)
    const result = await step(stub, params)
    return JSON.stringify(result ?? null)
  }
}

/** The collection of the two banks. network.yaml defines it. */
const BANKS = 'banks'

/** Every member of the channel sees the hash of a private value. Without a salt, it could find the value by hashing guesses. */
const MIN_SALT_LENGTH = 16

const PAGE_SIZE = 25

type Salted<T> = T & { readonly salt: string }

type Step = (stub: ChaincodeStub, params: string[]) => Promise<unknown>

const steps: Record<string, Step> = {
  /** Opens a bank's account: `open BANK`, with transient `balance` and `salt`. */
  async open(stub, [bank = '']) {
    requireCaller(stub, IMPORTER_BANK, EXPORTER_BANK)
    if ((await stub.getPrivateDataHash(BANKS, accountKey(stub, bank))).length > 0)
      throw new Error(`${bank} already has an account`)
    const balance = positiveInteger(transient(stub, 'balance'), 'balance')
    await putPrivate<Account>(stub, accountKey(stub, bank), { bank, balance, salt: saltOf(stub) })
  },

  /** The importer applies to its bank for a letter: `apply JSON`, with transient `terms` (JSON) and `salt`. */
  async apply(stub, [application = '']) {
    requireCaller(stub, IMPORTER_BANK)
    const { id, applicant, beneficiary, documents } = JSON.parse(application) as Letter
    // `accept` iterates over this list.
    if (!Array.isArray(documents) || documents.some((document) => typeof document !== 'string'))
      throw new Error(`letter ${id} needs 'documents', a list of strings`)
    if ((await stub.getState(letterKey(stub, id))).length > 0) throw new Error(`letter ${id} already exists`)
    const { amount, currency, goods } = JSON.parse(transient(stub, 'terms')) as Terms
    for (const [name, value] of Object.entries({ id, applicant, beneficiary, currency, goods }))
      if (typeof value !== 'string') throw new Error(`letter ${id} needs '${name}', a string`)
    const terms = { amount: positiveInteger(String(amount), 'amount'), currency, goods }
    await putPrivate<Terms>(stub, termsKey(stub, id), { ...terms, salt: saltOf(stub) })
    const letter: Letter = { id, applicant, beneficiary, documents, status: 'applied', amendments: 0, presented: [] }
    await put(stub, letterKey(stub, id), letter)
    return letter
  },

  /**
   * The importer's bank undertakes to pay: `issue ID`. From then on, changes to the bill of lading need the carrier's
   * endorsement.
   */
  async issue(stub, [id = '']) {
    requireCaller(stub, IMPORTER_BANK)
    const letter = await transition(stub, id, ['applied'], { status: 'issued' })
    const bill: BillOfLading = { letter: id, status: 'awaited' }
    await put(stub, billKey(stub, id), bill)
    const policy = new KeyEndorsementPolicy()
    policy.addOrgs('PEER', CARRIER, EXPORTER_BANK)
    await stub.setStateValidationParameter(billKey(stub, id), policy.getPolicy())
    stub.setEvent('issued', Buffer.from(id))
    return letter
  },

  /** Both banks agree on a new amount before the goods are shipped: `amend ID`, with transient `amount` and `salt`. */
  async amend(stub, [id = '']) {
    requireCaller(stub, IMPORTER_BANK)
    const bill = await get<BillOfLading>(stub, billKey(stub, id), `bill of lading of ${id}`)
    if (bill.status === 'shipped') throw new Error(`the goods of letter ${id} are shipped; it can no longer be amended`)
    const { amendments } = await read(stub, id)
    const amount = positiveInteger(transient(stub, 'amount'), 'amount')
    await putPrivate<Terms>(stub, termsKey(stub, id), { ...(await readTerms(stub, id)), amount, salt: saltOf(stub) })
    return transition(stub, id, ['issued'], { amendments: amendments + 1 })
  },

  /** The carrier loads the goods: `ship ID VESSEL`. */
  async ship(stub, [id = '', vessel = '']) {
    requireCaller(stub, CARRIER)
    const letter = await read(stub, id)
    if (letter.status !== 'issued')
      throw new Error(`letter ${id} is ${letter.status}; only goods under an issued letter are shipped`)
    const bill = await get<BillOfLading>(stub, billKey(stub, id), `bill of lading of ${id}`)
    if (bill.status === 'shipped') throw new Error(`the goods of letter ${id} are already shipped`)
    const shipped: BillOfLading = { letter: id, status: 'shipped', vessel }
    await put(stub, billKey(stub, id), shipped)
    stub.setEvent('shipped', Buffer.from(id))
    return shipped
  },

  /** The exporter's bank presents documents: `present ID DOCUMENT...`. */
  async present(stub, [id = '', ...documents]) {
    requireCaller(stub, EXPORTER_BANK)
    const bill = await get<BillOfLading>(stub, billKey(stub, id), `bill of lading of ${id}`)
    if (bill.status !== 'shipped') throw new Error(`the goods of letter ${id} are not shipped yet`)
    return transition(stub, id, ['issued'], { status: 'presented', presented: documents })
  },

  /** The importer's bank accepts complete documents: `accept ID`. */
  async accept(stub, [id = '']) {
    requireCaller(stub, IMPORTER_BANK)
    const letter = await read(stub, id)
    const missing = letter.documents.filter((document) => !letter.presented.includes(document))
    if (letter.status === 'presented' && missing.length > 0) throw new Error(`letter ${id} lacks ${missing.join(', ')}`)
    return transition(stub, id, ['presented'], { status: 'accepted' })
  },

  /** The importer's bank refuses the documents: `refuse ID REASON`. */
  async refuse(stub, [id = '', discrepancy = '']) {
    requireCaller(stub, IMPORTER_BANK)
    return transition(stub, id, ['presented'], { status: 'refused', discrepancy })
  },

  /** The importer's bank pays, once: `pay ID`. */
  async pay(stub, [id = '']) {
    requireCaller(stub, IMPORTER_BANK)
    const letter = await transition(stub, id, ['accepted'], { status: 'paid' })
    const { amount } = await readTerms(stub, id)
    const payer = await readAccount(stub, IMPORTER_BANK)
    const payee = await readAccount(stub, EXPORTER_BANK)
    if (payer.balance < amount) throw new Error(`${payer.bank} holds ${payer.balance} cents, letter ${id} requires ${amount}`)
    await putPrivate(stub, accountKey(stub, payer.bank), { ...payer, balance: payer.balance - amount })
    await putPrivate(stub, accountKey(stub, payee.bank), { ...payee, balance: payee.balance + amount })
    stub.setEvent('paid', Buffer.from(id))
    return letter
  },

  /** Reads a letter with its bill of lading: `show ID`. */
  async show(stub, [id = '']) {
    return withBill(stub, await read(stub, id))
  },

  /** Reads a page of letters, in the order of their IDs: `list [BOOKMARK]`. */
  async list(stub, [bookmark = '']): Promise<LetterPage> {
    // A bookmark is a key. The caller gets only the ID in it, and so cannot select other keys.
    const start = bookmark === '' ? '' : letterKey(stub, bookmark)
    const found: Letter[] = []
    for await (const { value } of stub.getStateByPartialCompositeKeyWithPagination('letter', [], PAGE_SIZE + 1, start))
      found.push(JSON.parse(text(value)))
    const letters: LetterWithBill[] = []
    for (const letter of found.slice(0, PAGE_SIZE)) letters.push(await withBill(stub, letter))
    return { letters, bookmark: found[PAGE_SIZE]?.id ?? '' }
  },

  /** Lists the transactions that changed a letter or its bill of lading, newest first: `history ID`. */
  async history(stub, [id = '']) {
    const changes: DatedChange[] = []
    for (const key of [letterKey(stub, id), billKey(stub, id)]) {
      for await (const { txId, timestamp, value } of stub.getHistoryForKey(key)) {
        const record = JSON.parse(text(value)) as Letter | BillOfLading
        if (record.status === 'awaited') continue
        const change = record.status === 'issued' && record.amendments > 0 ? 'amended' : record.status
        changes.push({ change, transactionId: txId, time: Number(timestamp.seconds) * 1e3 + timestamp.nanos / 1e6 })
      }
    }
    return changes.sort((a, b) => b.time - a.time)
  },

  /** Reads the terms of a letter: `terms ID`. The collection's `memberOnlyRead` rejects a caller that is not a bank. */
  async terms(stub, [id = '']) {
    return readTerms(stub, id)
  },

  /** Reads the SHA-256 of a letter's terms, in hex: `termsHash ID`. A party that is shown the terms can check them against it. */
  async termsHash(stub, [id = '']) {
    return Buffer.from(await stub.getPrivateDataHash(BANKS, termsKey(stub, id))).toString('hex')
  },

  /** Reads a bank's balance: `balance BANK`. */
  async balance(stub, [bank = '']) {
    return (await readAccount(stub, bank)).balance
  },
}

interface Account {
  readonly bank: string
  readonly balance: number
}

function requireCaller(stub: ChaincodeStub, ...allowed: string[]): void {
  const { mspid } = stub.getCreator()
  if (!allowed.includes(mspid)) throw new Error(`${mspid} is not authorized; the caller must be ${allowed.join(' or ')}`)
}

/** Updates a letter, which must have one of the statuses in `from`. */
async function transition(
  stub: ChaincodeStub,
  id: string,
  from: readonly LetterStatus[],
  change: Partial<Letter>,
): Promise<Letter> {
  const letter = await read(stub, id)
  if (!from.includes(letter.status)) throw new Error(`letter ${id} is ${letter.status}, not ${from.join(' or ')}`)
  const next = { ...letter, ...change }
  await put(stub, letterKey(stub, id), next)
  return next
}

function read(stub: ChaincodeStub, id: string): Promise<Letter> {
  return get<Letter>(stub, letterKey(stub, id), `letter ${id}`)
}

async function withBill(stub: ChaincodeStub, letter: Letter): Promise<LetterWithBill> {
  const bill = await stub.getState(billKey(stub, letter.id))
  return { ...letter, bill: bill.length === 0 ? null : JSON.parse(text(bill)) }
}

async function readTerms(stub: ChaincodeStub, id: string): Promise<Salted<Terms>> {
  return parse(await stub.getPrivateData(BANKS, termsKey(stub, id)), `letter ${id}`)
}

async function readAccount(stub: ChaincodeStub, bank: string): Promise<Salted<Account>> {
  return parse(await stub.getPrivateData(BANKS, accountKey(stub, bank)), `account of ${bank}`)
}

async function get<T>(stub: ChaincodeStub, key: string, what: string): Promise<T> {
  return parse(await stub.getState(key), what)
}

function parse<T>(value: Uint8Array, what: string): T {
  if (value.length === 0) throw new Error(`${what} does not exist`)
  return JSON.parse(text(value)) as T
}

async function putPrivate<T>(stub: ChaincodeStub, key: string, value: Salted<T>): Promise<void> {
  await stub.putPrivateData(BANKS, key, Buffer.from(JSON.stringify(value)))
}

function transient(stub: ChaincodeStub, name: string): string {
  const value = stub.getTransient().get(name)
  if (value === undefined) throw new Error(`the transient data has no '${name}'`)
  return text(value)
}

function saltOf(stub: ChaincodeStub): string {
  const salt = transient(stub, 'salt')
  if (salt.length < MIN_SALT_LENGTH) throw new Error(`the salt must have at least ${MIN_SALT_LENGTH} characters`)
  return salt
}

function put(stub: ChaincodeStub, key: string, value: object): Promise<void> {
  return Promise.resolve(stub.putState(key, Buffer.from(JSON.stringify(value))))
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('utf8')
const letterKey = (stub: ChaincodeStub, id: string): string => stub.createCompositeKey('letter', [id])
const termsKey = (stub: ChaincodeStub, id: string): string => stub.createCompositeKey('terms', [id])
const billKey = (stub: ChaincodeStub, id: string): string => stub.createCompositeKey('bill', [id])
const accountKey = (stub: ChaincodeStub, bank: string): string => stub.createCompositeKey('account', [bank])

function positiveInteger(value: string, what: string): number {
  const number = Number(value)
  if (!Number.isSafeInteger(number) || number <= 0) throw new Error(`${what} must be a positive integer, not '${value}'`)
  return number
}
