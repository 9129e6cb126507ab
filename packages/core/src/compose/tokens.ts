import { PeerLedgerToken } from '../flow/commit/peer-ledger.ts'
import { EndorserToken } from '../flow/endorse/endorser.ts'
import { BlockValidatorToken } from '../flow/validate/block-validator.ts'
import { CommitterToken } from '../node/peer/committer.ts'
import { GatewayServiceToken } from '../node/peer/gateway/gateway-service.ts'
import { LedgerReaderToken } from '../node/peer/ledger-reader.ts'
import { PortTokens, type Token } from '../ports/tokens.ts'
import type { NodeScope, ScopeKind } from './container.ts'
import { METHODS } from './plugins/load-plugin.ts'
import { BLOCK_STORE, STATE_DB } from './plugins/plugin-step.ts'

/** The components that an override can resolve, replace or wrap. docs/reference/tokens.md lists the scope of each. */
export const Tokens = {
  ...PortTokens,
  /** Simulates proposals and signs their results. One for each peer. */
  Endorser: EndorserToken,
  /** Collects endorsements, submits transactions and reports their status on behalf of clients. One for each gateway scope. */
  GatewayService: GatewayServiceToken,
  /** Decides the validation code of each transaction. One for each channel of a peer. */
  BlockValidator: BlockValidatorToken,
  /** Takes blocks in, has them validated and commits them. One for each channel of a peer. */
  Committer: CommitterToken,
  /** Writes blocks, state and history together, and recovers them after a crash. One for each channel of a peer. */
  PeerLedger: PeerLedgerToken,
  /** Read-only access to a committed ledger, with commit events. One for each channel of a peer. */
  LedgerReader: LedgerReaderToken,
} as const

type Name = keyof typeof Tokens
type ComponentOf<N extends Name> = (typeof Tokens)[N] extends Token<infer T> ? T : never

/** Where a public component lives and what an override must supply for it. */
export interface TokenRules<Member extends string = string> {
  readonly scope: ScopeKind
  /** Only nodes of this role have the component. */
  readonly role?: NodeScope['role']
  /** Inner scopes that may have a component of their own in place of the enclosing one. */
  readonly alsoIn?: readonly ScopeKind[]
  /** It names the scope and cannot be changed. */
  readonly isFixed?: true
  /** Methods that Heddle calls. They are checked at run time, because plain JavaScript can register anything. */
  readonly methods: readonly Member[]
  /** Properties that Heddle reads and that must not be undefined. */
  readonly properties?: readonly Member[]
  /** Properties that must be promises. */
  readonly promises?: readonly Member[]
}

const SHARED = { scope: 'network', alsoIn: ['node'] } as const
const PEER = { scope: 'node', role: 'peer' } as const
const PEER_CHANNEL = { scope: 'channel', role: 'peer' } as const
const ORDERER_CHANNEL = { scope: 'channel', role: 'orderer' } as const

export const TOKEN_RULES: { readonly [N in Name]: TokenRules<keyof ComponentOf<N> & string> } = {
  Clock: { ...SHARED, methods: ['now', 'monotonic', 'setTimer'] },
  Random: { ...SHARED, methods: ['bytes', 'float', 'fork'] },
  Logger: { ...SHARED, methods: ['child', 'isEnabled', 'trace', 'debug', 'info', 'warn', 'error', 'fatal'] },
  Metrics: { ...SHARED, methods: ['counter', 'gauge', 'histogram'] },
  SignaturePool: { ...SHARED, methods: ['sign', 'verify', 'verifyAll', 'close'] },
  IdentityProvider: { scope: 'network', alsoIn: ['node', 'channel'], methods: METHODS.identity },

  GatewayService: { scope: 'gateway', methods: ['evaluate', 'endorse', 'submit', 'commitStatus', 'chaincodeEvents', 'blocks'] },

  NodeName: { scope: 'node', isFixed: true, methods: [] },
  Disk: {
    scope: 'node',
    methods: ['open', 'exists', 'list', 'rename', 'remove', 'makeFolder', 'syncFolder', 'lock', 'realPath'],
  },
  Transport: {
    scope: 'node',
    methods: ['start', 'stop', 'send', 'onMessage', 'request', 'onRequest', 'stream', 'onStream', 'withdraw'],
  },
  Environment: {
    scope: 'node',
    alsoIn: ['channel'],
    methods: [],
    properties: ['clock', 'random', 'disk', 'transport', 'logger', 'metrics'],
  },
  Signer: { scope: 'node', alsoIn: ['channel'], methods: ['sign'], properties: ['mspId', 'identity'] },
  BlockStoreProvider: { scope: 'node', methods: METHODS.blockStore },
  StateDBProvider: { ...PEER, methods: METHODS.stateDb },
  ChaincodeRuntime: { ...PEER, methods: METHODS.chaincodeRuntime },
  Endorser: { ...PEER, methods: ['processProposal', 'stop'] },
  Dissemination: { ...PEER, methods: METHODS.dissemination },
  Consenter: { scope: 'node', role: 'orderer', alsoIn: ['channel'], methods: METHODS.ordering },

  ChannelName: { scope: 'channel', isFixed: true, methods: [] },
  BlockStore: { scope: 'channel', methods: BLOCK_STORE.methods },
  ChannelHost: { ...ORDERER_CHANNEL, methods: ['cutter', 'recheck', 'recheckConfig', 'decide', 'pull', 'send', 'halt'] },
  OrderingService: {
    ...ORDERER_CHANNEL,
    methods: ['start', 'stop', 'submit', 'configure', 'receive', 'adopted', 'status'],
    promises: ['failed'],
  },
  StateDB: { ...PEER_CHANNEL, methods: STATE_DB.methods, properties: ['capabilities'] },
  HistoryStore: { ...PEER_CHANNEL, methods: ['savePoint', 'commit', 'writes', 'close'] },
  PrivateDataStore: { ...PEER_CHANNEL, methods: ['put', 'get', 'erase', 'close'] },
  PeerLedger: {
    ...PEER_CHANNEL,
    methods: [
      'config',
      'context',
      'commit',
      'snapshot',
      'hasTransaction',
      'transaction',
      'changedBefore',
      'history',
      'contentHash',
    ],
    properties: ['height', 'blocks', 'state', 'privateData', 'commitHash'],
  },
  BlockValidator: { ...PEER_CHANNEL, methods: ['prepare', 'validate'] },
  Committer: {
    ...PEER_CHANNEL,
    methods: ['receive', 'verifyBlock', 'preverify', 'halt', 'onConfig', 'onCommit', 'reach', 'settle', 'stop'],
    properties: ['config', 'notifier', 'tail'],
  },
  LedgerReader: {
    ...PEER_CHANNEL,
    methods: ['block', 'blocks', 'transaction', 'snapshot', 'history', 'contentHash', 'onCommit'],
    properties: ['height', 'config', 'state'],
  },
}

const RULES_BY_TOKEN = new Map<unknown, TokenRules>(
  Object.entries(Tokens).map(([name, token]) => [token, TOKEN_RULES[name as Name]]),
)

/** Returns the rules of one of the `Tokens`; undefined for any other key. */
export function rulesOf(key: unknown): TokenRules | undefined {
  return RULES_BY_TOKEN.get(key)
}
