import type { PortDescriptor } from '@heddle/api/internal/ports/descriptors/descriptor'
import { describePort } from '@heddle/api/internal/ports/descriptors/descriptor'
import { CLOCK, DISK, ENVIRONMENT, LOGGER, METRICS, RANDOM, TRANSPORT } from '@heddle/api/internal/ports/descriptors/environment'
import { IDENTITY_PROVIDER, SIGNATURE_POOL, SIGNER } from '@heddle/api/internal/ports/descriptors/identity'
import {
  CHAINCODE_RUNTIME,
  CHANNEL_HOST,
  CONSENTER,
  DISSEMINATION,
  ORDERING_SERVICE,
} from '@heddle/api/internal/ports/descriptors/services'
import {
  BLOCK_STORE,
  BLOCK_STORE_PROVIDER,
  HISTORY_STORE,
  PRIVATE_DATA_STORE,
  STATE_DB,
  STATE_DB_PROVIDER,
} from '@heddle/api/internal/ports/descriptors/stores'
import { PortTokens, type Token } from '@heddle/api/internal/ports/tokens'
import { PeerLedgerToken } from '../commit/peer-ledger.ts'
import { CommitterToken } from '../commit/pipeline/committer.ts'
import { EndorserToken } from '../endorse/endorser.ts'
import { GatewayServiceToken } from '../gateway/gateway-service.ts'
import { LedgerReaderToken } from '../node/peer/ledger-reader.ts'
import { BlockValidatorToken } from '../validate/block-validator.ts'
import type { NodeScope, ScopeKind } from './container.ts'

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
export interface TokenRules extends PortDescriptor {
  readonly scope: ScopeKind
  /** Only nodes of this role have the component. */
  readonly role?: NodeScope['role']
  /** Inner scopes that may have a component of their own in place of the enclosing one. */
  readonly alsoIn?: readonly ScopeKind[]
  /** It names the scope and cannot be changed. */
  readonly isFixed?: true
}

const SHARED = { scope: 'network', alsoIn: ['node'] } as const
const PEER = { scope: 'node', role: 'peer' } as const
const PEER_CHANNEL = { scope: 'channel', role: 'peer' } as const
const ORDERER_CHANNEL = { scope: 'channel', role: 'orderer' } as const

/** Describes a component of the pipeline, which is a class of core instead of a port. */
function component<N extends Name>(name: N, members: Omit<PortDescriptor<ComponentOf<N>>, 'name'>): PortDescriptor {
  return describePort({ name, ...members })
}

export const TOKEN_RULES: { readonly [N in Name]: TokenRules } = {
  Clock: { ...SHARED, ...CLOCK },
  Random: { ...SHARED, ...RANDOM },
  Logger: { ...SHARED, ...LOGGER },
  Metrics: { ...SHARED, ...METRICS },
  SignaturePool: { ...SHARED, ...SIGNATURE_POOL },
  IdentityProvider: { scope: 'network', alsoIn: ['node', 'channel'], ...IDENTITY_PROVIDER },

  GatewayService: {
    scope: 'gateway',
    ...component('GatewayService', { methods: ['evaluate', 'endorse', 'submit', 'commitStatus', 'chaincodeEvents', 'blocks'] }),
  },

  NodeName: { scope: 'node', isFixed: true, ...component('NodeName', { methods: [] }) },
  Disk: { scope: 'node', ...DISK },
  Transport: { scope: 'node', ...TRANSPORT },
  Environment: { scope: 'node', alsoIn: ['channel'], ...ENVIRONMENT },
  Signer: { scope: 'node', alsoIn: ['channel'], ...SIGNER },
  BlockStoreProvider: { scope: 'node', ...BLOCK_STORE_PROVIDER },
  StateDBProvider: { ...PEER, ...STATE_DB_PROVIDER },
  ChaincodeRuntime: { ...PEER, ...CHAINCODE_RUNTIME },
  Endorser: { ...PEER, ...component('Endorser', { methods: ['processProposal', 'stop'] }) },
  Dissemination: { ...PEER, ...DISSEMINATION },
  Consenter: { scope: 'node', role: 'orderer', alsoIn: ['channel'], ...CONSENTER },

  ChannelName: { scope: 'channel', isFixed: true, ...component('ChannelName', { methods: [] }) },
  BlockStore: { scope: 'channel', ...BLOCK_STORE },
  ChannelHost: { ...ORDERER_CHANNEL, ...CHANNEL_HOST },
  OrderingService: { ...ORDERER_CHANNEL, ...ORDERING_SERVICE },
  StateDB: { ...PEER_CHANNEL, ...STATE_DB },
  HistoryStore: { ...PEER_CHANNEL, ...HISTORY_STORE },
  PrivateDataStore: { ...PEER_CHANNEL, ...PRIVATE_DATA_STORE },
  PeerLedger: {
    ...PEER_CHANNEL,
    ...component('PeerLedger', {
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
    }),
  },
  BlockValidator: { ...PEER_CHANNEL, ...component('BlockValidator', { methods: ['prepare', 'validate'] }) },
  Committer: {
    ...PEER_CHANNEL,
    ...component('Committer', {
      methods: ['receive', 'verifyBlock', 'preverify', 'halt', 'onConfig', 'onCommit', 'reach', 'settle', 'stop'],
      properties: ['config', 'notifier', 'tail'],
    }),
  },
  LedgerReader: {
    ...PEER_CHANNEL,
    ...component('LedgerReader', {
      methods: ['block', 'blocks', 'transaction', 'snapshot', 'history', 'contentHash', 'onCommit'],
      properties: ['height', 'config', 'state'],
    }),
  },
}

const RULES_BY_TOKEN = new Map<unknown, TokenRules>(
  Object.entries(Tokens).map(([name, token]) => [token, TOKEN_RULES[name as Name]]),
)

/** Returns the rules of one of the `Tokens`; undefined for any other key. */
export function rulesOf(key: unknown): TokenRules | undefined {
  return RULES_BY_TOKEN.get(key)
}
