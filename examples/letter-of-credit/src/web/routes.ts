import { Readable } from 'node:stream'
import { RestError } from '@heddle/rest'
import type { Gateway } from '@heddle/sdk'
import type { FastifyInstance } from 'fastify'
import type { Letters } from '../client.ts'
import type { LetterWithBill } from '../letter.ts'
import { ACTIONS, BANKS, proposalOf, schemaOf } from './actions.ts'
import {
  type Action,
  type ActionRequest,
  type LetterDetails,
  type LetterList,
  type LetterView,
  MAX_TEXT_LENGTH,
  ROLES,
  type Role,
  stageOf,
  TURNS,
} from './protocol.ts'
import { type Ledger, transact } from './transact.ts'

const MAX_WAITING_LETTERS = 25

/** The means by which a role reaches the ledger. */
export interface Party {
  readonly gateway: Gateway
  readonly channel: string
  readonly contract: Letters
}

/** Adds the API of one role. A real application would authenticate its users here, and hold only its own organization's keys. */
export function addRoleRoutes(app: FastifyInstance, role: Role, party: Party, ledger: Ledger, trustFile: string): void {
  const { gateway, channel, contract } = party
  const { mspId } = ROLES[role]
  // Queries go to the role's own peer, so the carrier's pages show only what the carrier's peer has.
  const own = { endorsingOrganizations: [mspId] }
  const isBank = BANKS.includes(mspId)

  const withTerms = async (letter: LetterWithBill): Promise<LetterView> => {
    const termsHash = await contract.evaluate.termsHash({ id: letter.id }, own)
    if (!isBank) return { ...letter, termsHash }
    const { amount, currency, goods } = await contract.evaluate.terms({ id: letter.id }, own)
    return { ...letter, termsHash, terms: { amount, currency, goods } }
  }

  /** An index by status finds them, however many letters are closed. */
  async function* waitingLetters(): AsyncGenerator<LetterWithBill> {
    for (const stage of TURNS[role]) {
      const status = stage === 'shipped' ? 'issued' : stage
      let from: string | undefined
      do {
        const { values, next } = await contract.evaluate.withStatus({ status, from }, own)
        yield* values.filter((letter) => stageOf(letter) === stage)
        from = next
      } while (from !== undefined)
    }
  }

  app.get<{ Querystring: { bookmark: string } }>('/letters', parameter('bookmark'), async (request): Promise<LetterList> => {
    const { letters, bookmark } = await contract.evaluate.list({ bookmark: request.query.bookmark }, own)
    const waiting: LetterWithBill[] = []
    if (request.query.bookmark === '')
      for await (const letter of waitingLetters()) if (waiting.push(letter) === MAX_WAITING_LETTERS) break
    const others = letters.filter(({ id }) => !waiting.some((each) => each.id === id))
    return {
      waiting: await Promise.all(waiting.map(withTerms)),
      letters: await Promise.all(others.map(withTerms)),
      bookmark,
      ...(isBank && { account: await contract.evaluate.account({ bank: mspId }, own) }),
    }
  })

  app.get<{ Querystring: { id: string } }>('/letter', parameter('id'), async ({ query: { id }, protocol, host }) => {
    const shown = await contract.evaluate.show({ id }, own).catch((error: unknown) => {
      throw contract.isError(error, 'NotFound') ? new RestError('REST_NOT_FOUND', `There is no letter ${id}.`) : error
    })
    const letter = await withTerms(shown)
    const refusal = isBank && letter.status === 'refused' && (await contract.evaluate.refusal({ id }, own))
    const history = await contract.evaluate.history({ id }, own)
    const path = `/api/${role}/receipt?transaction=${history[0]!.transactionId}`
    const trust = `'${trustFile.replaceAll("'", "'\\''")}'`
    const command = `curl -fso payment.receipt '${protocol}://${host}${path}' && npx heddle receipt verify payment.receipt --trust ${trust}`
    return {
      ...letter,
      ...refusal,
      history: history.map((change) => ({ ...change, link: ledger.linkTo(change.transactionId) })),
      ...(letter.status === 'paid' && { receipt: { path, command } }),
    } satisfies LetterDetails
  })

  app.get<{ Querystring: { transaction: string } }>('/receipt', parameter('transaction'), async ({ query }, reply) => {
    const receipt = await gateway.channel(channel).receipt(query.transaction, { endorsingOrganizations: BANKS })
    return reply.type('application/octet-stream').send(Buffer.from(receipt))
  })

  for (const action of Object.keys(ACTIONS) as Action[])
    app.post<{ Body: ActionRequest }>(`/actions/${action}`, { schema: { body: schemaOf(action) } }, ({ body }, reply) => {
      const proposal = proposalOf(contract, mspId, action, body)
      const lines = Readable.from(transact(contract, body.id, proposal, ledger)).map((result) => `${JSON.stringify(result)}\n`)
      return reply.type('application/x-ndjson').send(lines)
    })

  // Server-sent events, one for each block. The stream reads blocks at the pace of its consumer, so it buffers little.
  app.get('/events', { exposeHeadRoute: false }, (_request, reply) => {
    const closed = new AbortController()
    reply.raw.once('close', () => closed.abort())
    const blocks = gateway.channel(channel).blockEvents({ signal: closed.signal })
    async function* events(): AsyncGenerator<string> {
      yield 'retry: 1000\n\n'
      for await (const { number } of blocks) {
        await ledger.waitForBlock(number)
        yield `data: ${number}\n\n`
      }
    }
    return reply.type('text/event-stream').send(Readable.from(events()))
  })
}

/** Returns the options of a route with one query parameter. */
function parameter(name: string): object {
  const properties = { [name]: { type: 'string', maxLength: MAX_TEXT_LENGTH, default: '' } }
  return { schema: { querystring: { type: 'object', properties } } }
}
