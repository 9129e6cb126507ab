import { Readable } from 'node:stream'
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
} from './protocol.ts'
import { type Ledger, transact } from './transact.ts'

/** The means by which a role reaches the ledger. */
export interface Party {
  readonly gateway: Gateway
  readonly channel: string
  readonly contract: Letters
}

/** Adds the API of one role. A real application would authenticate its users here, and hold only its own organization's keys. */
export function addRoleRoutes(app: FastifyInstance, { gateway, channel, contract }: Party, ledger: Ledger): void {
  const { mspId } = gateway.identity
  // Queries go to the role's own peer, so the carrier's pages show only what the carrier's peer has.
  const own = { endorsingOrganizations: [mspId] }
  const isBank = BANKS.includes(mspId)

  const withTerms = async (letter: LetterWithBill): Promise<LetterView> => {
    const termsHash = await contract.evaluate.termsHash({ id: letter.id }, own)
    if (!isBank) return { ...letter, termsHash }
    const { amount, currency, goods } = await contract.evaluate.terms({ id: letter.id }, own)
    return { ...letter, termsHash, terms: { amount, currency, goods } }
  }

  app.get<{ Querystring: { bookmark: string } }>('/letters', parameter('bookmark'), async (request): Promise<LetterList> => {
    const { letters, bookmark } = await contract.evaluate.list({ bookmark: request.query.bookmark }, own)
    const balance = isBank ? { balance: await contract.evaluate.balance({ bank: mspId }, own) } : {}
    return { letters: await Promise.all(letters.map(withTerms)), bookmark, ...balance }
  })

  app.get<{ Querystring: { id: string } }>('/letter', parameter('id'), async (request): Promise<LetterDetails> => {
    const letter = await withTerms(await contract.evaluate.show({ id: request.query.id }, own))
    const refusal = isBank && letter.status === 'refused' && (await contract.evaluate.refusal({ id: letter.id }, own))
    const history = await contract.evaluate.history({ id: letter.id }, own)
    return { ...letter, ...refusal, history: history.map((change) => ({ ...change, link: ledger.linkTo(change.transactionId) })) }
  })

  for (const action of Object.keys(ACTIONS) as Action[])
    app.post<{ Body: ActionRequest }>(`/actions/${action}`, { schema: { body: schemaOf(action) } }, ({ body }, reply) => {
      const proposal = proposalOf(contract, mspId, action, body)
      const lines = Readable.from(transact(contract, proposal, ledger)).map((result) => `${JSON.stringify(result)}\n`)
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
