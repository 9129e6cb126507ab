import { fileURLToPath } from 'node:url'
import { inspect } from 'node:util'
import files from '@fastify/static'
import { writeLogLine } from '@heddle/api/utilities'
import {
  type Authenticator,
  addRoutes,
  authenticatorOf,
  type Caller,
  type HttpServer,
  MemberCaller,
  RestError,
  type ServerOptions,
  startServer,
  Viewer,
} from '@heddle/rest'
import type { PeerHost } from '@heddle/sdk'
import type { OfflineLedger } from '@heddle/sdk/inspect'
import type { FastifyInstance } from 'fastify'
import { ActivityMeter } from './activity.ts'
import { explorerRoutes, type Session } from './routes.ts'

/** What an explorer shows. */
export type ExplorerSource =
  /** One peer. Without `tokens` or `anonymous`, visitors can read the blocks and the public state, and nothing else. */
  | { readonly peer: PeerHost }
  /**
   * The peers of a development network. Visitors can act as any of its users, and are served by a peer of that user's organization. They
   * start as the administrator of the first peer's organization, unless the URL has `?as=ORGANIZATION/NAME`.
   */
  | { readonly development: readonly PeerHost[] }
  /** A ledger folder, opened with `openOfflineLedger`. */
  | { readonly ledger: OfflineLedger }

/** The options of {@link serveExplorer}. */
export interface ExplorerOptions extends ServerOptions {
  /** The URL against which relative paths are resolved. Default: the working directory. */
  readonly base?: string | undefined
  /** See `PluginContext.seeded`. */
  readonly seeded?: boolean | undefined
  /** Receives unexpected errors. By default, they go to standard error. */
  readonly report?: (error: unknown) => void
}

const DEFAULT_PORT = 7100
/** The same folder whether this module runs from `src` or from `dist`. */
const PAGES = fileURLToPath(new URL('../dist/ui/', import.meta.url))
/** The header with which the pages of a development network choose their user. */
const USER_HEADER = 'heddle-user'

/**
 * Serves the explorer's pages, and under `/api` the REST gateway that they use.
 *
 * @throws RestError REST_BAD_OPTIONS, REST_LISTEN_FAILED
 */
export async function serveExplorer(source: ExplorerSource, options: ExplorerOptions = {}): Promise<HttpServer> {
  const { base, report = (error: unknown) => writeLogLine(inspect(error)) } = options
  if (!('peer' in source) && (options.tokens ?? options.anonymous) !== undefined)
    throw new RestError('REST_BAD_OPTIONS', 'only the explorer of a single peer supports tokens and anonymous')
  const peers = 'peer' in source ? [source.peer] : 'development' in source ? source.development : []
  const viewer =
    (shown: PeerHost | OfflineLedger): Authenticator =>
    () =>
      new Viewer(shown)
  const authenticate =
    'development' in source
      ? chosenUser(peers)
      : 'peer' in source
        ? ((await authenticatorOf(source.peer, options, base)) ?? viewer(source.peer))
        : viewer(source.ledger)
  const users = ({ identity: own }: Caller): Session['users'] =>
    'development' in source
      ? peers[0]!.users().map(({ organization, name, role, mspId, identity }) => ({
          id: `${organization}/${name}`,
          name,
          role,
          mspId,
          isCaller: own !== undefined && Buffer.compare(own.identity, identity) === 0,
        }))
      : []
  const warning = 'ledger' in source ? source.ledger.damage : undefined
  const activity = new ActivityMeter(peers)
  const api = async (app: FastifyInstance): Promise<void> => {
    explorerRoutes(app, { callerOf: await addRoutes(app, authenticate, report), activity, users, warning })
  }
  try {
    return await startServer(options, {
      defaultPort: DEFAULT_PORT,
      base,
      seeded: options.seeded,
      report,
      async addRoutes(app) {
        app.addHook('onClose', async () => activity.stop())
        await app.register(api, { prefix: '/api' })
        await addPages(app)
      },
    })
  } catch (error) {
    activity.stop()
    throw error
  }
}

async function addPages(app: FastifyInstance): Promise<void> {
  // The names of the assets contain their hashes.
  await app.register(files, { root: `${PAGES}assets`, prefix: '/assets/', preCompressed: true, immutable: true, maxAge: '1y' })
  // Every page has an address of its own, and the same document.
  for (const path of ['/', '/channels/*'])
    app.get(path, (_request, reply) => reply.sendFile('index.html', PAGES, { immutable: false, maxAge: 0 }))
}

/** Takes the user from the request, and defaults to the administrator of the first peer's organization. */
function chosenUser(peers: readonly PeerHost[]): Authenticator {
  const [first] = peers as [PeerHost]
  const callers = new WeakMap<Uint8Array, Caller>()
  return ({ headers }) => {
    const chosen = headers[USER_HEADER]
    const users = first.users()
    // As on the command line, an organization can also be named by its MSP ID, with or without the ending MSP.
    const user =
      chosen === undefined
        ? users.find(({ role, mspId }) => role === 'admin' && mspId === first.mspId)
        : (users.find(({ organization, name }) => chosen === `${organization}/${name}`) ??
          users.find(({ mspId, name }) => chosen === `${mspId}/${name}`) ??
          users.find(({ mspId, name }) => chosen === `${mspId.replace(/MSP$/, '')}/${name}`))
    if (user === undefined)
      throw new RestError(
        'REST_UNAUTHENTICATED',
        `the network has no user ${String(chosen).slice(0, 250)}; /api/session lists them`,
      )
    if (!callers.has(user.identity))
      callers.set(user.identity, new MemberCaller(peers.find(({ mspId }) => mspId === user.mspId) ?? first, user))
    return callers.get(user.identity)!
  }
}
