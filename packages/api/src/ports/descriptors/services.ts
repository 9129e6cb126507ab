import type { AuthorityService } from '../certificate-authority.ts'
import type { ChaincodeInstance, ChaincodeRuntime } from '../chaincode.ts'
import type { Consenter } from '../consenter.ts'
import type { Dissemination } from '../dissemination.ts'
import type { Lifecycle } from '../lifecycle.ts'
import type { ChannelHost, OrderingService } from '../ordering-service.ts'
import type { TransportProvider } from '../transport-provider.ts'
import { CLOSE, describePort, LIFECYCLE, OPEN, SYNC } from './descriptor.ts'
import { TRANSPORT } from './environment.ts'
import { BOOLEAN, isCount, objectWith } from './result-tests.ts'

const STATUS = { ...SYNC, result: ['return an object', objectWith({})] } as const
const SUBMIT = { timing: 'promise', result: ['resolve with { blockNumber }', objectWith({ blockNumber: isCount })] } as const
export const ORDERING_SERVICE = describePort<OrderingService>({
  name: 'OrderingService',
  methods: ['start', 'stop', 'submit', 'configure', 'receive', 'adopted', 'status'],
  promises: ['failed'],
  contracts: {
    ...LIFECYCLE,
    submit: SUBMIT,
    configure: SUBMIT,
    receive: { isNotification: true },
    adopted: SYNC,
    status: STATUS,
  },
})

export const CONSENTER = describePort<Consenter>({
  name: 'Consenter',
  methods: ['start', 'stop', 'join', 'validateMetadata', 'isConsenter'],
  contracts: {
    ...LIFECYCLE,
    join: { ...SYNC, returns: ORDERING_SERVICE },
    validateMetadata: SYNC,
    isConsenter: { ...SYNC, result: BOOLEAN },
    generationOf: SYNC,
  },
})

export const CHANNEL_HOST = describePort<ChannelHost>({
  name: 'ChannelHost',
  methods: ['cutter', 'forwarded', 'recheck', 'recheckConfig', 'decide', 'pull', 'send', 'halt'],
})

const CHAINCODE_INSTANCE = describePort<ChaincodeInstance>({
  name: 'ChaincodeInstance',
  methods: ['invoke', 'close'],
  contracts: {
    invoke: { result: ['return a response with a numeric status', objectWith({ status: Number.isInteger })] },
    close: CLOSE,
  },
})

export const CHAINCODE_RUNTIME = describePort<ChaincodeRuntime>({
  name: 'ChaincodeRuntime',
  methods: ['start', 'stop', 'load'],
  contracts: { ...LIFECYCLE, load: { returns: CHAINCODE_INSTANCE } },
})

export const DISSEMINATION = describePort<Dissemination>({
  name: 'Dissemination',
  methods: ['start', 'stop', 'join', 'leave', 'status'],
  contracts: { ...LIFECYCLE, join: OPEN, leave: CLOSE, status: STATUS },
})

export const AUTHORITY_SERVICE = describePort<AuthorityService>({
  name: 'AuthorityService',
  methods: ['serve', 'connect'],
  contracts: {},
})

export const SERVICE = describePort<Lifecycle>({ name: 'Service', methods: ['start', 'stop'], contracts: {} })

export const TRANSPORT_PROVIDER = describePort<TransportProvider>({
  name: 'TransportProvider',
  methods: ['open'],
  contracts: { open: { ...SYNC, returns: { ...TRANSPORT, methods: [...TRANSPORT.methods, 'rotate'] } } },
})
