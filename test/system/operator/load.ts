import { setTimeout as pause } from 'node:timers/promises'
import { HeddleError, type Transaction } from '@heddle/core'
import { eventually, Halt } from '../support/halt.ts'
import { CHAINCODE, type World } from './world.ts'

const CLIENTS = ['Org1', 'Org2']
const THINK_TIME_MS = 120
const TIMEOUTS = { endorse: 3_000, submit: 3_000, commitStatus: 3_000 }

/** Clients that submit transactions all the time, and remember those that the orderers have acknowledged. */
export class Load {
  private readonly world: World
  private readonly acknowledged = new Set<string>()
  private keys = 0
  private isStopped = false
  private readonly clients: Promise<void>[]

  constructor(world: World) {
    this.world = world
    this.clients = CLIENTS.map((organization) => this.run(organization))
  }

  endorse(organization = 'Org1'): Promise<Transaction> {
    const contract = this.world.network.gateway(organization, { timeouts: TIMEOUTS }).contract(CHAINCODE)
    return contract.newProposal(++this.keys % 3 === 0 ? 'hide' : 'put', `k${this.keys}`).endorse()
  }

  /** @throws HeddleError; Error if the transaction is invalid */
  async commitOne(organization?: string): Promise<void> {
    const transaction = await this.endorse(organization)
    const commit = await transaction.submit()
    this.acknowledged.add(transaction.getTransactionId())
    const { status } = await commit.getStatus()
    if (status !== 'VALID') throw new InvalidTransaction(status)
    this.world.count('commits')
  }

  /** Ends the load, and checks that a peer with the whole chain has each acknowledged transaction of which a copy remained. */
  async checkAcknowledged(): Promise<void> {
    this.isStopped = true
    await Promise.all(this.clients)
    const { record, network } = this.world
    await eventually('loss', 'an acknowledged transaction is missing', async () => {
      for (const { name } of network.orderers) {
        const lost = [...this.acknowledged].find((id) => !record.has(name, id) && !record.isExcused(id))
        if (lost !== undefined) throw new Error(`${name} lacks ${lost}`)
      }
    })
  }

  private async run(organization: string): Promise<void> {
    while (!this.isStopped) {
      await this.commitOne(organization).catch((error: Error) => {
        if (!(error instanceof HeddleError || error instanceof InvalidTransaction))
          void this.world.track(Promise.reject(new Halt('error', `a client got an error without a code: ${error.stack}`)))
      })
      await pause(THINK_TIME_MS)
    }
  }
}

class InvalidTransaction extends Error {}
