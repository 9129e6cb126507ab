// The load generator of `bench client`: an application that calls `connect()`, controlled by IPC messages.

import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import process from 'node:process'
import { pathToFileURL } from 'node:url'
import type { ConnectOptions, connect, PeerEndpoint } from '@heddle/client'
import type { LoadCommand, LoadResult } from './load-process.ts'

/** What the application connects to, and the function that it calls with a key and a value. */
export interface ClientPlan {
  /** The built checkout whose `connect()` is used. */
  readonly checkout: string
  readonly target: string | PeerEndpoint
  readonly options: ConnectOptions
  /** The identities that take turns, each with a gateway of its own. Default: that of `options`. */
  readonly identities?: readonly NonNullable<ConnectOptions['identity']>[]
  readonly isBatched?: boolean
  readonly chaincode: string
  readonly function: string
}

export type ClientRequest = { readonly plan: ClientPlan } | { readonly order: LoadCommand }

type Submit = (key: string) => Promise<unknown>

const VALUE_BYTES = 256

async function open(plan: ClientPlan): Promise<Submit> {
  const load = (name: string) => import(pathToFileURL(createRequire(join(plan.checkout, 'package.json')).resolve(name)).href)
  // The reference may be release 0.4.
  const name = existsSync(join(plan.checkout, 'packages/client')) ? '@heddle/client' : '@heddle/fabric/client'
  const client: { connect: typeof connect } = await load(name)
  const format = plan.isBatched ? { signatureFormat: (await load('@heddle/batched-signatures')).batchedFormat } : {}
  const all = plan.identities?.map((identity) => ({ ...plan.options, identity })) ?? [plan.options]
  const gateways = await Promise.all(all.map((options) => client.connect(plan.target, { ...options, ...format })))
  const contracts = gateways.map((gateway) => gateway.contract(plan.chaincode))
  let turn = 0
  // The value is text, because most chaincodes read their arguments as strings.
  return (key) => contracts[turn++ % contracts.length]!.submit(plan.function, key, randomBytes(VALUE_BYTES / 2).toString('hex'))
}

/** `submit` rejects unless its transaction is committed as VALID, and the first rejection fails the run. */
async function run(submit: Submit, { count, concurrency, prefix }: LoadCommand): Promise<LoadResult> {
  const latencies: number[] = []
  const started = performance.now()
  let next = 0
  const caller = async (): Promise<void> => {
    while (next < count) {
      const from = performance.now()
      await submit(`${prefix}${next++}`)
      latencies.push(performance.now() - from)
    }
  }
  await Promise.all(Array.from({ length: concurrency }, caller))
  return { milliseconds: performance.now() - started, latencies }
}

let submit: Submit
process.on('message', async (request: ClientRequest) => {
  try {
    if ('order' in request) process.send!({ result: await run(submit, request.order) })
    else {
      submit = await open(request.plan)
      process.send!({ ready: true })
    }
  } catch (error) {
    process.send!({ error: String(error) })
  }
})
// The process stays alive while the parent can send commands.
process.channel?.ref()
