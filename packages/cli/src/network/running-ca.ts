// `heddle up` and `heddle dev` lock their data folder and keep its CAs in memory, so `heddle ca` asks them to do the work. The explorer runs
// in the same process, and therefore knows a new user at once.

import type { HeddleError, Network } from '@heddle/sdk'
import type { StoredCa } from '@heddle/sdk/host'
import { hostOf } from '@heddle/sdk/host'
import { connectControl } from './control-socket.ts'

const METHODS = ['enroll', 'certify', 'renew', 'renewAuthority', 'revoke', 'revocationList', 'writeMsp'] as const
type Method = (typeof METHODS)[number]

/** What `heddle ca` uses of a CA. */
export type LocalCa = Pick<StoredCa, Method | 'name' | 'path' | 'members'> & {
  readonly authority: Pick<StoredCa['authority'], 'commonName' | 'certificate'>
}

export interface CaRequest {
  readonly organization: string
  /** Without one, the answer has the CA's other members. */
  readonly method?: Method | 'publish'
  readonly args?: readonly unknown[]
}

/** Answers a request of `heddle ca` in the process that runs the network. */
export async function answerCaRequest(network: Network, { organization, method, args = [] }: CaRequest): Promise<unknown> {
  if (method === 'publish') return publishList(network, organization, ...(args as [string, string]))
  const ca = await hostOf(network).storedCa(organization)
  if (method !== undefined) return Reflect.apply(ca[method], ca, args)
  const { commonName, certificate } = ca.authority
  return { name: ca.name, path: ca.path, authority: { commonName, certificate }, members: ca.members }
}

async function publishList(network: Network, organization: string, channel: string, file: string): Promise<void> {
  const { prepareUpdate } = await import('@heddle/sdk/admin')
  try {
    await (await prepareUpdate(network, channel, { crl: [`${organization}=${file}`] })).submit()
  } catch (error) {
    if ((error as HeddleError).code !== 'CONFIG_UPDATE_NO_CHANGE') throw error
  }
}

/**
 * Returns a function that has the network on a data folder put a revocation list into a channel; undefined if none runs there. Unlike a
 * command, that process needs no orderer that serves clients.
 */
export async function runningPublisher(
  folder: string,
  organization: string,
): Promise<((channel: string, file: string) => Promise<unknown>) | undefined> {
  const call = await connectControl<CaRequest>(folder, 'the network')
  return call && ((...args) => call({ organization, method: 'publish', args }, { lost: 'while it was updating the channel' }))
}

/** Returns a CA of the network that runs on a data folder; undefined if none does. */
export async function runningCa(folder: string, organization: string): Promise<LocalCa | undefined> {
  const call = await connectControl<CaRequest>(folder, 'the network')
  if (call === undefined) return undefined
  const lost = 'while it was running this command; see `heddle ca list` after its next start'
  const methods = METHODS.map((method) => [method, (...args: unknown[]) => call({ organization, method, args }, { lost })])
  return { ...((await call({ organization }, { lost })) as LocalCa), ...Object.fromEntries(methods) }
}
