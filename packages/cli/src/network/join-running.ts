import { request as httpsRequest } from 'node:https'
import { serverNameOf } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/sdk'
import { nodeIdentityCheck, reachableAddress, userTls } from '@heddle/sdk/host'
import type { Listener } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'
import { NODE_REQUEST_TIMEOUT_MS } from '../limits.ts'
import type { Output } from '../output.ts'
import { type ClientOptions, connectTo, tlsRootOf } from './client.ts'

/** The result of joining a node to a channel. `refused` is the reason if it failed. */
export interface JoinOutcome {
  readonly node: string
  readonly refused?: string
  /** Set if it failed because the node could not be reached. */
  readonly isStopped?: boolean
}

const OK = 200

/**
 * Joins a network's running nodes to a channel, like Fabric's `osnadmin` and `peer channel join`: first the orderers
 * with an admin endpoint, then the member peers that serve clients. It uses the administrator keys in the data folder.
 */
export async function joinRunning(
  config: NetworkConfig,
  options: ClientOptions,
  channel: string,
  genesis: Uint8Array,
): Promise<readonly JoinOutcome[]> {
  const outcomes: JoinOutcome[] = []
  for (const { name: organization, nodes } of config.orderers)
    for (const { name, admin } of config.services)
      if (admin !== undefined && nodes.includes(name))
        outcomes.push(await outcomeOf(name, () => joinOrderer(config.folder!, organization, name, admin, genesis)))
  const members = config.channels.find(({ name }) => name === channel)?.organizations ?? []
  return [...outcomes, ...(await joinPeers(config, options, members, genesis))]
}

/** Joins the running peers of the given organizations that serve clients. */
export async function joinPeers(
  config: NetworkConfig,
  options: ClientOptions,
  organizations: readonly string[],
  genesis: Uint8Array,
): Promise<readonly JoinOutcome[]> {
  const outcomes: JoinOutcome[] = []
  for (const { name: organization, peers } of config.organizations)
    for (const peer of peers)
      if (organizations.includes(organization) && config.services.some(({ name }) => name === peer)) {
        const as = { ...options, organization, peer, as: 'admin' }
        outcomes.push(await outcomeOf(peer, () => joinPeer(as, genesis)))
      }
  return outcomes
}

async function outcomeOf(node: string, join: () => Promise<void>): Promise<JoinOutcome> {
  try {
    await join()
    return { node }
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException
    return { node, refused: message, ...(code === 'COMMAND_UNREACHABLE' ? { isStopped: true } : {}) }
  }
}

async function joinOrderer(
  folder: string,
  organization: string,
  node: string,
  admin: Listener,
  genesis: Uint8Array,
): Promise<void> {
  const ca = await tlsRootOf(folder, 'orderer', organization, node)
  const tls = { ...(await userTls(folder, 'orderer', organization, 'admin')), ca }
  const address = await reachableAddress(node, admin, tls)
  const form = new FormData()
  form.append('config-block', new Blob([genesis as Uint8Array<ArrayBuffer>]), 'config-block')
  const encoded = new Response(form)
  const body = Buffer.from(await encoded.arrayBuffer())
  const { status, text } = await new Promise<{ status: number; text: string }>((resolve, reject) => {
    const call = httpsRequest({
      ...address,
      ...tls,
      servername: serverNameOf(admin.address.host),
      checkServerIdentity: nodeIdentityCheck(node, admin.address.host),
      method: 'POST',
      path: '/participation/v1/channels',
      agent: false,
      signal: AbortSignal.timeout(NODE_REQUEST_TIMEOUT_MS),
      headers: { 'content-type': encoded.headers.get('content-type')!, 'content-length': body.length },
    })
    // A proxy that has no route to the orderer accepts the connection, and then closes it or shows a certificate of its own.
    let isReached = false
    call.on('socket', (socket) => socket.once('secureConnect', () => (isReached = true)))
    call.on('error', (cause) => {
      if (!isReached) return reject(new CommandError('COMMAND_UNREACHABLE', cause.message, { node }, { cause }))
      const advice = `its admin listener needs a TLS certificate; enroll one into the tls folder of the administrator of ${organization}`
      reject(tls.cert === undefined ? new Error(advice, { cause }) : cause)
    })
    call.on('response', (response) => {
      let received = ''
      response.setEncoding('utf8')
      response.on('data', (chunk: string) => (received += chunk))
      response.on('error', reject)
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text: received }))
    })
    call.end(body)
  })
  // Fabric's status for a channel that the orderer already serves.
  const isJoined = status === 405
  if (status !== 201 && !isJoined) throw new Error(`responded with ${status}: ${text.trim()}`)
}

async function joinPeer(options: ClientOptions, genesis: Uint8Array): Promise<void> {
  using client = await connectTo(options)
  const response = await client.askPeer('cscc', 'JoinChain', genesis)
  // The peers of an organization that rejoins still have the channel.
  const isJoined = response?.message.includes('already exists with state [ACTIVE]') === true
  if (response?.status !== OK && !isJoined) throw new Error(response?.message ?? 'empty response')
}

export function printJoined(joined: readonly JoinOutcome[], output: Output): void {
  for (const { node, refused } of joined)
    output.print(refused === undefined ? `${node} joined\n` : `${node} did not join: ${refused}\n`)
}
