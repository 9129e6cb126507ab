// Each key is `Port.member: some words of a documented rule`, and matches exactly one.

/** For each documented rule, the start of the title of the rule that tests it. */
export const TESTED: Readonly<Record<string, string>> = {
  'Lifecycle.stop: safe to call twice': 'stop is idempotent and safe before start',
  'Clock.monotonic: never decreases': 'Clock: runs each timer once',
  'Random.fork: same sequence': 'Random: forks are independent',
  'Logger: cannot be overridden': 'Logger: a child adds bound fields',
  'Disk.open: DiskError': 'creates a file and its folders only',
  'Disk.lock: DISK_LOCKED': 'locks a folder exclusively',
  'DiskFile.read: DISK_SHORT_READ': 'rejects a read past the end',
  'Transport.request: code preserved': "a handler's typed error arrives",

  'IdentityProvider.createMembership: IDENTITY_BAD_MSP_CONFIG': 'rejects a malformed MSP config',
  'Membership.identity: must chain to a root': 'rejects each untrusted identity',
  'Membership.identity: IDENTITY_UNKNOWN_MSP': 'rejects an identity of an unknown MSP',
  'Membership.identity: IDENTITY_MALFORMED': 'applies the protocol limits',
  'Membership.identity: IDENTITY_NOT_TRUSTED': 'rejects each untrusted identity',
  'Membership.identity: IDENTITY_REVOKED': 'a revocation takes effect',
  'SignaturePool: never share verification results': 'counts each operation once',
  'AuthorityServer.failed: never resolves': 'fails with the duty retry while it is stopped',

  'Consenter.preflight: must settle': 'preflight settles',
  'OrderingService.submit: durably ordered': 'acknowledged envelopes survive a power failure',
  'OrderingService.submit: OrderError with duty': 'never orders an envelope that it rejected',
  'OrderingService.receive: must not throw': 'receive does not throw',
  'OrderingService.adopted: must continue': 'a node that was down catches up',
  'LeaderProtocol.propose: opaque': 'orders all concurrent envelopes',
  'LeaderProtocol.stop: must not wait': 'acknowledged envelopes survive a power failure',
  'OrderedLog: Positions ascend': 'a reader can resume at any position',
  'OrderedLog: All readers': 'all readers see the same records',
  'OrderedLog: No record appears': 'never inserts a record before',
  'OrderedLog: visible late': 'an append that is delayed at any point',
  'OrderedLog: never lost': 'a crash neither loses nor moves',
  'OrderedLog.append: are durable': 'a failure of the power or the disk',
  'OrderedLog.append: LogError with duty': 'an append whose connection is cut at any point is stored',
  'OrderedLog.read: first record must': 'a reader can resume at any position',
  'OrderedLog.read: LOG_TRUNCATED': 'a reader whose next record was trimmed',

  'ChaincodeRuntime.load: CHAINCODE_LOAD_FAILED': 'rejects unloadable chaincode',
  'ChaincodeRuntime.build: CHAINCODE_LOAD_FAILED': 'rejects a package that cannot be built',
  'ChaincodeInstance.invoke: status 500': 'turns a throw or rejection into',
  'ChaincodeInstance.invoke: CHAINCODE_CRASHED': 'isolated: process.exit terminates',
  'ChaincodeInstance.invoke: CHAINCODE_BAD_RESPONSE': 'rejects an invalid return value',

  'HistoryStore.commit: Atomically': 'the history matches the model after each restart',
  'PrivateDataStore.put: Atomically': 'loses nothing that a call has acknowledged',
  'StateDBProvider.promoteStaging: After a crash': 'a crash at any step of a promotion',
  'StateDB.open: must do nothing': 'opening an open store',
  'StateDB.commit: Atomically': 'a commit that is interrupted at any point',
  'StateDB.commit: reported it missing': 'a failed commit can be repeated',
  'StateDB.setIndexes: must be kept': 'a query finds the current values',
  'StateReader.getMany: first key': 'returns every large value',
  'StateReader.query: quote a value': 'answers a hostile query',

  'BlockStoreProvider.truncate: Durably': 'truncate deletes the last blocks',
  'BlockStore: LEDGER_BLOCK_CORRUPT': 'reports damaged files',
  'BlockStore.height: only once it is durable': 'a block whose sync fails',
  'BlockStore.append: it is durable': 'recovers from a power failure',
  'BlockStore.append: LEDGER_OUT_OF_ORDER': 'rejects an out-of-order block',
  'BlockStore.append: LEDGER_WRITE_FAILED': 'a block whose sync fails',
  'BlockStore.appendAll: are durable': 'recovers from a power failure',
  'BlockStore.read: PrunedError': 'if it has startAt, prunes',
  'BlockStore.startAt: Durably': 'if it has startAt, prunes',
  'BlockStore.startAt: must report': 'if it has startAt, continues',
}

const CALLER = 'it binds the caller, not the plugin'

/** The documented rules that no suite can test, each with the reason. */
export const UNTESTABLE: Readonly<Record<string, string>> = {
  'Clock.manual: must then not wait': CALLER,
  'Disk: must not retry': CALLER,
  'Service.onCommit: never wait': CALLER,
  'StateSnapshot: must release': CALLER,
  'BlockStore.transactionIds: No append': CALLER,
  'BlockStore.startAt: No append': CALLER,
  'OrderedLog.append: LOG_NOT_READY': CALLER,
  'Consenter.preflight: any error': 'every outcome is allowed',
  'Consenter.validateMetadata: unsafe': 'the format of the metadata, and what is unsafe, belong to the plugin',
  'Transport.request: never calls it': 'whether a node has missed heartbeats depends on time',
  'BlockStore.transaction: cost must stay bounded': 'a verdict must not depend on speed',
}
