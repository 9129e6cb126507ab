// The ways in which the clients of a campaign write a key, whose value is the key itself.
import { EnvelopeView } from '@heddle/api/ledger'
import { Envelope } from '@heddle/api/model'
import type { Network } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import type { Receipt } from './check-ledgers.ts'
import type { Write } from './load.ts'

/** One in this many transactions is sent twice at once. Only one copy may be valid. */
const DUPLICATE_PERIOD = 20

interface Client {
  readonly network: Network
  readonly organization: string
  readonly orderers: readonly string[]
}

export const contractOf = (network: Network, organization: string) => network.gateway(organization).channel('main').contract('kv')

export const WRITERS = {
  /** Waits for the commit, and gives a key up after an error. */
  submit({ network, organization }) {
    const contract = contractOf(network, organization)
    return async (key) => ({ txId: String(await contract.submit('put', key, key)) })
  },

  /** Sends the same bytes through a peer until they are ordered. */
  resend({ network, organization }) {
    const contract = contractOf(network, organization)
    let count = 0
    return async (key, retry) => {
      const transaction = await contract.newProposal('put', key, key).endorse()
      const copies = ++count % DUPLICATE_PERIOD === 0 ? 2 : 1
      await Promise.all(Array.from({ length: copies }, () => retry(() => transaction.submit())))
      return { txId: transaction.getTransactionId() }
    }
  },

  /** Sends the same bytes to one orderer after another. Unlike a peer, an orderer names the block. */
  async broadcast({ network, organization, orderers }) {
    const contract = contractOf(network, organization)
    const identity = network.organization(organization).identity('client')
    const endpoints = await Promise.all(orderers.map((name) => hostOf(network).remoteOrderer(name, 'main', identity)))
    let count = 0
    return async (key, retry) => {
      const transaction = await contract.newProposal('put', key, key).endorse()
      const payload = transaction.getMessage()
      const envelope = new EnvelopeView(Envelope.encode({ payload, signature: await identity.signer!.sign(payload) }))
      const first = count++
      const { blockNumber } = await retry((attempt) => endpoints[(first + attempt) % endpoints.length]!.broadcast(envelope))
      return { txId: transaction.getTransactionId(), blockNumber }
    }
  },
} satisfies Record<string, (client: Client) => Write<Receipt> | Promise<Write<Receipt>>>
