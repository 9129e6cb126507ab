import { fileURLToPath } from 'node:url'
import files from '@fastify/static'
import { serveExplorer } from '@heddle/explorer'
import { startServer } from '@heddle/rest'
import type { Network } from '@heddle/sdk'
import type { FastifyInstance } from 'fastify'
import { LETTERS } from '../client.ts'
import { BANKS } from './actions.ts'
import { ROLES, type Role } from './protocol.ts'
import { addRoleRoutes, type Party } from './routes.ts'
import { addSigningRoutes } from './signing.ts'
import type { Ledger } from './transact.ts'

export interface WebOptions {
  readonly channel: string
  /** The opening balances by MSP ID, in cents. They apply only to accounts that do not exist yet. */
  readonly accounts: Readonly<Record<string, number>>
  /** 0 picks any free port. Default: the first free one from 7200 on. */
  readonly port: number | undefined
  readonly waitForBlock: Ledger['waitForBlock']
  /** The path of the file with which receipts are verified. */
  readonly trustFile: string
}

export interface WebApplication {
  readonly url: string
  readonly explorerUrl: string
  stop(): Promise<void>
}

const DEFAULT_PORT = 7200
/** The same folder whether this module runs from `src` or from `dist`. */
const PAGES = fileURLToPath(new URL('../../dist/ui/', import.meta.url))

/**
 * Serves the application and the explorer on the loopback address.
 * @throws RestError REST_LISTEN_FAILED
 */
export async function serveWeb(network: Network, options: WebOptions): Promise<WebApplication> {
  const { channel, accounts, port, waitForBlock, trustFile } = options
  const partyOf = (mspId: string): Party => {
    const { name } = network.config.organizations.find((each) => each.mspId === mspId)!
    const gateway = network.gateway(name, { channel })
    return { gateway, channel, contract: gateway.contract(LETTERS) }
  }
  const importer = partyOf(ROLES['importer-bank'].mspId)
  await openAccounts(importer, accounts)
  // The data folder may be older than an index.
  await importer.contract.fillIndexes()
  await waitForBlock(network.channel(channel).height - 1)

  // A visitor without a role acts for the first peer's organization. The carrier goes first because it has no private data.
  const peers = network.peers.map(({ host }) => host)
  const carrier = peers.filter(({ mspId }) => mspId === ROLES.carrier.mspId)
  const explorer = await serveExplorer({ development: [...new Set([...carrier, ...peers])] })
  const overview = `${explorer.url}/channels/${channel}`
  const addRoutes = async (app: FastifyInstance): Promise<void> => {
    for (const [role, { mspId }] of Object.entries(ROLES)) {
      const admin = peers[0]!.users().find((user) => user.mspId === mspId && user.role === 'admin')!
      const asRole = `?as=${admin.organization}/${admin.name}`
      const ledger: Ledger = { waitForBlock, linkTo: (id) => `${overview}/transactions/${id}${asRole}` }
      await app.register(async (api) => addRoleRoutes(api, role as Role, partyOf(mspId), ledger, trustFile), {
        prefix: `/api/${role}`,
      })
      if (role === 'importer-bank') await addSigningRoutes(app, network, channel)
      app.get<{ Querystring: { transaction?: string } }>(`/${role}/explorer`, ({ query: { transaction } }, reply) =>
        reply.redirect(transaction === undefined ? overview + asRole : ledger.linkTo(encodeURIComponent(transaction))),
      )
    }
    app.get('/explorer', (_request, reply) => reply.redirect(overview))
    await app.register(files, { root: `${PAGES}assets`, prefix: '/assets/', immutable: true, maxAge: '1y' })
    // Every page has an address of its own, and the same document.
    for (const path of ['/', ...Object.keys(ROLES).flatMap((role) => [`/${role}`, `/${role}/*`])])
      app.get(path, (_request, reply) => reply.sendFile('index.html', PAGES, { immutable: false, maxAge: 0 }))
  }
  try {
    // The server checks the Host and Origin of each request, sets a content security policy, and reports errors as problem+json.
    const server = await startServer(port === undefined ? {} : { port }, {
      defaultPort: DEFAULT_PORT,
      report: console.error,
      addRoutes,
    })
    return {
      url: server.url,
      explorerUrl: explorer.url,
      stop: async () => void (await Promise.all([server.stop(), explorer.stop()])),
    }
  } catch (error) {
    await explorer.stop()
    throw error
  }
}

async function openAccounts({ contract }: Party, accounts: WebOptions['accounts']): Promise<void> {
  for (const [bank, balance] of Object.entries(accounts)) {
    try {
      await contract.submit.open({ bank }, { transient: { balance }, endorsingOrganizations: BANKS })
    } catch (error) {
      if (!contract.isError(error, 'AlreadyExists')) throw error
    }
  }
}
